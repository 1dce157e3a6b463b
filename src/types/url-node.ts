// The node of the URLs that a datacenter's servers check. Agents, commands and the web UI all know it by name.

/** It has no agent, so it never fails and is never reaped. */
export const URL_NODE = "proconsul-urls";

// Headers of /v1/agent/health/service/…, which Consul lacks. They tell a service's own token what otherwise needs
// `agent:read`.

/** Differs between agents, and stays over a restart. A Worker sends none, since it is its datacenter's only agent. */
export const AGENT_HEADER = "X-Proconsul-Agent";

/** The service's DNS TTL at this agent, in seconds. Only the route by name has it. */
export const DNS_TTL_HEADER = "X-Proconsul-DNS-TTL";

// What an agent knows of the datacenter's URLs without asking. It is only a hint, and is lost at a restart.
import type { Agent } from "../../agent/agent.ts";
import { URL_NODE } from "../../types/url-node.ts";

/**
 * The most IDs that an agent remembers: twice as many as the servers check, because others remove URLs without telling
 * this agent.
 */
const IDS_MAX = 4000;

const seen = new WeakMap<Agent, Set<string>>();

/** Records what the servers have said about an ID. */
export function note(agent: Agent, id: string, isHeld: boolean): void {
  const ids = seen.get(agent) ?? new Set();
  ids.delete(id);
  if (isHeld) seen.set(agent, ids.add(id));
  if (ids.size > IDS_MAX) ids.delete(ids.values().next().value!);
}

/** True if the agent has reason to think that the servers hold a URL with this ID. */
export const seemsHeld = (agent: Agent, id: string): boolean =>
  seen.get(agent)?.has(id) === true || agent.role.server?.state.instance(URL_NODE, id)?.ID === id;

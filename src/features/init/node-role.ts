// Finds out whether a node name belongs to a server or to a client agent. A new client agent may not take a server's
// name, and a lock-out must do more for a server. The machine may be long gone, so every trace of it counts.
import type { Agent } from "../../agent/agent.ts";
import { isServer } from "../../agent/pool/member-tags.ts";
import type { NodeService } from "../../types/records.ts";
import { isAmong, type Rotation } from "./keys/rotation.ts";
import { machineTokensOf } from "./tokens/machine-tokens.ts";

/** The services of the node with exactly this name. Null if there is no such node. */
export const servicesOf = ({ server: { state } }: Agent, node: string): readonly NodeService[] | null =>
  state.nodeNamed(node) && (state.nodeServices(node).value?.Services ?? null);

/** True if the store has a token that `init` or an invitation made for this node. */
export const hasTokens = ({ server, datacenter }: Agent, node: string): boolean =>
  machineTokensOf(server.state, node, datacenter).length > 0;

/**
 * Looks in the pool, the catalog and the roster of the last rotation, and failing those in the used invitations.
 * Returns "server" if any of them says so, and null if none knows the name.
 */
export function roleOf(agent: Agent, node: string, last: Rotation | null): "server" | "client" | null {
  const { state } = agent.server;
  const isIt = (name: string): boolean => isAmong([node], name);
  const services = servicesOf(agent, node);
  const areServers = [
    ...agent.lan.pool.members.flatMap(({ name, tags }) => (isIt(name) ? [isServer(tags)] : [])),
    ...(services ? [services.some(({ ID }) => ID === "consul")] : []),
    ...(last?.server?.roster ?? []).flatMap((each) => (isIt(each.node) ? [each.isServer] : [])),
  ];
  // An invitation outlives its machine, whose name another one may have now.
  if (areServers.length === 0 && hasTokens(agent, node))
    for (const { Server, Datacenter, UsedBy } of state.invitations().value)
      if (Datacenter === "" && UsedBy.some((use) => isIt(use.Node))) areServers.push(Server);
  return areServers.length === 0 ? null : areServers.includes(true) ? "server" : "client";
}

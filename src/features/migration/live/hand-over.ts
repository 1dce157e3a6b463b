// During a migration, all writes reach Consul through the leader, which calls the Consul agent at
// `migration.consul_address`. If the leader cannot reach that agent, it transfers leadership to a server that can reach
// its own.
import type { Agent } from "../../../agent/agent.ts";
import { callAction } from "../../../rpc/forward/forward-request.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { migrationRead } from "../actions.ts";
import type { ConsulLink } from "./consul-api.ts";
import { within } from "./waiting.ts";

const PROBE = { method: "GET", target: "/v1/catalog/datacenters?stale" };
const PROBE_MS = 3000;

/** Does nothing if this server reaches Consul, or if no other does. */
export async function handOverIfCutOff(agent: Agent, link: ConsulLink): Promise<void> {
  const { server, timers, config, log } = agent;
  const { client } = agent.network;
  if ((await link.send(PROBE, "", PROBE_MS).catch(() => null)) !== null) return;
  for (const peer of server.raft.configuration.servers) {
    if (peer.id === config.nodeId || !peer.voter || peer.witness === true) continue;
    const asked = callAction(
      { client, peer, leaderOnly: false, holdMs: 0 },
      newRequest(migrationRead, PROBE, askedBy("")),
    );
    const reply = await within(timers, PROBE_MS, asked).catch(() => null);
    if (reply?.status !== 200 || !server.leading) continue;
    log.warn("this server cannot reach Consul, so it transfers leadership", { to: server.group.nameOf(peer.id) });
    await server.group.transfer(peer.id);
    return;
  }
}

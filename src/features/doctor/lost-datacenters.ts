// Lists the other datacenters that seem to have no live server. It asks nobody, so a broken link costs no time.
import type { Agent } from "../../agent/agent.ts";
import type { LostDatacenter } from "../../doctor/facts.ts";
import { outsideLinksOf } from "../../state/outside-links.ts";
import { tunnelsInUse } from "../invited-worker/known-workers.ts";

const LISTED_MAX = 16;

/** The primary comes first, and counts even if the server has never met it. Empty on a client agent. */
export function lostDatacenters(agent: Agent): LostDatacenter[] {
  const { wan, datacenter } = agent;
  const { server } = agent.role;
  if (wan === null || server === null) return [];
  const primary = server.federation.primary.Datacenter;
  const known = new Map(wan.others().map((each) => [each.name, each]));
  const lost: LostDatacenter[] = [];
  for (const Name of new Set([primary, ...known.keys(), ...awaited(agent)])) {
    const { servers = [], advice } = known.get(Name) ?? {};
    if (Name === datacenter || servers.some(({ isAlive }) => isAlive)) continue;
    const members = servers.map(({ name }) => name).filter((name) => wan.pool?.member(name));
    const ByGateway = wan.pool === null || members.length < servers.length;
    const tunnel = tunnelsInUse.get(agent)?.().get(Name);
    lost.push({
      Name,
      ...(tunnel?.isUninvited && { UninvitedAt: tunnel.worker.address }),
      Primary: Name === primary,
      ByGateway,
      Members: members.slice(0, LISTED_MAX),
      ...(advice && { Advice: advice }),
    });
  }
  return lost.slice(0, LISTED_MAX);
}

/** The invited datacenters of a primary that has found nobody at its `retry_join_wan`, as after a rebuild. */
function awaited({ config, wan, server, datacenter }: Agent): string[] {
  const isAlone = wan?.pool?.members.every(({ name }) => name.endsWith(`.${datacenter}`)) === true;
  if (!isAlone || !config.tls.isManaged || !server.federation.isPrimary) return [];
  const links = config.retryJoinWan.addresses.length > 0 ? outsideLinksOf(server.state.purposedTokens(), []) : [];
  return links.map(({ Name }) => Name);
}

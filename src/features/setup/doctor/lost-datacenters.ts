// Lists the other datacenters that seem to have no live server. It asks nobody, so a broken link costs no time.
import type { Agent } from "../../../agent/agent.ts";
import type { LostDatacenter } from "../../../doctor/facts.ts";

const LISTED_MAX = 16;

/** The primary comes first, and counts even if the server has never met it. Empty on a client agent. */
export function lostDatacenters({ wan, role: { server }, datacenter }: Agent): LostDatacenter[] {
  if (wan === null || server === null) return [];
  const primary = server.federation.primary.Datacenter;
  const known = new Map(wan.others().map((each) => [each.name, each]));
  const lost: LostDatacenter[] = [];
  for (const Name of new Set([primary, ...known.keys()])) {
    const { servers = [], advice } = known.get(Name) ?? {};
    if (Name === datacenter || servers.some(({ isAlive }) => isAlive)) continue;
    const members = servers.map(({ name }) => name).filter((name) => wan.pool?.member(name));
    const ByGateway = wan.pool === null || members.length < servers.length;
    lost.push({
      Name,
      Primary: Name === primary,
      ByGateway,
      Members: members.slice(0, LISTED_MAX),
      ...(advice && { Advice: advice }),
    });
  }
  return lost.slice(0, LISTED_MAX);
}

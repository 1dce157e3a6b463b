// The check of the links to other datacenters.
import { type Facts, type LostDatacenter, Unknown } from "./facts.ts";
import { type Finding, forShell, type Verdict } from "./finding.ts";
import { isLeaderless } from "./first-causes.ts";
import { renamedDatacenter } from "./renamed-datacenter.ts";

/** Null unless one is lost. Also null on a server that is cut off or renamed, because that is then the cause. */
export function otherDatacenters(facts: Facts): Verdict | null {
  const { agent } = facts;
  if (agent instanceof Unknown || isLeaderless(facts) || renamedDatacenter(agent) !== null) return null;
  return agent.LostDatacenters?.map(findingOf) ?? null;
}

function findingOf({ Name, Primary, ByGateway, Members }: LostDatacenter): Finding {
  const finding: Finding = {
    Severity: Primary ? "critical" : "warning",
    Problem: Primary
      ? `The primary datacenter ${Name} cannot be reached. Its changes do not arrive, so tokens that it deletes may still work here.`
      : `The datacenter ${Name} cannot be reached.`,
    Remedy: ByGateway
      ? "Run doctor there, and check its address and token in remote_datacenters."
      : "Run doctor there. If it is well, as after a rebuild at new addresses, join it again. Use a token from before the loss, or join from its side.",
    Commands: ByGateway ? [] : ["proconsul join -wan <address of its server>"],
  };
  if (Primary || Members.length === 0) return finding;
  const Commands = Members.map((name) => `proconsul force-leave -prune -wan ${forShell(name)}`);
  return { ...finding, Otherwise: { Remedy: "If it is gone for good, remove its servers.", Commands } };
}

// The check of the links to other datacenters.
import type { BrokenLink } from "../types/broken-link.ts";
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Facts, type LostDatacenter, Unknown } from "./facts.ts";
import { configFile, type Finding, type CheckVerdict } from "./finding.ts";
import { isLeaderless } from "./first-causes.ts";
import { isTokenRefused, linkProblem, linkRemedy } from "./link-words.ts";
import { renamedDatacenter } from "./renamed-datacenter.ts";
import { uninvitedWorker, workerFindings } from "./worker-findings.ts";

/** Null unless one fails. Also null on a server that is cut off or renamed, because that is then the cause. */
export function otherDatacenters(facts: Facts): CheckVerdict | null {
  const { agent } = facts;
  if (agent instanceof Unknown || isLeaderless(facts) || renamedDatacenter(agent) !== null) return null;
  const { LostDatacenters: lost = [], BrokenLinks: broken = [], Workers = [] } = agent;
  const ofWorkers = Workers.flatMap(workerFindings);
  if (typeof broken === "string") return [...lost.map(findingOf), ...ofWorkers, new Unknown(broken)];
  const findings = lost.map((each): Finding => {
    const finding = findingOf(each);
    const link = broken.find(({ Source }) => Source === each.Name);
    return link === undefined || each.UninvitedAt !== undefined
      ? finding
      : { ...finding, Problem: `${finding.Problem} ${since(link)}` };
  });
  for (const link of broken) if (!lost.some(({ Name }) => Name === link.Source)) findings.push(ofLink(link, agent));
  return findings.length + ofWorkers.length === 0 ? null : [...findings, ...ofWorkers];
}

const since = ({ WorkedMs }: BrokenLink): string =>
  WorkedMs === null
    ? "The link has not worked under this leader."
    : `The link last worked at ${new Date(WorkedMs).toISOString()}.`;

function ofLink(link: BrokenLink, agent: AgentFacts): Finding {
  const description = forShell(`Replication token of datacenter "${agent.Datacenter}"`);
  const create = `proconsul acl token create -policy-name=global-management -description=${description}`;
  const install = agent.Server && !agent.OnWorkers ? [configFile("replication", agent), "proconsul reload"] : [];
  return {
    Severity: link.Kinds.includes("acl") ? "critical" : "warning",
    Problem: `${linkProblem(link)} ${since(link)}${link.Error && ` Its error: ${link.Error}`}`,
    Remedy: linkRemedy(link),
    Commands: isTokenRefused(link) ? [create, ...install] : [],
  };
}

function findingOf({ Name, Primary, ByGateway, Members, Advice, UninvitedAt }: LostDatacenter): Finding {
  if (UninvitedAt !== undefined) return uninvitedWorker(Name, UninvitedAt);
  const finding: Finding = {
    Severity: Primary ? "critical" : "warning",
    Problem: Primary
      ? `The primary datacenter ${Name} cannot be reached. Its changes do not arrive, so tokens that it deletes may still work here.`
      : `The datacenter ${Name} cannot be reached.`,
    Remedy: ByGateway
      ? "Run doctor there, and check its address and token in remote_datacenters."
      : "Run doctor there. If it is healthy, as after a rebuild at new addresses, join it again. Use a token from before the loss, or join from its side. Never join a test copy to production.",
    Commands: ByGateway ? [] : ["proconsul join -wan <address of its server>"],
  };
  if (Advice !== undefined) return { ...finding, Remedy: `${Advice}.`, Commands: [] };
  if (Primary || Members.length === 0) return finding;
  const Commands = Members.map((name) => `proconsul force-leave -prune -wan ${forShell(name)}`);
  return { ...finding, Otherwise: { Remedy: "If it is gone for good, remove its servers.", Commands } };
}

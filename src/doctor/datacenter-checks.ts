// Doctor's checks of the datacenter as a whole: failure tolerance, the number of servers, clocks and versions. Any of
// its agents gives the same results.
import type { FormatHoldUp } from "../types/format-hold-up.ts";
import { means } from "../types/error-phrases.ts";
import { forShell } from "../util/shell-word.ts";
import { type Facts, type GroupFacts, type ServerClock, Unknown } from "./facts.ts";
import { type Finding, RESTART, SET_CLOCK, some, type CheckVerdict } from "./finding.ts";
import { isExplainedBySpeed } from "./speed-check.ts";

/** Clocks that differ by this much get a warning. */
const SKEW_MS = 2000;
/** From this difference it is critical. It is half of the 60 s at which agents with a gossip key refuse calls. */
const CRITICAL_SKEW_MS = 30_000;
const SERVERS_MIN = 3;

type Voters = GroupFacts["Servers"];

/** Runs `judge` on the voters, which include a witness, or says why they cannot be judged. */
function ofVoters({ agent, group }: Facts, judge: (voters: Voters, tolerance: number) => CheckVerdict): CheckVerdict {
  if (!(agent instanceof Unknown) && agent.OnWorkers)
    return [new Unknown("Cloudflare replicates the storage of a datacenter on Workers", "unsupported/not-applicable")];
  if (group instanceof Unknown) return [group];
  const voters = group.Servers.filter(({ Voter }) => Voter);
  return voters.length === 0
    ? [new Unknown("The leader has not checked the servers' health yet")]
    : judge(voters, group.FailureTolerance);
}

function addServers(
  { agent, group, members }: Facts,
  voters: Voters,
  count: number,
): Pick<Finding, "Remedy" | "Commands"> {
  const { readReplicas = [] } = members instanceof Unknown ? {} : members;
  const waiting =
    group instanceof Unknown ? [] : group.Servers.filter(({ Voter, Name }) => !Voter && !readReplicas.includes(Name));
  if (waiting.length > 0)
    return {
      Remedy: `Joined, but without a vote so far: ${some(waiting.map(({ Name, Address }) => Name || Address))}. A healthy server becomes a voter after ten seconds, unless it is a read replica, so run doctor again. This shows their health.`,
      Commands: ["proconsul operator autopilot state"],
    };
  const what = count === 1 ? "one server" : `${count} servers`;
  if (!(agent instanceof Unknown) && agent.Managed)
    return {
      Remedy: `Add ${what}. Run the second command on each new machine, with the invitation from the first.`,
      Commands: [`proconsul invite create -server -uses=${count}`, "proconsul init -join=-"],
    };
  const known = voters.find(({ Address }) => !Address.includes("://"))?.Address.replace(/:\d+$/, "") ?? "";
  const first =
    !(agent instanceof Unknown) && agent.LoopbackOnly
      ? 'This server lets no other machine join: first set encrypt to a key from "proconsul keygen", and restart it. '
      : "";
  return {
    Remedy: `${first}Add ${what}, with the settings of the others. Run this on each new machine.`,
    Commands: [`proconsul agent -server -config-dir=<directory> -retry-join=${forShell(known)}`],
  };
}

const answers = ({ agent }: Facts, name: string): boolean =>
  !(agent instanceof Unknown) &&
  (agent.Reach?.Servers ?? []).some(({ Name, Ports }) => Name === name && Ports.every(({ Fault }) => Fault === ""));

/** Whether the datacenter survives the loss of a server. */
export const failureTolerance = (facts: Facts): CheckVerdict =>
  ofVoters(facts, (voters, tolerance) => {
    if (tolerance > 0) return [];
    const sick = voters.filter(({ Healthy }) => !Healthy).map(({ Name, Address }) => Name || Address);
    if (sick.length > 0 && voters.length >= SERVERS_MIN) {
      const Problem = `One more failed server stops the datacenter. Not healthy: ${some(sick)}.`;
      const { agent } = facts;
      if (!(agent instanceof Unknown) && sick.every((name) => isExplainedBySpeed(agent, name))) {
        const Remedy = 'Those servers are running, but slow. The findings of "speed" say why.';
        return [{ Severity: "critical", Problem, Remedy, Commands: [] }];
      }
      // The doctor of any other agent says to run doctor on this server, so this one must not say the same again.
      if (!(agent instanceof Unknown) && sick.every((name) => name === agent.Node)) {
        const Remedy =
          "That is this server. It may still be catching up. If no other finding explains it, read its log and the leader's.";
        return [{ Severity: "critical", Problem, Remedy, Commands: ["proconsul operator autopilot state"] }];
      }
      // A restart fixes neither a lost log nor a full disk, and only that server knows of them.
      if (sick.every((name) => answers(facts, name))) {
        const Remedy = "Each of those servers is running. Run this there for the cause.";
        return [{ Severity: "critical", Problem, Remedy, Commands: ["proconsul doctor"] }];
      }
      const Remedy =
        "Run this on each of those servers. If one is already running, run doctor there first. If one is gone for good, replace it.";
      return [{ Severity: "critical", Problem, Remedy, Commands: [RESTART] }];
    }
    const has = voters.length === 1 ? "only one voting server" : `only ${voters.length} voting servers`;
    const Problem = `The datacenter has ${has}, so one failure stops it.`;
    return [{ Severity: "warning", Problem, ...addServers(facts, voters, Math.max(1, SERVERS_MIN - voters.length)) }];
  });

/** An even number of voters. */
export const serverCount = (facts: Facts): CheckVerdict =>
  ofVoters(facts, (voters) => {
    if (voters.length % 2 === 1) return [];
    const Problem = `${voters.length} servers vote, and they survive no more failures than ${voters.length - 1} would.`;
    return [{ Severity: "warning", Problem, ...addServers(facts, voters, 1) }];
  });

/** The servers' clocks against each other. */
export function clocks({ agent, group }: Facts): CheckVerdict {
  if (agent instanceof Unknown) return [agent];
  // A client agent's own clock is compared too, because its calls are also refused if that clock is wrong.
  const own: ServerClock = { Node: agent.Node, OffsetMs: 0, RoundTripMs: 0, Error: "" };
  const Clocks = agent.Server || agent.Clocks.length === 0 ? agent.Clocks : [...agent.Clocks, own];
  // The agent asks only the servers that it believes to be alive. A witness has no clock that matters.
  const listed = group instanceof Unknown ? [] : group.Servers.filter(({ Name }) => Name !== "witness");
  const unasked = listed.filter(({ Name }) => !Clocks.some(({ Node }) => Node === Name));
  if (agent.OnWorkers || (listed.length === 1 && Clocks.length <= 1)) return [];

  const skewed = (Severity: Finding["Severity"], Problem: string): Finding => ({
    Severity,
    Problem: `${Problem} Agents with a gossip key refuse each other's calls once their clocks differ by 60 s. Keys with a TTL expire early or late by the difference.`,
    Remedy: "Turn time synchronization on, on every machine.",
    Commands: [SET_CLOCK],
  });
  const verdict = Clocks.filter(({ OffsetMs }) => OffsetMs === null).map(({ Node, Code, Error }) =>
    means(Code, Error, "clock-skew")
      ? skewed("critical", `${Node} refuses calls from ${agent.Node}, because their clocks differ.`)
      : new Unknown(`${Node} did not report its time: ${Error}`, Code),
  );
  const names = some(unasked.map(({ Name, Address }) => Name || Address));
  if (unasked.length > 0) verdict.push(new Unknown(`The agent cannot reach ${names}`));
  else if (group instanceof Unknown && Clocks.length < 2) verdict.push(group);

  const read = Clocks.flatMap(({ OffsetMs, ...rest }) => (OffsetMs === null ? [] : [{ ...rest, OffsetMs }]));
  read.sort((a, b) => a.OffsetMs - b.OffsetMs);
  const behind = read[0];
  const ahead = read.at(-1);
  if (behind === undefined || ahead === undefined || behind === ahead) return verdict;
  const skewMs = ahead.OffsetMs - behind.OffsetMs;
  if (skewMs < SKEW_MS) return verdict;
  // A slow reply must not look like a wrong clock.
  if (skewMs - (ahead.RoundTripMs + behind.RoundTripMs) / 2 < SKEW_MS)
    return [...verdict, new Unknown("The servers answered too slowly to compare their clocks")];
  const problem = `The clock of ${ahead.Node} is ${Math.round(skewMs / 1000)} s ahead of that of ${behind.Node}.`;
  return [...verdict, skewed(skewMs >= CRITICAL_SKEW_MS ? "critical" : "warning", problem)];
}

/** Whether all live agents run one version. */
export function versions({ members }: Facts): CheckVerdict {
  if (members instanceof Unknown) return [members];
  const { alive, isPartial } = members;
  const builds = [...new Set(alive.map(({ build }) => build))].sort();
  // A build that does not know its commit may be the same as one that does.
  if (builds.filter((each) => !builds.some((other) => other.startsWith(`${each}+`))).length < 2)
    return isPartial || alive.length === 0
      ? [new Unknown("The token needs node:read on every node", "permission-denied/right-missing")]
      : [];
  const groups = builds.map((each) => {
    const names = alive.filter(({ build }) => build === each).map(({ name }) => name);
    return `${each.replace(/^.*:proconsul-/, "") || "unknown"} (${some(names)})`;
  });
  return [
    {
      Severity: "warning",
      Problem: `The agents run different versions: ${some(groups)}.`,
      Remedy: "Install the newest on the others, and restart them one at a time, servers first.",
      Commands: [RESTART],
    },
  ];
}

function wordsFor({ Witness, Cause }: FormatHoldUp): [why: string, remedy: string] {
  if (Cause === "setting")
    return [
      "has max_format_version",
      "Once you no longer need to downgrade, remove that setting, and reload or deploy. If that server is gone, force-leave it.",
    ];
  if (Cause === "silent") return ["does not answer the leader", "Start it, or remove it from the cluster."];
  return ["runs an older version", Witness ? "Deploy its Worker with the new version." : "Upgrade it."];
}

/** Who keeps the datacenter from the newest format version. Null if nobody does. */
export function formatVersion({ agent }: Facts): CheckVerdict | null {
  const holdUps = agent instanceof Unknown ? [] : (agent.FormatHoldUps ?? []);
  if (holdUps.length === 0) return null;
  return holdUps.map((each) => {
    const [why, Remedy] = wordsFor(each);
    const who = each.Witness ? "the witness" : `the server ${each.Name}`;
    const Problem = `The datacenter cannot move to the newest format version, because ${who} ${why}.`;
    return { Severity: "warning", Problem, Remedy, Commands: [] };
  });
}

// Finds out why an agent has no leader, or cannot work with a server. One such cause, like a wrong clock, makes many of
// doctor's checks fail. They are folded into the cause, so that the operator reads it only once.
import { describeEmptied, type EmptiedVoters, endsQuorum } from "../types/emptied-voters.ts";
import type { Meaning } from "../types/error-phrases.ts";
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Facts, type Fault, type ServerProbe, Unknown } from "./facts.ts";
import { configFile, createToken, type Finding, RESTART, SET_CLOCK, some, writeSecret } from "./finding.ts";
import { ownLostLog } from "./lost-log.ts";
import { renamedDatacenter } from "./renamed-datacenter.ts";
import { isSlowToAnswer } from "./speed-check.ts";

/** A finding, and the check under which it is listed. */
export type Cause = Finding & { Check: string };

const LEADERLESS: readonly Meaning[] = ["no-leader", "not-caught-up", "replica-cut-off"];
const UNRESOLVED: readonly Meaning[] = ["token-unresolved", "token-unchecked"];
const START = "systemctl start proconsul";
/** If a server's ports show several faults, the first in this list is reported, because it explains the later ones. */
const ORDER: readonly Fault[] = ["clock", "expired", "authority", "own-certificate", "key", "foreign"];

const names = (servers: readonly ServerProbe[]): string => some(servers.map(({ Name }) => Name));
const has = ({ Ports }: ServerProbe, fault: Fault | ""): boolean => Ports.some(({ Fault }) => Fault === fault);
const critical = (Check: string, Problem: string, Remedy: string, ...Commands: string[]): Cause => ({
  Check,
  Severity: "critical",
  Problem,
  Remedy,
  Commands,
});

/** True if the agent itself knows that no leader can answer it. */
export const isCutOff = ({ Reach }: AgentFacts): boolean =>
  Reach !== undefined &&
  !(Reach.Leader ?? Reach.Servers.some(({ Ports }) => Ports.some(({ Kind, Fault }) => Kind === "server" && !Fault)));

/** True if the datacenter cannot be asked through this agent. */
export const isLeaderless = ({ agent, group }: Facts): boolean =>
  agent instanceof Unknown
    ? agent.means(...UNRESOLVED) || (group instanceof Unknown && group.means(...LEADERLESS))
    : group instanceof Unknown && (isCutOff(agent) || group.means(...LEADERLESS));

/** A server's main fault, or "" if it has none. `blocked` means that one of its ports answers and another does not. */
function faultOf(server: ServerProbe, agent: AgentFacts): Fault | "blocked" | "" {
  const fault = ORDER.find((each) => has(server, each));
  // A server that `init` has set up signs new certificates for itself, so it never runs out of valid ones. If one seems
  // expired, a clock is wrong.
  const isExpiry = server.Ports.some(({ Detail }) => Detail.includes("HAS_EXPIRED"));
  if (agent.Managed && isExpiry && (fault === "expired" || agent.Server)) return "clock";
  if (fault !== undefined) return fault;
  const isShut = has(server, "refused") || (has(server, "silent") && !isSlowToAnswer(agent, server.Name));
  if (has(server, "")) return isShut ? "blocked" : "";
  return server.Ports[0]?.Fault ?? "";
}

/** The root causes, the most basic first. Empty if the agent has a leader, and every server is well or merely down. */
export function firstCauses(facts: Facts): Cause[] {
  const { agent } = facts;
  const renamed = agent instanceof Unknown ? null : renamedDatacenter(agent);
  if (renamed !== null) return [{ Check: "datacenter-name", ...renamed }];
  const isLost = isLeaderless(facts);
  if (agent instanceof Unknown && agent.means(...UNRESOLVED)) return [uncheckedToken];
  if (agent instanceof Unknown || agent.Reach === undefined) {
    if (!isLost || (!(agent instanceof Unknown) && agent.OnWorkers)) return [];
    const Remedy = "Start every server that is off, and check the network between them.";
    const { members } = facts;
    // Some members are Consul. It has neither `systemctl start proconsul` nor `proconsul operator raft recover`, so the
    // finding names no command.
    if (!(members instanceof Unknown) && members.alive.some(({ build }) => !build.includes(":proconsul-")))
      return [critical("quorum", "The agent reaches no leader.", Remedy)];
    return [{ ...critical("quorum", "The agent reaches no leader.", Remedy, START), Otherwise: recovery(null) }];
  }
  const { Servers, Voters } = agent.Reach;
  const withFault = (...faults: string[]): ServerProbe[] =>
    Servers.filter((server) => faults.includes(faultOf(server, agent)));
  const down = withFault("refused", "silent", "other");
  const causes = [...ORDER, "blocked" as const].flatMap((fault) => {
    const servers = withFault(fault);
    // If no server accepts this agent, the fault is likely to be here.
    return servers.length === 0 ? [] : [causeOf(fault, servers, agent, isLost && withFault("").length === 0)];
  });
  const own = ownLostLog(agent);
  const lostLog = own === null ? [] : [{ Check: "lost-log", ...own }];
  const { Emptied } = agent;
  // An empty server does not know who votes.
  const downVoters = down.filter(({ Voter }) => Voter || Voters === 0);
  if (Emptied !== undefined && 2 * (Emptied.Names.length + downVoters.length) >= Emptied.Voters)
    return [...causes, emptiedQuorum(agent, Emptied, downVoters), ...lostLog];
  causes.push(...lostLog);
  const lacksQuorum = Voters > 0 && 2 * down.filter(({ Voter }) => Voter).length >= Voters;
  return isLost && (causes.length === 0 || lacksQuorum) ? [...causes, quorum(agent, down)] : causes;
}

const uncheckedToken = critical(
  "quorum",
  "The agent reaches no leader, so it cannot check the token.",
  'Run doctor again as root on its machine, to learn the cause, such as a wrong clock. If "init" did not set it up, use the token in its acl.tokens.agent_recovery instead.',
  "proconsul doctor -data-dir=<data directory>",
);

/** @param isOwn true if no server accepts this agent, so that the fault is likely to be its own. */
function causeOf(fault: Fault | "blocked", servers: ServerProbe[], agent: AgentFacts, isOwn: boolean): Cause {
  const { Node, DataDir } = agent;
  const who = names(servers);
  const failed = servers.flatMap(({ Ports }) => Ports).filter(({ Fault }) => Fault !== "");
  const detail = (failed.find(({ Fault }) => Fault === fault) ?? failed[0])?.Detail;
  const there = `Run doctor on ${who} for the remedy.`;
  if (fault === "clock") {
    const offsetMs = failed.find(({ OffsetMs }) => OffsetMs !== null)?.OffsetMs ?? null;
    const how =
      offsetMs === null ? "so much that certificates seem invalid" : `by ${Math.round(Math.abs(offsetMs) / 1000)} s`;
    const Remedy = `Compare "date -u" on them, and set the wrong clock. That is likely to be on ${isOwn ? Node : who}. The agents then recover within a minute.`;
    return critical(
      "clocks",
      `${Node} cannot work with ${who}, because their clocks differ ${how}.`,
      Remedy,
      SET_CLOCK,
    );
  }
  if (fault === "key") {
    const Problem = `${Node} and ${who} share no gossip key.`;
    if (!isOwn) return critical("gossip-key", Problem, there);
    if (DataDir === "") return critical("gossip-key", Problem, "Set encrypt to the key of the others.", RESTART);
    const Remedy = `"proconsul keyring -list" on an agent that works shows the key. This replaces the keys of ${Node} with it. With disable_keyring_file, set encrypt instead. A machine that was locked out must join again.`;
    const write = writeSecret('["<key>"]', forShell(`${DataDir}/serf%2Flocal.keyring`), DataDir);
    return critical("gossip-key", Problem, Remedy, write, RESTART);
  }
  if (fault === "own-certificate") {
    const Problem = `The certificate of ${Node} is refused by ${who} (${detail}).`;
    if (!agent.Managed || agent.Server) {
      const Remedy = "Check the clocks first. Then give this agent a current certificate from their CA, and reload.";
      return critical("certificates", Problem, Remedy);
    }
    const Remedy =
      "If the clocks are right, it is renewed within a minute, unless the agent token has expired or was revoked. Then create a new one on a server, and run the rest here.";
    return critical("certificates", Problem, Remedy, createToken("agent", agent), configFile("agent", agent), RESTART);
  }
  if (fault === "expired") {
    const Remedy = `Check both clocks with "date -u". If they are right: ${there}`;
    return critical("certificates", `The certificate of ${who} has expired, by the clock of ${Node}.`, Remedy);
  }
  if (fault === "authority") {
    const Remedy = agent.Managed
      ? 'They may belong to different datacenters. Set the stray machine up again with "proconsul init -join", in new directories.'
      : "Give both the same CA in ca_file, and certificates from it. Then reload.";
    return critical("certificates", `${Node} does not trust the certificate of ${who} (${detail}).`, Remedy);
  }
  if (fault === "foreign") {
    const Remedy = `Stop that program and start the server, or correct retry_join or datacenter on ${Node} and restart it.`;
    return critical("peer-ports", `Another program or datacenter answers in the place of ${who} (${detail}).`, Remedy);
  }
  const ports = some(failed.map(({ Address }) => Address));
  const Remedy = `Let TCP from ${Node} through to ${ports}, in every firewall between them. No restart is needed.`;
  return critical("peer-ports", `A port of ${who} is blocked, though the other one answers: ${ports}.`, Remedy);
}

function quorum(agent: AgentFacts, down: readonly ServerProbe[]): Cause {
  const { Node, Server, Reach } = agent;
  const { Servers = [], Voters = 0 } = Reach ?? {};
  if (down.length === 0) {
    if (Servers.length === 0 && Voters === 0)
      return critical("quorum", `${Node} knows no other server.`, "Put a server's address in its retry_join.", RESTART);
    if (Reach?.Leader && agent.ChecksTokens === false)
      return critical(
        "quorum",
        `${Node} knows a leader, but has not caught up with it.`,
        "That takes a while after a start. If it lasts, read its log and the leader's.",
      );
    // A stray is a voter that answers for another cluster, as when it has lost its disk and bootstrapped anew.
    const strays = Servers.filter(
      ({ Voter, Ports }) => Voter && agent.Strays?.some(({ Address }) => Address === Ports[0]?.Address),
    );
    if (Server && strays.length > 0 && 2 * strays.length >= Voters) {
      const Problem = `${Node} reaches no leader, because its quorum needs a stray server.`;
      return { ...critical("quorum", Problem, "Give that server its old disk back."), Otherwise: recovery(agent) };
    }
    const Remedy = Server
      ? "Run doctor again, because an election takes a moment. A new group waits for bootstrap_expect servers, and with a secret for every address of retry_join. Otherwise run doctor on the others, and read this agent's log."
      : `Run doctor on ${names(Servers)}.`;
    return critical("quorum", `${Node} reaches no leader, though all servers that it knows answer.`, Remedy);
  }
  const off = down.filter((server) => has(server, "refused"));
  const silent = down.filter((server) => !off.includes(server));
  const addresses = some(silent.flatMap(({ Ports }) => Ports.map(({ Address }) => Address)));
  const problems = [`${Node} reaches no leader.`];
  const remedies = [] as string[];
  if (off.length > 0) {
    problems.push(`No agent listens on ${names(off)}.`);
    remedies.push(`Run this on ${names(off)}.`);
  }
  if (silent.length > 0) {
    problems.push(`No answer comes from ${names(silent)}.`);
    remedies.push(
      `Check this machine's network and the route to ${addresses}. Start those machines if they are off. If they have new addresses, put one in retry_join, and restart.`,
    );
  }
  const Remedy = `${remedies.join(" ")} Nothing is lost if a majority of the servers returns.`;
  const cause = critical("quorum", problems.join(" "), Remedy, ...(off.length > 0 ? [START] : []));
  // A recovery runs on a server, and only that server knows whether one is possible.
  if (!Server)
    return {
      ...cause,
      Remedy: `${Remedy} If they are gone for good, run doctor on a server that is left, or restore the backup.`,
    };
  return 2 * down.filter(({ Voter }) => Voter).length >= Voters && Voters > 0
    ? { ...cause, Otherwise: recovery(agent) }
    : cause;
}

/** The finding for a quorum that is lost because voters have lost their data, perhaps while others are down. */
function emptiedQuorum(agent: AgentFacts, emptied: EmptiedVoters, down: readonly ServerProbe[]): Cause {
  const Problem = `${agent.Node} reaches no leader. ${describeEmptied(emptied)}.`;
  const isHere = emptied.Survivors.includes(agent.Node);
  const steps = recovery(isHere ? agent : null);
  const where = `Run this on ${isHere ? agent.Node : emptied.Survivors[0]}. The empty servers then join if they have new IDs. Run doctor on any that does not.`;
  const Otherwise = { ...steps, Remedy: `${steps.Remedy} ${where}` };
  if (endsQuorum(emptied))
    return {
      ...critical("quorum", Problem, `If ${some(emptied.Names)} can get their disks back, nothing is lost.`),
      Otherwise,
    };
  return { ...critical("quorum", Problem, `Nothing is lost if ${names(down)} can run again.`, START), Otherwise };
}

/** The last resort for a lost quorum. `agent` is the server on which to run it, or null if that is not this agent. */
function recovery(agent: AgentFacts | null): NonNullable<Finding["Otherwise"]> {
  const Remedy =
    "Only if they are gone for good, and not merely cut off, recover on a server that is left. This loses the writes that only they had, and they cannot return with their data. The dry run says what is at risk.";
  const Commands = ["proconsul operator raft recover -dry-run", "proconsul operator raft recover"];
  if (agent?.ChecksTokens !== false) return { Remedy, Commands };
  const file = `${agent.ConfigDir ? forShell(agent.ConfigDir) : "<config directory>"}/zz-recovery.hcl`;
  const write = writeSecret('acl { tokens { initial_management = "<management token>" } }', file, agent.DataDir);
  return {
    Remedy: `${Remedy} This server has restarted, so it must first be told the management token.`,
    Commands: [write, RESTART, `rm ${file}`, ...Commands],
  };
}

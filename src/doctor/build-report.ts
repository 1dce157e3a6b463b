// Runs all of doctor's checks on the gathered facts, and builds the report. It is a pure function, which the command
// `doctor` and the web UI share. One root cause, such as a wrong clock, makes many checks fail. So causes are looked
// for first, and the checks that fail because of one are "folded": listed as unchecked, with a pointer to it.
import { withAddressCause } from "./address-causes.ts";
import {
  agentToken,
  certificates,
  disk,
  dnsToken,
  heap,
  idleSettings,
  lockOut,
  openFiles,
  pendingRestart,
  ports,
  registrations,
  workerSecrets,
} from "./agent-checks.ts";
import { alerts } from "./alerts-check.ts";
import { backups } from "./backup-check.ts";
import { clocks, failureTolerance, formatVersion, serverCount, versions } from "./datacenter-checks.ts";
import { type AgentFacts, type Facts, Unknown } from "./facts.ts";
import type { Finding, CheckVerdict } from "./finding.ts";
import { firstCauses, isLeaderless } from "./first-causes.ts";
import { history } from "./history-check.ts";
import { lostLogs } from "./lost-log.ts";
import { meshRules } from "./mesh-checks.ts";
import { idempotencyKeys } from "./idempotency-check.ts";
import { heldMemory } from "./memory-checks.ts";
import { otherAgents } from "./other-agents-check.ts";
import { otherDatacenters } from "./other-datacenters-check.ts";
import { outages } from "./outage-check.ts";
import { overload } from "./overload-check.ts";
import { quotas, usageSummary } from "./quota-checks.ts";
import { readReplicas } from "./read-replica-check.ts";
import { recoveryFile } from "./recovery-file-check.ts";
import { secrets } from "./secrets-check.ts";
import { routes } from "./route-checks.ts";
import { speed } from "./speed-check.ts";
import { strayServers } from "./stray-servers.ts";

/** The output of `doctor -format=json`. */
export interface DoctorReport {
  /** The worst first. */
  readonly Findings: (Finding & { Check: string })[];
  /** `Code` is the full code of the error behind the reason, if there is one. */
  readonly Unchecked: { Check: string; Reason: string; Code?: string }[];
  readonly Passed: string[];
  /** On Cloudflare: today's use against the free plan's caps, and the month's likely bill, in words. */
  readonly Usage?: string;
}

/** Null if the check is not for this kind of agent. */
type Check = (facts: Facts) => CheckVerdict | null;

const ofAgent =
  (check: (agent: AgentFacts) => CheckVerdict): Check =>
  ({ agent }) =>
    agent instanceof Unknown ? [agent] : check(agent);

/** The checks by name. The report lists findings of one severity in this order, so the more serious come first. */
const CHECKS: Readonly<Record<string, Check>> = {
  ports: ofAgent(ports),
  "worker-secrets": ({ agent }) => (agent instanceof Unknown ? null : workerSecrets(agent)),
  "pending-restart": ({ agent }) => (agent instanceof Unknown ? null : pendingRestart(agent)),
  "idle-settings": ({ agent }) => (agent instanceof Unknown ? null : idleSettings(agent)),
  "lost-log": lostLogs,
  quotas,
  disk: ofAgent(disk),
  heap: ofAgent(heap),
  memory: ({ agent }) => (agent instanceof Unknown ? null : heldMemory(agent)),
  certificates: ofAgent((agent) => [...lockOut(agent), ...certificates(agent)]),
  speed: ({ agent }) => (agent instanceof Unknown ? [agent] : speed(agent)),
  "failure-tolerance": failureTolerance,
  "agent-token": ofAgent(agentToken),
  "dns-token": ofAgent(dnsToken),
  registrations: ofAgent(registrations),
  "other-agents": otherAgents,
  "other-datacenters": otherDatacenters,
  routes,
  outages,
  alerts,
  backup: backups,
  "recovery-file": ({ recovery }) => recoveryFile(recovery),
  secrets: ({ recovery }) => secrets(recovery),
  history: ({ agent }) => (agent instanceof Unknown ? null : history(agent)),
  clocks,
  overload: ({ agent }) => (agent instanceof Unknown ? null : overload(agent)),
  "idempotency-keys": ({ agent }) => (agent instanceof Unknown ? null : idempotencyKeys(agent)),
  "open-files": ofAgent(openFiles),
  "read-replicas": readReplicas,
  "server-count": serverCount,
  versions,
  "format-version": formatVersion,
  "mesh-rules": meshRules,
};

/** The checks that need no leader, and so are not folded when there is none. */
const OWN_CHECKS = ["ports", "pending-restart", "disk", "heap", "certificates", "open-files", "overload", "speed"];
/**
 * These checks fail if the agent runs under another datacenter's name than it was set up for. Their remedies, such as
 * new tokens, would only entrench the wrong name.
 */
const NAMED_CHECKS = ["agent-token", "dns-token", "registrations", "backup", "recovery-file"];
const FOLDED = "The finding above must be fixed first";

/** Runs every check. */
export function judge(facts: Facts): DoctorReport {
  const report: DoctorReport = { Findings: [], Unchecked: [], Passed: [] };
  const { agent } = facts;
  // A stray is a server that answers for another cluster than the one that counts on it. If this agent is one, that
  // alone explains why it has no leader, so no other cause is looked for.
  const isStray = !(agent instanceof Unknown) && agent.Strays?.some(({ Name }) => Name === agent.Node) === true;
  const causes = [...strayServers(facts), ...(isStray ? [] : withAddressCause(facts, firstCauses(facts)))];
  const isLost = causes.length > 0 && isLeaderless(facts);
  const isCause = (check: string): boolean => causes.some(({ Check }) => Check === check);
  report.Findings.push(...causes);
  for (const [Check, check] of Object.entries(CHECKS)) {
    // The check of certificates is skipped below if it is a cause or the effect of one. But it also reports what a
    // lock-out has left to do, which is no effect of any cause, so that is added here.
    if (
      Check === "certificates" &&
      !(facts.agent instanceof Unknown) &&
      (isCause(Check) || (isLost && isCause("clocks")))
    )
      for (const each of lockOut(facts.agent)) if (!(each instanceof Unknown)) report.Findings.push({ Check, ...each });
    if (isCause(Check)) continue;
    // A server that cannot be called is unhealthy, and by a wrong clock no expiry can be judged.
    const isEffect =
      (isCause("datacenter-name") && NAMED_CHECKS.includes(Check)) ||
      (Check === "failure-tolerance" && causes.length > 0) ||
      (Check === "certificates" && isLost && isCause("clocks"));
    const isFolded = isLost && (facts.agent instanceof Unknown || !OWN_CHECKS.includes(Check));
    const verdict = isEffect ? [new Unknown(FOLDED)] : check(facts);
    if (verdict === null) continue;
    if (verdict.length === 0) report.Passed.push(Check);
    const reasons = new Map<string, string | undefined>();
    for (const each of verdict)
      if (!(each instanceof Unknown)) report.Findings.push({ Check, ...each });
      else if (isFolded && !each.means("route-unknown")) reasons.set(FOLDED, undefined);
      else reasons.set(each.why, each.code);
    for (const [Reason, Code] of reasons) report.Unchecked.push({ Check, Reason, ...(Code && { Code }) });
  }
  report.Findings.sort((a, b) => Number(b.Severity === "critical") - Number(a.Severity === "critical"));
  return facts.usage === undefined || facts.usage instanceof Unknown
    ? report
    : { ...report, Usage: usageSummary(facts.usage) };
}

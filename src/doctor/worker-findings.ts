// The findings on a Worker that has been linked to this cluster as another datacenter, by an invitation from `proconsul
// invite create -worker`.
import { FOLLOW_COMMAND } from "../types/join-preview.ts";
import { forShell } from "../util/shell-word.ts";
import { Unknown, type WorkerFacts } from "./facts.ts";
import { type Finding, type CheckVerdict, WRANGLER_ENV } from "./finding.ts";

/** The finding for a Worker that refuses this cluster's key, because it lacks the invitation. */
export const uninvitedWorker = (name: string, address: string): Finding => ({
  Severity: "critical",
  Problem: `The Worker ${name} is cut off, because it lacks this invitation. Tokens that were deleted here may still work there.`,
  Remedy:
    "If a lock-out has cut it off, first replace its PROCONSUL_TOKEN, and delete its other local tokens and its auth methods. " +
    `Then invite it from the primary. It needs a PROCONSUL_TOKEN. ${WRANGLER_ENV}`,
  Commands: [
    `proconsul invite create -datacenter=${forShell(name)} -worker ${forShell(address)} | npx wrangler secret put PROCONSUL_INVITATION`,
    "npx wrangler deploy",
  ],
  Otherwise: {
    Remedy: "If it is gone for good, or belongs to another cluster now, remove it in the primary.",
    Commands: ["proconsul invite list", "proconsul invite delete <ID>"],
  },
});

/** The findings for a Worker that this cluster is connected to. Empty if all is well. */
export function workerFindings({ Name, Address, LacksTokens, Broken, Refused, Error }: WorkerFacts): CheckVerdict {
  if (Error !== undefined) return [new Unknown(`The Worker ${Name} could not be asked: ${Error}`)];
  const atWorker = `-http-addr=${forShell(Address)} -token=<its PROCONSUL_TOKEN>`;
  const findings: Finding[] = [];
  if (LacksTokens)
    findings.push({
      Severity: "critical",
      Problem: `The Worker ${Name} has not copied this datacenter's tokens, so they fail there, and its old ones still work.`,
      Remedy: "It waits for you to confirm the loss of its own records. The command lists them, and saves a copy.",
      Commands: [`${FOLLOW_COMMAND} ${atWorker}`],
    });
  if (Broken)
    findings.push({
      Severity: Broken.Kinds.includes("acl") ? "critical" : "warning",
      Problem: `The Worker ${Name} fails to replicate from ${Broken.Source}.${Broken.Error && ` Its error: ${Broken.Error}`}`,
      Remedy: "Run doctor there.",
      Commands: [`proconsul doctor ${atWorker}`],
    });
  if (Refused)
    findings.push({
      Severity: "warning",
      Problem: `The Worker ${Name} refuses a second cluster, whose server is ${Refused.Node} in ${Refused.Datacenter}.`,
      Remedy:
        'If that is a restored copy, stop it, or delete the Worker from its "proconsul invite list". This finding ends within ten minutes of that. ' +
        "If the Worker should belong to that cluster, invite it again from there.",
      Commands: [],
    });
  return findings;
}

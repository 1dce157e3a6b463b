// The check for open alerts about an outage. The datacenter itself may be sound, but then all is not well.
import { forShell } from "../util/shell-word.ts";
import { type Facts, Unknown } from "./facts.ts";
import { type Finding, some, type CheckVerdict } from "./finding.ts";

const FINDINGS_MAX = 10;
const LIST = "proconsul alerts list";
const ENDS = "The alert closes once the problem has been over for clear_after.";

/** Null if alerts are off, and none is left open. */
export function outages({ alerts }: Facts): CheckVerdict | null {
  if (alerts === undefined) return null;
  if (alerts instanceof Unknown) return [alerts];
  const { State, Reason, Alerts, Partial } = alerts;
  const open = Alerts.filter(({ Severity }) => Severity === "outage");
  if (State === "off" && open.length === 0) return null;
  const verdict: (Finding | Unknown)[] = open.slice(0, FINDINGS_MAX).map(({ Kind, Name, Summary, Since }) => ({
    Severity: "critical",
    Problem: `An alert is open for an outage that began at ${Since}: ${Summary}`,
    Remedy: `See what fails. ${ENDS}${Kind === "service" ? ' If the service was removed on purpose, use "alerts retire".' : ""}`,
    Commands: [{ service: `proconsul status ${forShell(Name)}`, node: "proconsul status" }[Kind as string] ?? LIST],
  }));
  const rest = open.slice(FINDINGS_MAX).map(({ Name }) => Name);
  if (rest.length > 0)
    verdict.push({
      Severity: "critical",
      Problem: `More alerts about an outage are open: ${some(rest)}.`,
      Remedy: "List them.",
      Commands: [LIST],
    });
  if (State === "blocked") verdict.push(new Unknown(`The leader cannot open alerts. ${Reason}`));
  if (Partial)
    verdict.push(
      new Unknown(
        "The token needs service:read and node:read on every name to see all alerts",
        "permission-denied/right-missing",
      ),
    );
  return verdict;
}

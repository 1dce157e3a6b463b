// The check of mesh routes, splits and failovers that lead to no healthy instance.
import type { RouteProblem } from "../types/route-health.ts";
import { type Facts, Unknown } from "./facts.ts";
import { type Finding, some, type CheckVerdict } from "./finding.ts";

const FINDINGS_MAX = 10;
const UNCHECKED_MAX = 3;

const severityOf = (problems: readonly RouteProblem[]): Finding["Severity"] =>
  problems.some(({ State }) => State === "failing") ? "critical" : "warning";
const textOf = ({ Service, Cause, Effect }: RouteProblem): string => `${Service} ${Cause}. ${Effect}`.trim();

/** One finding for each of the first ten problems, and one for all the rest. */
export function routes({ routes: health = new Unknown("Not asked") }: Facts): CheckVerdict {
  if (health instanceof Unknown) return [health];
  const { Problems, More, Partial } = health;
  const off = Problems.filter(({ State }) => State === "off");
  const unchecked = Problems.filter(({ State }) => State === "unchecked");
  const found = Problems.filter(({ State }) => State !== "off" && State !== "unchecked");
  const verdict: (Finding | Unknown)[] = found
    .slice(0, FINDINGS_MAX)
    .map((each) => ({ Severity: severityOf([each]), Problem: textOf(each), Remedy: each.Remedy, Commands: [] }));
  const rest = found.slice(FINDINGS_MAX);
  if (rest.length > 0)
    verdict.push({
      Severity: severityOf(rest),
      Problem: `Routes lead to more targets without a healthy instance: ${some(rest.map(({ Service }) => Service))}.`,
      Remedy: "GET /v1/routes/health lists them.",
      Commands: [],
    });
  if (off.length > 0)
    verdict.push({
      Severity: "warning",
      Problem: `The routing entries of ${some(off.map(({ Service }) => Service))} have no effect. ${off[0]!.Effect}`,
      Remedy: off[0]!.Remedy,
      Commands: [],
    });
  for (const each of unchecked.slice(0, UNCHECKED_MAX)) verdict.push(new Unknown(textOf(each)));
  const unnamed = unchecked.slice(UNCHECKED_MAX).length + More;
  if (unnamed > 0) verdict.push(new Unknown(`${unnamed} more targets: see GET /v1/routes/health`));
  if (Partial)
    verdict.push(
      new Unknown("The token needs service:read on every service to see all routes", "permission-denied/right-missing"),
    );
  return verdict;
}

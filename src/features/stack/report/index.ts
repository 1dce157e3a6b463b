// Writes a plan for people or for programs, and the problems of a folder.
import { stringifyJson } from "../../../util/json.ts";
import type { StackPlan, FileProblem } from "../types.ts";
import { totalsOf } from "./lines.ts";
import { markdownReport } from "./markdown.ts";
import { visible } from "./safe-text.ts";
import { terminalReport } from "./terminal.ts";

/** The plan with its notes and stops, without a final line break. Only "text" has colour. */
export function report(plan: StackPlan, options: { format: "text" | "markdown" | "json"; colour: boolean }): string {
  if (options.format === "json") return jsonReport(plan);
  return options.format === "markdown" ? markdownReport(plan) : terminalReport(plan, options.colour);
}

/** One line for each problem, as `path:line: message`, which editors can follow. */
export const problemLines = (problems: readonly FileProblem[]): string[] =>
  problems.map(({ path, line, message }) => visible(`${path}${line > 0 ? `:${line}` : ""}: ${message}`));

function jsonReport(plan: StackPlan): string {
  const Changes = plan.changes.map((change) => ({
    Kind: change.kind,
    Name: change.name,
    Action: change.action,
    Before: change.isSecret || change.isBeforeHidden ? null : change.before,
    After: change.isSecret ? null : change.after,
    Secret: change.isSecret,
    Adopted: change.isAdopted,
    ChangedByHand: change.isChangedByHand,
    Notes: change.notes,
  }));
  const { stack: Stack, env: Env, datacenter: Datacenter, notes: Notes, stops: Stops } = plan;
  const all = { Stack, Env, Datacenter, Summary: totalsOf(plan), Stops, Notes, Changes };
  return stringifyJson(all, true).replace(/[^\n -~]+/g, visible);
}

// `?if-notes`: a write that applies only while a check has the notes that the client expects. Copies of a service mark
// their checks in that way, so that none renews or replaces another's.
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import type { Agent } from "../agent.ts";

/** @throws OperationalError `conflict` if notes are expected, and the check exists with others. */
export function requireNotes({ local }: Agent, checkId: string, expected: string | undefined): void {
  if (expected === undefined) return;
  if ((local.state.checks.get(checkId)?.check.Notes ?? expected) !== expected)
    throw new OperationalError(
      "conflict",
      `check ${quote(checkId)} has other notes: another process has registered it`,
    );
}

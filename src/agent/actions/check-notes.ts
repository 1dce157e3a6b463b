// `?if-notes`: a write that applies only while a check has the notes that the client expects. Two processes may
// register the same service ID. Each puts a mark of its own in its check's notes, so that neither renews or replaces
// the other's check.
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import type { ServiceDefinition } from "../../config/definitions/service-definition.ts";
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

/** @throws OperationalError `conflict` if notes are expected, and the ID is another process's or another service's. */
export function requireOwnId(agent: Agent, { id, name }: ServiceDefinition, expected: string | undefined): void {
  if (expected === undefined) return;
  requireNotes(agent, `service:${id || name}`, expected);
  if ((agent.local.state.services.get(id || name)?.service.Service ?? name) !== name)
    throw new OperationalError("conflict", `another service has the ID ${quote(id || name)}`);
}

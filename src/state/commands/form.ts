// Checks the form of a command before it is proposed. Commands are built from data that other agents and datacenters
// send, and an entry that cannot be applied would stop every server, again on each restart. Only types are checked
// here; the endpoint and `apply` check the values.

import { OperationalError } from "../../types/error.ts";
import { oneOf } from "../../util/shape-check.ts";
import { IDEMPOTENCY_FORMAT } from "../../version.ts";
import { type Command, COMMANDS } from "../command.ts";
import { idempotencyKeyForm } from "./idempotency.ts";

const form = oneOf<{ type: string }, "type">(
  "type",
  Object.fromEntries(Array.from(COMMANDS, ([type, { fields }]) => [type, fields])),
);

/**
 * Checks that every server can apply a command.
 * @param formatVersion the group's format version. A server stops at a command that it does not know, again on each
 * restart.
 * @throws OperationalError `invalid-request`, naming the field, if the command is malformed; `refused` if it needs a
 * higher format version.
 */
export function checkCommand(command: Command, formatVersion: number): void {
  const descriptor = COMMANDS.get(command.type);
  const { idempotency } = command;
  const needed = descriptor?.formatVersionOf?.(command) ?? descriptor?.formatVersion ?? 1;
  if (needed > formatVersion || (idempotency !== undefined && IDEMPOTENCY_FORMAT > formatVersion))
    throw new OperationalError(
      "refused",
      `some servers of this datacenter run a version that does not know ${command.type}: upgrade all of them first`,
    );
  const flaw = form(command) ?? (idempotency === undefined ? null : idempotencyKeyForm(idempotency));
  if (flaw === null) return;
  throw new OperationalError(
    "invalid-request",
    `malformed command ${command.type}: field ${flaw} is missing or of the wrong type`,
  );
}

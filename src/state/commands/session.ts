// Creates and invalidates sessions (https://developer.hashicorp.com/consul/docs/automate/session). In the same apply,
// invalidation releases or deletes the session's keys, removes its queries and updates checks of type "session".

import type { HealthCheck, Session, Unindexed } from "../../types/records.ts";
import { text } from "../../util/shape-check.ts";
import { OUTLIVING_FORMAT, STRICT_TTL_FORMAT } from "../../version.ts";
import { writeCheck } from "./check.ts";
import type { CommandDescriptor, Refusal } from "./descriptor.ts";
import { sameRecord } from "../deep-equal.ts";
import { fold, isKeyPart } from "../row-key.ts";
import { kvDelete, kvRelease } from "./kv.ts";
import { queryRemove } from "./prepared-query.ts";
import { checkIds, sessionForm } from "../tables/sessions.ts";
import type { Transaction } from "./in-progress.ts";

/** Creates a session. The result is its ID. */
export const sessionCreateCommand: CommandDescriptor<{ type: "session.create"; session: Unindexed<Session> }, string> =
  {
    type: "session.create",
    formatVersion: 1,
    metric: ["session", "create"],
    fields: { session: sessionForm },
    apply: (tx, { session }) => sessionCreate(tx, session) ?? session.ID,
  };

/** Queues a session for invalidation by `endSessions`. An unknown ID is a no-op. */
export const sessionDestroyCommand: CommandDescriptor<{ type: "session.destroy"; id: string }, true> = {
  type: "session.destroy",
  formatVersion: 1,
  metric: ["session", "destroy"],
  fields: { id: text },
  apply(tx, { id }) {
    tx.doomed.push(id);
    return true;
  },
};

/** Like `session.destroy`, for a strict TTL that has run out. The holder knows that, so its locks get no delay. */
export const sessionExpireCommand: CommandDescriptor<{ type: "session.expire"; id: string }, true> = {
  type: "session.expire",
  formatVersion: STRICT_TTL_FORMAT,
  metric: ["session", "destroy"],
  fields: { id: text },
  apply(tx, { id }) {
    tx.doomed.push(id);
    return true;
  },
};

/** Creates a session if its node and checks allow it. Creating an identical session again is a no-op. */
function sessionCreate(tx: Transaction, input: Unindexed<Session>): Refusal | null {
  const { sessions, nodes } = tx.tables;
  if (input.ID === "") return { code: "refused", message: "Missing session ID" };
  const ids = checkIds(input);
  if (!isKeyPart(input.ID) || !isKeyPart(input.Node) || !ids.every(isKeyPart)) {
    return { code: "invalid-request", message: "Invalid session: a name must not contain a NUL character" };
  }
  // Logs from below that format version may have the field, which was ignored then.
  const outlivesNode = input.OutlivesNode === true && tx.tables.formatVersion >= OUTLIVING_FORMAT;
  if (!outlivesNode && nodes.get(input.Node) === undefined)
    return { code: "refused", message: "Missing node registration" };
  const existing = sessions.get(input.ID);
  if (existing !== undefined) {
    // IDs are random, so this is a retry of a proposal whose reply was lost.
    return sameRecord(existing, input) ? null : { code: "conflict", message: `Session '${input.ID}' exists already` };
  }
  for (const id of ids) {
    const check = tx.tables.checks.get(input.Node, id);
    if (check === undefined) return { code: "refused", message: `Missing check '${id}' registration` };
    // A check of type "session" is critical until its session exists.
    if (check.Status === "critical" && check.Type !== "session") {
      return { code: "refused", message: `Check '${id}' is in critical state` };
    }
  }
  const session: Session = {
    ID: input.ID,
    Name: input.Name,
    Node: input.Node,
    LockDelay: input.LockDelay,
    Behavior: input.Behavior,
    TTL: input.TTL,
    ...(input.Checks === undefined ? {} : { Checks: input.Checks }),
    NodeChecks: input.NodeChecks,
    ServiceChecks: input.ServiceChecks,
    ...(outlivesNode && { OutlivesNode: true }),
    // Logs from below that format version may have the field, which was ignored then.
    ...(input.StrictTTL === true && tx.tables.formatVersion >= STRICT_TTL_FORMAT && { StrictTTL: true }),
    CreateIndex: tx.index,
    ModifyIndex: tx.index,
  };
  tx.write({ table: "sessions", key: fold(session.ID), before: null, after: session });
  updateSessionChecks(tx, session, session);
  return null;
}

/** Invalidates the queued sessions in order, including any that are queued as a result. */
export function endSessions(tx: Transaction): void {
  // Setting a list's length is slow, and this runs for every operation.
  if (tx.doomed.length === 0) return;
  for (let i = 0; i < tx.doomed.length; i++) {
    const session = tx.tables.sessions.get(tx.doomed[i]!);
    if (session !== undefined) end(tx, session);
  }
  tx.doomed.length = 0;
}

function end(tx: Transaction, session: Session): void {
  tx.write({ table: "sessions", key: fold(session.ID), before: session, after: null });
  // Go in reverse order: removing from the end of a long index list does not shift its other entries.
  for (const key of tx.tables.kv.heldBy(session.ID).toReversed()) {
    if (session.Behavior === "delete") kvDelete(tx, key);
    else kvRelease(tx, key);
  }
  for (const query of tx.tables.queries.boundTo(session.ID).slice()) queryRemove(tx, query);
  updateSessionChecks(tx, session, null);
}

/**
 * Updates the node's checks of type "session" that name this session. They pass while the node has a session with that
 * name, and are critical otherwise.
 */
function updateSessionChecks(tx: Transaction, session: Session, made: Session | null): void {
  for (const check of tx.tables.checks.ofSessions(session.Node).slice()) {
    if (check.Definition["SessionName"] !== session.Name) continue;
    // Search only when a check matches: a failing node may end thousands of sessions in one apply.
    const holder = made ?? tx.tables.sessions.named(session.Node, session.Name) ?? null;
    const after: HealthCheck = {
      ...check,
      Status: holder === null ? "critical" : "passing",
      Output: holder === null ? `Session '${session.ID}' is invalid` : `Session '${holder.ID}' in force`,
      ModifyIndex: tx.index,
    };
    if (after.Status !== check.Status || after.Output !== check.Output) writeCheck(tx, check, after);
  }
}

// Writes keys. Every write is a compare-and-set, and can be undone by another one.
import { decodeBase64, parseJson, stringifyJson } from "../../src/client/json.ts";
import { ClientError } from "../../src/client/transport.ts";
import { fullCodeOf } from "../../src/types/error.ts";
import {
  batchesOf,
  conflictText,
  isOvertaken,
  type KeyEdit,
  type KeyOperation,
  operationsOf,
  reverseOf,
  TRANSACTION_CHARS_MAX,
  ttlRefusal,
} from "../model/key-writes.ts";
import type { KeyEntry } from "../model/keys.ts";
import { count } from "../model/words.ts";
import { api, inTime, isRefusal, messageOf, serverMs, statusOf } from "./agent.ts";
import { Conflict } from "./config.ts";
import { recount } from "./key-counts.ts";
import { pathOf, readEntries } from "./keys.ts";
import { notify, progress } from "./notices.ts";

/** Applies edits and offers to undo them. @throws Error that says how far it got. */
export async function writeKeys(done: string, edits: readonly KeyEdit[], isUndo = false): Promise<void> {
  const reverse: KeyEdit[] = [];
  let expired = 0;
  const offerUndo = (text: string): void =>
    notify(
      text,
      isUndo ? undefined : () => writeKeys(`Undone: ${text}`, reverse.toReversed(), true),
      expired > 0 ? `Left out ${count(expired, "key")} that had expired.` : "",
    );
  try {
    for (const batch of batchesOf(edits)) {
      if (reverse.length > 0) progress.value = `${reverse.length} of ${edits.length} writes done…`;
      const steps = stepsOf(batch);
      expired += batch.length - steps.length;
      if (steps.length === 0) continue;
      const written = await commit(steps);
      for (const { edit } of steps) reverse.push(reverseOf(edit, written.get(edit.key)));
    }
    offerUndo(done);
  } catch (error) {
    const refusal = ttlRefusal(messageOf(error), error instanceof ClientError ? fullCodeOf(error) : undefined);
    const isOurs = error instanceof Conflict || error instanceof NotWritten;
    const isCertain = refusal !== null || isOurs || statusOf(error) === 429 || isRefusal(error);
    const part = `${reverse.length} of ${edits.length} writes were made.`;
    if (reverse.length > 0) offerUndo(part);
    let outcome =
      reverse.length > 0
        ? `${part} ${isUndo ? "Check the remaining keys" : "Undo them, then try again"}.`
        : "Nothing was written.";
    if (!isCertain) outcome = "The write may have been made. Check before you try again.";
    const Failure = error instanceof Conflict ? Conflict : Error;
    throw new Failure(`${refusal ?? messageOf(error)} ${outcome}`, { cause: error });
  } finally {
    progress.value = "";
    // The journal will not tell of these.
    if (edits.some(({ before, after }) => before?.ExpiresAt ?? after?.ExpiresAt ?? after?.ttlMs)) recount();
  }
}

/** An error after which the transaction has certainly written nothing. */
class NotWritten extends Error {}

function refusalOf(edit: KeyEdit, reason: string): Error {
  const nowMs = serverMs();
  const text = conflictText(edit, reason, nowMs);
  return isOvertaken(edit, reason, nowMs) ? new Conflict(text) : new NotWritten(text);
}

interface Step {
  edit: KeyEdit;
  operations: KeyOperation[];
}

function stepsOf(batch: readonly KeyEdit[]): Step[] {
  try {
    const nowMs = serverMs();
    const steps = batch.map((edit) => ({ edit, operations: operationsOf(edit, nowMs) }));
    return steps.filter(({ operations }) => operations.length > 0);
  } catch (error) {
    throw new NotWritten(messageOf(error));
  }
}

/** Returns the new index and deadline of each written key. */
async function commit(steps: readonly Step[]): Promise<Map<string, KeyEntry>> {
  const operations = steps.flatMap((step) => step.operations);
  const first = operations[0]!;
  // Consul would ignore a TTL in a PUT. Proconsul has room for any value in a transaction.
  if (first.Verb === "cas" && (first.Value?.length ?? 0) > TRANSACTION_CHARS_MAX)
    return commitLarge(steps[0]!.edit, first);
  const reply = await api.ask({
    method: "PUT",
    path: "txn",
    options: inTime(),
    body: stringifyJson(operations.map((KV) => ({ KV }))),
    outcomes: [409],
  });
  const { Results, Errors } = parseJson(reply.text) as {
    Results?: { KV: KeyEntry }[];
    Errors?: { OpIndex: number; What: string }[];
  };
  if (Errors?.[0]) {
    const { OpIndex, What } = Errors[0];
    const { edit } = steps.find((step) => step.operations.includes(operations[OpIndex]!))!;
    throw refusalOf(edit, What);
  }
  return new Map(Results?.map(({ KV }) => [KV.Key, KV]));
}

/** A value near the size limit does not fit in Consul's transactions as base64. */
async function commitLarge(edit: KeyEdit, { Key, Index, Flags, Value }: KeyOperation): Promise<Map<string, KeyEntry>> {
  const reply = await api.ask({
    method: "PUT",
    path: pathOf(Key),
    query: { cas: Index, flags: Flags },
    options: inTime(),
    body: decodeBase64(Value!),
  });
  if (!parseJson(reply.text)) throw refusalOf(edit, "stale");
  const ours = (await readEntries(Key)).filter((entry) => entry.Value === Value);
  return new Map(ours.map((entry) => [entry.Key, entry]));
}

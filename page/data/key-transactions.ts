// Sends one batch of edits of keys as a transaction.
import { parseJson, stringifyJson } from "../../src/client/json.ts";
import {
  conflictText,
  isOvertaken,
  type KeyEdit,
  type KeyOperation,
  operationsOf,
  TRANSACTION_CHARS_MAX,
} from "../model/key-writes.ts";
import type { KeyEntry } from "../model/keys.ts";
import { api, inTime, messageOf, serverMs } from "./agent.ts";
import { pathOf, readEntries } from "./keys.ts";

/** One edit cannot be made, so its batch has certainly written nothing. */
export class RefusedEdit extends Error {
  readonly edit: KeyEdit;
  /** Someone else has changed the key. */
  readonly isConflict: boolean;

  constructor(message: string, edit: KeyEdit, isConflict = false) {
    super(message);
    this.edit = edit;
    this.isConflict = isConflict;
  }
}

function refusalOf(edit: KeyEdit, reason: string): RefusedEdit {
  const nowMs = serverMs();
  return new RefusedEdit(conflictText(edit, reason, nowMs), edit, isOvertaken(edit, reason, nowMs));
}

interface Step {
  edit: KeyEdit;
  operations: KeyOperation[];
}

/** Leaves out the keys whose time is up. @throws Refused */
export function stepsOf(batch: readonly KeyEdit[]): Step[] {
  const nowMs = serverMs();
  const steps = batch.map((edit) => {
    try {
      return { edit, operations: operationsOf(edit, nowMs) };
    } catch (error) {
      throw new RefusedEdit(messageOf(error), edit);
    }
  });
  return steps.filter(({ operations }) => operations.length > 0);
}

/** Returns the new index and deadline of each written key, and the whole entry of one that was read. @throws Refused */
export async function commit(steps: readonly Step[]): Promise<Map<string, KeyEntry>> {
  const operations = steps.flatMap((step) => step.operations);
  const [first] = operations;
  if (first === undefined) return new Map();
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
    body: Uint8Array.fromBase64(Value!),
  });
  if (!parseJson(reply.text)) throw refusalOf(edit, "stale");
  const ours = (await readEntries(Key)).filter((entry) => entry.Value === Value);
  return new Map(ours.map((entry) => [entry.Key, entry]));
}

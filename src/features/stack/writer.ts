// Carries out a plan's writes ("steps"), both in the real datacenter and in a rehearsal on an agent in memory.
import { CliError } from "../../cli/cli-error.ts";
import { ClientError, segments, type Transport } from "../../client/transport.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import type { Uint64 } from "../../types/records.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { utf8 } from "../../util/bytes.ts";
import { parseJson, stringifyJson } from "../../util/json.ts";
import { quote } from "../../util/quote.ts";
import { readEntry } from "./kinds/config-entries.ts";
import { isExpiring } from "./kinds/keys.ts";
import type { Present, RecordWrite } from "./kinds/kind.ts";
import { KIND_APIS, type State } from "./state.ts";
import { type RecordBody, idOf } from "./types.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a write removes it" }>;

/** One of a transaction's 128 operations checks the lock. */
const OPERATIONS_MAX = 127;
/** Below the default limit on a transaction, with room for the field names. */
const TRANSACTION_BYTES = 480 * 1024;
const TOO_LARGE = 413;

/** A step, and the record that it expects to find. */
export type ExpectedWrite = readonly [step: RecordWrite, present: Present | undefined];

/** The record is not as it was read. */
export class WriteConflict extends CliError {}

const sizeOf = ([{ name, body }]: ExpectedWrite): number =>
  2 * utf8(name).length + String(body?.["Value"] ?? "").length + 80;

/** Groups writes of keys into as few transactions as the default limits allow. */
export function batchesOf(writes: readonly ExpectedWrite[]): ExpectedWrite[][] {
  const batches: ExpectedWrite[][] = [];
  let bytes = Infinity;
  let operations = 0;
  for (const write of writes) {
    const count = isExpiring(write[1]) ? 2 : 1;
    if (bytes + sizeOf(write) > TRANSACTION_BYTES || operations + count > OPERATIONS_MAX) {
      batches.push([]);
      bytes = operations = 0;
    }
    batches.at(-1)!.push(write);
    bytes += sizeOf(write);
    operations += count;
  }
  return batches;
}

/** Writes to one datacenter, whose records were `state`. Its methods throw WriteConflict or ClientError. */
export class StepWriter {
  readonly #api: Transport;
  readonly #state: State;
  readonly #guards: readonly RecordBody[];
  /** Only a config entry can have several steps. */
  readonly #written = new Set<string>();

  /** @param guards operations that every transaction begins with. */
  constructor(api: Transport, state: State, guards: readonly RecordBody[] = []) {
    this.#api = api;
    this.#state = state;
    this.#guards = guards;
  }

  async write(step: RecordWrite): Promise<void> {
    const id = idOf(step);
    const present = this.#written.has(id) ? await readEntry(this.#api, step.name) : this.#state.get(id);
    const kind = KIND_APIS[step.kind];
    if ("operations" in kind) return this.#transact(kind.operations(step, present));
    if (!(await kind.write(this.#api, step, present))) throw new WriteConflict("it is not as it was read");
    if (step.kind === "config") this.#written.add(id);
  }

  /** Writes one of `batchesOf`. A server with lower limits gets it in parts. */
  async writeKeys(batch: readonly ExpectedWrite[]): Promise<void> {
    const kind = KIND_APIS.key;
    try {
      await this.#transact(batch.flatMap((write) => ("operations" in kind ? kind.operations(...write) : [])));
    } catch (error) {
      if (!(error instanceof ClientError) || error.status !== TOO_LARGE) throw error;
      if (batch.length === 1) return this.#putLarge(batch[0]!);
      await this.writeKeys(batch.slice(0, batch.length >> 1));
      await this.writeKeys(batch.slice(batch.length >> 1));
    }
  }

  /** In base64, a value may be too large for a transaction and still fit in a key. */
  async #putLarge([{ name, body }, present]: ExpectedWrite): Promise<void> {
    const flags = body?.["Flags"] as Uint64 | undefined;
    const put = { method: "PUT", path: `kv/${segments(name)}`, body: decodeBase64(String(body?.["Value"])) } as const;
    const reply = await this.#api.ask({ ...put, query: { cas: present?.stored.ModifyIndex ?? 0, flags } });
    if (reply.text.trim() !== "true") throw new WriteConflict(`the key ${quote(name)} is not as it was read`);
    // Only a write without `cas` removes a deadline.
    if (isExpiring(present)) await this.#api.ask({ ...put, query: { flags } });
  }

  async #transact(operations: readonly RecordBody[]): Promise<void> {
    const body = stringifyJson([...this.#guards, ...operations]);
    const { response, text: reply } = await this.#api.ask({ method: "PUT", path: "txn", body, outcomes: [409] });
    if (response.ok) return;
    const [first] = (parseJson(reply) as { Errors: { OpIndex: number; What: string }[] }).Errors;
    throw new WriteConflict(first!.OpIndex < this.#guards.length ? "this run has lost its lock" : first!.What);
  }
}

// Writes many keys in order, for `kv import`. It batches them in transactions, which saves a request and a disk sync
// for each key. If a transaction is too large, the batches are halved. After any other failure, the keys are sent again
// in plain puts, which work where transactions do not, and stop at the very key that is refused.
import type { CommandClient } from "../client/command-client.ts";
import { MAY_HAVE_HAPPENED } from "../client/exchange.ts";
import { ttlText } from "../client/kv/verbs.ts";
import { ClientError } from "../client/transport.ts";
import type { TxnOperation } from "../client/types.ts";
import { CliError } from "./cli-error.ts";
import type { Invocation } from "./command.ts";
import type { PayloadTransfer } from "./transfer.ts";

/** A key to write. */
export interface NewKey {
  key: string;
  flags: number | bigint;
  value: Uint8Array;
  /** In epoch milliseconds. Infinity for a permanent key. */
  expiresAt: number;
}

/** Within the default limits of a transaction in every Consul, also as base64. */
const BATCH_KEYS = 64;
const BATCH_BYTES = 256 * 1024;
/** The shortest TTL that a key can have. A key with less time left counts as expired. */
const TTL_MS_MIN = 1000;
/**
 * A key that a URL would change, or that agents may refuse. A transaction would take it literally, so it is always
 * written with a plain put.
 */
const ODD_KEY = /^$|^[/ ]| $|\/\/|(?:^|\/)\.\.?(?:\/|$)|[\p{Cc}\p{Cs}]/u;

/**
 * The size of some entries, for the progress line and for batches. Names count too, so that empty values show progress.
 */
export const bytesOf = (keys: readonly NewKey[]): number =>
  keys.reduce((sum, { key, value }) => sum + key.length + value.length, 0);

type Send = (bytes: number, request: (signal: AbortSignal) => Promise<unknown>) => Promise<unknown>;

/** One run over a list of keys. */
export class KeyWriter {
  /** How many keys were left out because their time had passed. */
  expired = 0;
  readonly #call: Invocation;
  readonly #client: CommandClient;
  readonly #keys: readonly NewKey[];
  /** The last entry for each key. */
  readonly #last: ReadonlyMap<string, NewKey>;
  /** The entries of requests whose outcome is unknown, until they are written again. */
  readonly #inDoubt = new Set<NewKey>();
  #written = 0;
  #failed: NewKey | undefined;
  #batchKeys = BATCH_KEYS;

  constructor(call: Invocation, client: CommandClient, keys: readonly NewKey[]) {
    this.#call = call;
    this.#client = client;
    this.#keys = keys;
    this.#last = new Map(keys.map((entry) => [entry.key, entry]));
  }

  /** Prints each key once it is written. @throws at the first key that fails, or once `stop` aborts */
  async run(transfer: PayloadTransfer, stop: AbortSignal): Promise<void> {
    const send: Send = (bytes, request) =>
      transfer
        .send(bytes, (signal) => request(AbortSignal.any([signal, stop])))
        .catch((error: unknown) => {
          throw stop.aborted ? new CliError(`Interrupted${MAY_HAVE_HAPPENED}`) : error;
        });
    for (let at = 0; at < this.#keys.length;) {
      if (stop.aborted) throw new CliError("Interrupted.");
      const batch = this.#batchAt(at);
      const nowMs = this.#call.io.wall();
      const live = batch.filter(({ expiresAt }) => expiresAt - nowMs >= TTL_MS_MIN);
      if (live.length === 1) await this.#put(send, live[0]!, nowMs);
      else if (live.length > 1 && !(await this.#transact(send, live, nowMs))) continue;
      for (const entry of live) {
        this.#inDoubt.delete(entry);
        this.#call.printRow(`Imported: ${entry.key}`);
      }
      this.#written += live.length;
      this.expired += batch.length - live.length;
      at += batch.length;
    }
  }

  /** What a failed run has left in the store, and which key was refused. Null if there is nothing to say. */
  get outcome(): string | null {
    const where = this.#failed ? `, at ${JSON.stringify(this.#failed.key)}` : "";
    if (this.#written + this.#inDoubt.size === 0 && (where === "" || this.#keys.length === 1)) return null;
    const stopped = `Stopped after importing ${this.#written} of ${this.#keys.length} keys${where}.`;
    const names = Array.from(this.#inDoubt, ({ key }) => JSON.stringify(key));
    if (names.length === 0) return `${stopped} The others were not written.`;
    const which = names.length === 1 ? names[0] : `${names.length} more, from ${names[0]} to ${names.at(-1)},`;
    return `${stopped} ${which} may have been written too. It is safe to import the same data again.`;
  }

  /** The entries from this position on that go in one request. */
  #batchAt(at: number): NewKey[] {
    const next = this.#keys.slice(at, at + this.#batchKeys);
    let bytes = 0;
    // A transaction whose reply was lost may still be applied later. If the list has a key twice, that could bring the
    // earlier value back, so such an entry is never part of a transaction.
    const end = next.findIndex(
      (entry) =>
        (bytes += bytesOf([entry])) > BATCH_BYTES || ODD_KEY.test(entry.key) || this.#last.get(entry.key) !== entry,
    );
    return end < 0 ? next : next.slice(0, Math.max(1, end));
  }

  async #put(send: Send, entry: NewKey, nowMs: number): Promise<void> {
    const { key, flags, value, expiresAt } = entry;
    const options = { flags, ...(expiresAt < Infinity && { ttlMs: expiresAt - nowMs }) };
    try {
      await send(bytesOf([entry]), (signal) => this.#client.kv.put(key, value, { ...options, signal }));
    } catch (error) {
      if (mayHaveHappened(error)) this.#inDoubt.add(entry);
      else if (error instanceof ClientError && error.status > 0) this.#failed = entry;
      throw error;
    }
  }

  /** Returns false unless all are known to be written. Later batches are then smaller. */
  async #transact(send: Send, batch: readonly NewKey[], nowMs: number): Promise<boolean> {
    const request = async (signal: AbortSignal): Promise<void> => {
      const operations = batch.map((entry) => operationOf(entry, nowMs));
      const { ok, results } = await this.#client.txn(operations, { signal });
      if (!ok) throw new ClientError(409, "");
      if (results.length !== batch.length) throw new Error("the reply does not confirm every key");
    };
    try {
      await send(bytesOf(batch), request);
      return true;
    } catch (error) {
      if (mayHaveHappened(error)) for (const entry of batch) this.#inDoubt.add(entry);
      // The transfer has stalled or was interrupted, and its user has waited long enough.
      if (error instanceof CliError) throw error;
      this.#batchKeys = error instanceof ClientError && error.status === 413 ? batch.length >> 1 : 1;
      return false;
    }
  }
}

function operationOf({ key, flags, value, expiresAt }: NewKey, nowMs: number): TxnOperation {
  // An export has the flags of an expiring key as text.
  const fields = { Key: key, Flags: BigInt(flags), Value: value };
  if (expiresAt === Infinity) return { KV: { Verb: "set", ...fields } };
  return { KV: { Verb: "set-expiring", ...fields, TTL: ttlText(expiresAt - nowMs) } };
}

/**
 * Whether a failed write may have been applied. An error that is neither a ClientError nor a CliError comes from a
 * reply that reports success but cannot be read, so it counts as yes.
 */
function mayHaveHappened(error: unknown): boolean {
  if (error instanceof ClientError) return error.mayHaveHappened === true;
  return !(error instanceof CliError) || error.message.endsWith(MAY_HAVE_HAPPENED);
}

// Reads and writes many keys in few transactions.
import type { Client } from "../../src/client/app-client.ts";
import { ttlText } from "../../src/client/kv/verbs.ts";
import { ClientError } from "../../src/client/transport.ts";
import type { KeyValue, TxnOperation } from "../../src/client/types.ts";

/** The most that one transaction may have. */
const OPERATIONS_MAX = 128;
/** In base64, this much fits in Consul's 512 KiB. */
const BATCH_BYTES_MAX = 256 * 1024;

/** A key to write. */
export interface ItemWrite {
  key: string;
  value: Uint8Array;
  ttlMs?: number;
}

/** Writes in order. @throws ClientError, after which only some keys may be written */
export async function writeMany(client: Client, writes: readonly ItemWrite[]): Promise<void> {
  for (const batch of batchesOf(writes)) {
    if (batch.length > 1 && (await tryTransaction(client, batch))) continue;
    // A proxy may block transactions and still let single writes through. If the refusal had another cause, the single
    // writes fail with the usual errors.
    const lastOfEach = new Map(batch.map((write) => [write.key, write]));
    await Promise.all([...lastOfEach.values()].map(({ key, value, ttlMs }) => client.kv.put(key, value, { ttlMs })));
  }
}

function batchesOf(writes: readonly ItemWrite[]): ItemWrite[][] {
  const batches: ItemWrite[][] = [];
  let bytes = Infinity;
  for (const write of writes) {
    const size = write.key.length + write.value.length;
    if (bytes + size > BATCH_BYTES_MAX || batches.at(-1)?.length === OPERATIONS_MAX) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(write);
    bytes += size;
  }
  return batches;
}

/** Returns false if it was refused, and so has written nothing. */
async function tryTransaction(client: Client, batch: readonly ItemWrite[]): Promise<boolean> {
  const operations = batch.map(({ key: Key, value: Value, ttlMs }): TxnOperation => ({
    KV: ttlMs === undefined ? { Verb: "set", Key, Value } : { Verb: "set-expiring", Key, Value, TTL: ttlText(ttlMs) },
  }));
  try {
    return (await client.txn(operations)).ok;
  } catch (error) {
    if ([400, 401, 403, 404, 405, 413, 501].includes((error as ClientError).status)) return false;
    throw error;
  }
}

/** Returns each key's entry, or null if it is missing. @throws ClientError */
export async function readMany(client: Client, keys: readonly string[]): Promise<(KeyValue | null)[]> {
  const entries: (KeyValue | null)[] = [];
  for (let start = 0; start < keys.length; start += OPERATIONS_MAX) {
    const batch = keys.slice(start, start + OPERATIONS_MAX);
    // With "get", one missing key would fail them all.
    const { ok, results, errors } = await client.txn(batch.map((Key) => ({ KV: { Verb: "get-or-empty", Key } })));
    if (!ok) throw new ClientError(409, errors.map(({ What }) => What).join("; "));
    const found = new Map(results.map(({ KV }) => [KV?.Key, KV]));
    for (const key of batch) {
      // A transaction leaves out what the token may not read. A plain read is refused, and names the missing right.
      const entry = found.get(key) ?? (await client.kv.get(key)).value;
      // For a missing key, "get-or-empty" returns an entry without a create index.
      entries.push(entry?.CreateIndex ? entry : null);
    }
  }
  return entries;
}

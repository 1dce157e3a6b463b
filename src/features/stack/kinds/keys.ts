// How `plan`, `apply` and `dump` read and write KV keys. A key that has a TTL or belongs to a lock or a session is not
// a setting, so it is read with an "objection" that says why.
import type { WireKeyValue } from "../../../client/kv/requests.ts";
import { lockFlags } from "../../../client/locks/lock.ts";
import { semaphoreFlags } from "../../../client/locks/semaphore.ts";
import { ClientError, segments, type Transport } from "../../../client/transport.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import { quote } from "../../../util/quote.ts";
import { firstUnprintable } from "../../../util/unprintable.ts";
import { RESERVED_PREFIX } from "../types.ts";
import { hidden, type KindApi, mapReads, type Present, readWhole } from "./kind.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "copied to the body, and raised as an objection" }>;

/** With more top folders than this, all keys are read at once. */
const PREFIXES_MAX = 200;

/** A key's top folder, or the key itself, as far as a URL can hold it. */
function prefixOf(key: string): string {
  const top = /^[^/]*\/?/.exec(key)![0];
  const end = firstUnprintable(top);
  return end < 0 ? top : top.slice(0, end);
}

/**
 * ACLs may hide keys below the prefix, which is harmless unless the stack names them. So rights.ts checks the token's
 * rights for each of the stack's keys that seems to be missing.
 */
async function readBelow(api: Transport, prefix: string): Promise<WireKeyValue[]> {
  try {
    return (await api.read<WireKeyValue[]>(`kv/${segments(prefix)}`, {}, { recurse: true }, [])).value;
  } catch (error) {
    if (!(error instanceof ClientError) || error.status !== 403) throw error;
    throw hidden(`key_prefix ${quote(prefix)} list`);
  }
}

const presentOf = (entry: WireKeyValue): Present => ({
  kind: "key",
  name: entry.Key,
  body: {
    Value: entry.Value ?? "",
    ...(entry.Flags ? { Flags: entry.Flags } : {}),
    ...(entry.ExpiresAt ? { ExpiresAt: entry.ExpiresAt } : {}),
  },
  stored: { ModifyIndex: entry.ModifyIndex },
  ...(entry.ExpiresAt ? { objection: "it has a TTL" } : {}),
  ...(entry.Flags === lockFlags || entry.Flags === semaphoreFlags ? { objection: "it belongs to a lock" } : {}),
  ...(entry.Session ? { objection: "a session holds it" } : {}),
});

/** True for a key that has a deadline. */
export const isExpiring = (present: Present | undefined): boolean =>
  present?.kind === "key" && present.body["ExpiresAt"] !== undefined;

/** Reads keys by their top folders, and writes them in transactions with check-and-set. */
export const keys: KindApi = {
  async read(api, names) {
    if (names === null) {
      const all = await readWhole<WireKeyValue>(api, "kv/", 'key_prefix "" read', { recurse: true });
      return all.filter(({ Key }) => !Key.startsWith(RESERVED_PREFIX)).map(presentOf);
    }
    const prefixes = new Set(Array.from(names, prefixOf));
    const lists = await mapReads(prefixes.size > PREFIXES_MAX ? [""] : [...prefixes], (each) => readBelow(api, each));
    return lists.flatMap((list) => list.filter(({ Key }) => names.has(Key)).map(presentOf));
  },
  needs: (name, _body, access) => [{ resource: "key", name, access }],
  operations({ name: Key, body }, present) {
    const Index = present?.stored.ModifyIndex ?? 0;
    // `cas` would keep the deadline.
    if (body && isExpiring(present))
      return [{ KV: { Verb: "check-index", Key, Index } }, { KV: { Verb: "set", Key, ...body } }];
    return [{ KV: { Verb: body ? "cas" : "delete-cas", Key, Index, ...body } }];
  },
};

// Decodes the answers of a followed tree. A value is decoded again only when it has changed.
import type { KeyFields } from "../../types/key-fields.ts";
import type { Decode } from "../replica/decoder.ts";
import type { Codec } from "./codec.ts";
import type { WireKeyValue } from "./wire.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key's value is no fallback for a later one" }>;

interface Row<T> {
  readonly name: string;
  entry: WireKeyValue;
  /** The last value that could be decoded. */
  good?: { value: T };
  error?: Error;
}

/** @param prefix as the agent sees it */
export function treeDecoder<T>(prefix: string, codec: Codec<T>): Decode<WireKeyValue[], ReadonlyMap<string, T>> {
  let known: Map<string, Row<T>> | undefined;

  const rowOf = (entry: WireKeyValue): Row<T> => {
    const { Key, Value } = entry;
    const old = known?.get(Key);
    if (old && old.entry.Value === Value) return old;
    const name = Key.slice(prefix.length);
    try {
      return { name, entry, good: { value: codec.decode(Uint8Array.fromBase64(Value ?? "")) } };
    } catch (cause) {
      // Web UIs make a folder by writing such a key.
      if (!Value && Key.endsWith("/")) return { name, entry };
      // The previous value stands in for an undecodable one, unless it had a TTL: nothing would then make it expire.
      const good = old?.entry.ExpiresAt && !old.error ? undefined : old?.good;
      return { name, entry, good, error: new Error(`${Key}: ${String(cause)}`, { cause }) };
    }
  };

  return (entries, _, report) => {
    const rows = new Map<string, Row<T>>();
    const values = new Map<string, T>();
    for (const entry of entries) {
      const row = rowOf(entry);
      row.entry = entry;
      rows.set(entry.Key, row);
      // One undecodable value must not block updates to the others.
      if (row.error) report(row.error, entry);
      if (row.good) values.set(row.name, row.good.value);
    }
    known = rows;
    return values;
  };
}

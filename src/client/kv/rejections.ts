// Reports each followed value that a codec rejects, once. Most programs read only a replica's value, and would not
// notice that a running copy keeps the old one while a new copy has none.
import type { Decode } from "../replica/decoder.ts";
import type { ReplicaFeedCore } from "../replica/feed.ts";
import type { WireKeyValue } from "./wire.ts";

const NAMED_MAX = 3;

/** What the replicas of one feed share, because a handler makes a new codec and a new `onError` in each request. */
interface Reported {
  /** The ModifyIndex of each key's last report. */
  readonly indexes: Map<string, number>;
  onError?: (error: unknown) => void;
}

/** Adds the reports to `decode`, which must name the entry of each failure. */
export function reportingRejections<T>(
  feed: ReplicaFeedCore<WireKeyValue[]>,
  decode: Decode<WireKeyValue[], T>,
  onError: Reported["onError"],
): Decode<WireKeyValue[], T> {
  const reported = feed.shared<Reported>(reportingRejections, () => ({ indexes: new Map() }));
  const { indexes } = reported;
  if (onError) reported.onError = onError;
  return (entries, before, report) => {
    const news: [entry: WireKeyValue, error: unknown][] = [];
    const value = decode(entries, before, (error, entry) => {
      report(error);
      if (entry && indexes.get(entry.Key) !== entry.ModifyIndex) news.push([entry, error]);
    });
    // A new codec first decodes an earlier answer, as its fallback.
    if (news.length === 0 || entries !== feed.state().latest) return value;
    const present = new Set(entries.map(({ Key }) => Key));
    for (const key of indexes.keys()) if (!present.has(key)) indexes.delete(key);
    for (const [{ Key, ModifyIndex }] of news) indexes.set(Key, ModifyIndex);
    const keys = news.map(([{ Key }]) => Key);
    tell(keys, news[0]![1], reported.onError);
    return value;
  };
}

function tell(keys: readonly string[], cause: unknown, onError: Reported["onError"]): void {
  const named = keys.slice(0, NAMED_MAX).map((key) => JSON.stringify(key));
  const more = keys.length > NAMED_MAX ? ` and ${keys.length - NAMED_MAX} more` : "";
  const message =
    `the codec rejects the value of ${named.join(", ")}${more}: ` +
    "write a valid one. Until then, running replicas may keep an old value, and new ones have none";
  // The cause may quote the value, which may be a secret.
  if (!onError) return console.warn(`proconsul: ${message}. The replica's error has the reason.`);
  // Later, because the function may read the replica, or throw.
  Promise.resolve(new Error(message, { cause })).then(onError).catch(console.error);
}

// A blocking query that expires returns its whole answer again. So a watch of large keys blocks on their names, which
// have the same index and show the same permissions, and reads the values only after a change.
import { LARGE_KEYS_CHARS } from "../retries-and-timeouts.ts";
import type { ClientError, Read, ReplicaReadOptions } from "../transport.ts";
import type { SharedWatchTarget } from "./target.ts";

type Entry = { Key: string; Value?: string | null };

/** Stands in for the `read` of one watch. */
export interface NamesFirst {
  read(options: ReplicaReadOptions): Promise<Read<unknown>>;
  /** Drops the last answer, when the watch no longer polls. */
  forget(): void;
}

/** Whether the names are only a small part of a large answer. */
function isLarge(entries: Entry[]): boolean {
  const charsOf = (field: keyof Entry): number => entries.reduce((sum, entry) => sum + (entry[field]?.length ?? 0), 0);
  return charsOf("Value") >= Math.max(LARGE_KEYS_CHARS, charsOf("Key"));
}

/** Anything but large keys is read as usual. */
export function namesFirst(target: SharedWatchTarget): NamesFirst {
  const { path, name, reload } = target;
  // A single key may be the prefix of a whole tree.
  const separator = /[?&]recurse/.test(name) ? undefined : "/";
  let isUseful = path.startsWith("kv/");
  let last: Read<Entry[]> | undefined;

  const readWhole = async (options: ReplicaReadOptions): Promise<Read<unknown>> => {
    const answer = (await target.read(options)) as Read<Entry[]>;
    last = isUseful && Array.isArray(answer.value) && isLarge(answer.value) ? answer : undefined;
    return answer;
  };
  const read: NamesFirst["read"] = async (options) => {
    const known = last;
    if (!known || known.index !== options.index) return readWhole(options);
    // The index goes in the query. As an option it would add `?quiet`, with which Proconsul holds back an unchanged
    // list.
    const { index, ...rest } = options;
    const names = await target
      .ask(path, { ...rest, reload }, { keys: true, separator, index })
      .catch((error: ClientError) => {
        // The token may lack the right to list.
        if (error.status !== 403) throw error;
      });
    const isSame =
      names?.index === index &&
      names.filteredByAcls === known.filteredByAcls &&
      JSON.stringify(names.value) === JSON.stringify(known.value.map(({ Key }) => Key));
    if (isSame) return { ...names, value: known.value };
    const answer = await readWhole({ signal: options.signal, lane: options.lane, silenceMs: options.silenceMs });
    // The names do not stand for this answer, as when other keys start with this one.
    if (answer.index === index) {
      isUseful = false;
      last = undefined;
    }
    return answer;
  };
  return { read, forget: () => (last = undefined) };
}

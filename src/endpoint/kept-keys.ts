// Reads a folder at an earlier moment for an undo. Unlike a list with `?at=`, it does not fail if the journal lacks
// some of the keys, but names them.
import { type Rights, toWrite } from "../acl/rights.ts";
import type { KeyRange } from "../state/command.ts";
import { inRange } from "../state/journal.ts";
import { PastStore } from "../state/past-store.ts";
import { OperationalError } from "../types/error.ts";
import type { KVEntry } from "../types/records.ts";
import type { QueryEndpoint } from "./endpoint.ts";
import { keep, withFields } from "./visible.ts";

/** What the journal has of a folder. */
export interface KeptKeys {
  readonly entries: readonly KVEntry[];
  /** The keys whose values were forgotten, excluded or dropped. */
  readonly skipped: readonly KeyRange[];
}

const writes = (rights: Rights, key: string): boolean => rights.allows("key", key, "write");

/** It needs what the undo needs, so `journal.old_values` has nothing to hide. */
export const keptKeys: QueryEndpoint<string, KeptKeys> = {
  kind: "query",
  name: "history.kept-keys",
  needs: (prefix) => [{ ...toWrite("key", prefix), scope: "prefix" }],
  visible: (kept, rights) =>
    withFields(kept, {
      entries: keep(kept.entries, ({ Key }) => writes(rights, Key)),
      skipped: keep(kept.skipped, ({ key }) => writes(rights, key)),
    }),
  run(state, prefix) {
    if (!(state instanceof PastStore)) throw new OperationalError("invalid-request", "this query needs a moment");
    const prefixes = [...new Set(state.unknown.filter(({ recurse }) => recurse).map(({ key }) => key))];
    const isInPrefix = (key: string): boolean => prefixes.some((each) => key.startsWith(each));
    const single = state.unknown.filter(({ recurse }) => !recurse).map(({ key }) => key);
    const keys = [...new Set([...state.forgotten, ...single])].filter((key) => !isInPrefix(key));
    const skipped = [
      ...prefixes.map((key) => ({ key, recurse: true })),
      ...keys.map((key) => ({ key, recurse: false })),
    ];
    const isSkipped = skipTest(skipped);
    const read = state.kvList(prefix);
    return { ...read, value: { entries: [...read.value].filter(({ Key }) => !isSkipped(Key)), skipped } };
  },
  key: () => null,
};

/** Builds a test for the keys in any of the ranges, of which there can be many. */
export function skipTest(skipped: readonly KeyRange[]): (key: string) => boolean {
  const keys = new Set(skipped.map(({ key }) => key));
  const prefixes = skipped.filter(({ recurse }) => recurse);
  return (key) => keys.has(key) || prefixes.some((range) => inRange(range, key));
}

// Reads a folder at an earlier moment for an undo. Unlike a list with `?at=`, it does not fail if the journal lacks
// some of the keys, but names them.
import { type Rights, toWrite } from "../../../acl/rights.ts";
import type { QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { itself } from "../../../endpoint/gateway-checks.ts";
import { type Shown, shownRows, wideQuery } from "../../../endpoint/wide-reads.ts";
import type { KeyRange } from "../../../state/command.ts";
import { valuesOf } from "../../../state/storage/ordered-map.ts";
import { OperationalError } from "../../../types/error.ts";
import type { KVEntry } from "../../../types/records.ts";
import { filtered, type Work } from "../../../util/interruptible-work.ts";
import { PastStore } from "../journal/past-store.ts";
import { inRange } from "../journal/rows.ts";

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
  gateway: { route: "/v1/history/kv/*", subject: itself },
  list: "entries",
  needs: (prefix) => [{ ...toWrite("key", prefix), scope: "prefix" }],
  ...wideQuery({
    rows: (state, prefix, max) => state.kvCountInMemory(prefix, max),
    read(state, prefix, rights) {
      if (!(state instanceof PastStore)) throw new OperationalError("invalid-request", "this query needs a moment");
      const read = state.kvPrefixSnapshot(prefix);
      return { ...read, value: kept(valuesOf(read.value, prefix), state, rights) };
    },
  }),
  key: () => null,
};

function* kept(all: Iterable<KVEntry>, { unknown, forgotten }: PastStore, rights: Rights): Work<Shown<KeptKeys>> {
  const prefixes = [...new Set(unknown.filter(({ recurse }) => recurse).map(({ key }) => key))];
  const isInPrefix = (key: string): boolean => prefixes.some((each) => key.startsWith(each));
  const single = unknown.filter(({ recurse }) => !recurse).map(({ key }) => key);
  const keys = yield* filtered(new Set([...forgotten, ...single]), (key) => !isInPrefix(key));
  const ranges = [...prefixes.map((key) => ({ key, recurse: true })), ...keys.map((key) => ({ key, recurse: false }))];
  const isSkipped = skipTest(ranges);
  const entries = yield* shownRows(
    all,
    ({ Key }) => writes(rights, Key),
    ({ Key }) => !isSkipped(Key),
  );
  const skipped = yield* shownRows(ranges, ({ key }) => writes(rights, key));
  return {
    value: { entries: entries.value, skipped: skipped.value },
    isFiltered: entries.isFiltered || skipped.isFiltered,
  };
}

/** Builds a test for the keys in any of the ranges, of which there can be many. */
export function skipTest(skipped: readonly KeyRange[]): (key: string) => boolean {
  const keys = new Set(skipped.map(({ key }) => key));
  const prefixes = skipped.filter(({ recurse }) => recurse);
  return (key) => keys.has(key) || prefixes.some((range) => inRange(range, key));
}

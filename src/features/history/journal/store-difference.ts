// Compares two stores, so that the journal can record a restore as ordinary changes.
import { sameData } from "../../../state/deep-equal.ts";
import { KEPT_TABLES } from "../../../state/noteworthy-changes.ts";
import type { StateStore } from "../../../state/store.ts";
import type { KeptChange } from "./rows.ts";

type Rows = Iterable<readonly [key: string, row: object]>;

/**
 * The changes from one store to the other, as they are at the time of this call. It yields null for each unchanged
 * record, so that the caller can pause.
 */
export function storeDifference(from: StateStore, to: StateStore): Iterable<KeptChange | null> {
  const tables = KEPT_TABLES.map((name) => tableDifference(name, from.rowsOf(name), to.rowsOf(name)));
  return (function* all() {
    for (const changes of tables) yield* changes;
  })();
}

function* tableDifference(table: string, from: Rows, to: Rows): Generator<KeptChange | null> {
  const rest = to[Symbol.iterator]();
  let next = rest.next();
  for (const [key, before] of from) {
    for (; !next.done && next.value[0] < key; next = rest.next())
      yield { table, key: next.value[0], before: null, after: next.value[1] };
    const after = !next.done && next.value[0] === key ? next.value[1] : null;
    if (after !== null) next = rest.next();
    yield sameData(before, after) ? null : { table, key, before, after };
  }
  for (; !next.done; next = rest.next()) yield { table, key: next.value[0], before: null, after: next.value[1] };
}

// A wide read is a query whose work grows with the store, such as the list of all nodes. Done at once, it would hold up
// the server's other requests. So each takes a snapshot, and then authorizes, narrows and sums up its rows in steps.
// Rights come first, so a filter expression never runs on a hidden row.
import { ALL_RIGHTS, type Rights } from "../acl/rights.ts";
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import { filtered, finish, type Work } from "../util/interruptible-work.ts";

/** An answer as one token sees it. */
export interface Shown<R> {
  readonly value: R;
  /** Something was left out because the token may not see it. */
  readonly isFiltered: boolean;
}

/** The `wide` of a query endpoint. */
export interface WideRead<A, R> {
  /** `read` ignores the rights, so all tokens that meet the needs share one answer. */
  readonly isSameForAll?: true;
  /** About how many rows the query has to visit. It may stop counting at `max`. */
  rows(state: StateStore, args: A, max: number, rights: Rights): number;
  /** The work must not touch `state`, which goes on changing. @throws OperationalError for invalid arguments. */
  read(state: StateStore, args: A, rights: Rights): StoreRead<Work<Shown<R>>>;
}

/** An endpoint's `wide`, with the `run` and `visible` that do the same work at once on a small store. */
export function wideQuery<A, R>(
  wide: WideRead<A, R>,
): {
  wide: WideRead<A, R>;
  run(state: StateStore, args: A): StoreRead<R>;
  visible(whole: R, rights: Rights, args: A, state: StateStore): R;
} {
  return {
    wide,
    run(state, args) {
      const read = wide.read(state, args, ALL_RIGHTS);
      return { ...read, value: finish(read.value).value };
    },
    visible(whole, rights, args, state) {
      const { value, isFiltered } = finish(wide.read(state, args, rights).value);
      return isFiltered ? value : whole;
    },
  };
}

/** The visible rows among those that are wanted. @param matches is asked only about visible rows. */
export function* shownRows<T>(
  rows: Iterable<T>,
  isVisible: (row: T) => boolean,
  matches: (row: T) => boolean = () => true,
): Work<Shown<T[]>> {
  let isFiltered = false;
  const value = yield* filtered(rows, (row) => {
    if (isVisible(row)) return matches(row);
    isFiltered = true;
    return false;
  });
  return { value, isFiltered };
}

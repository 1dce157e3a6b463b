// Reads a long list page by page, each when its reader asks for it, so that the list is never in memory as a whole. A
// lazy list yields its rows one at a time.
import type { LazyList } from "../../endpoint/lazy-list.ts";
import type { Shown } from "../../endpoint/wide-reads.ts";
import type { WorkOwner, TurnScheduler } from "../../host/long-work-turns.ts";
import { rowWorth } from "../../rpc/reads/answer-weight.ts";
import type { Rest } from "../../rpc/answer.ts";
import { OperationalError } from "../../types/error.ts";
import { withList } from "../../util/list-in-answer.ts";
import type { Work } from "../../util/interruptible-work.ts";

/** Splits a list into the answer with its first page, and the rest. */
export function inPages<R>(
  { empty, isFiltered, rows }: LazyList<R>,
  field: string | undefined,
  turns: TurnScheduler,
  owner: WorkOwner,
): { first: Work<Shown<R>>; rest: Rest } {
  function* page(): Work<unknown[]> {
    const found: unknown[] = [];
    for (let total = 0; total < turns.rowsAtOnce;) {
      const { done, value } = rows.next();
      if (done === true) break;
      const worth = rowWorth(value);
      if (value !== null) {
        found.push(value);
        total += worth;
      }
      yield worth;
    }
    return found;
  }
  function* first(): Work<Shown<R>> {
    return { isFiltered: yield* isFiltered, value: withList(empty, field, yield* page()) };
  }
  let isClosed = false;
  // A page may have to pass over many hidden rows. That stops when the reader has left.
  function* whileOpen(work: Work<unknown[]>): Work<unknown[]> {
    for (;;) {
      if (isClosed) throw new OperationalError("timeout", "the reader of a long list has left");
      const step = work.next();
      if (step.done === true) return step.value;
      yield step.value;
    }
  }
  return {
    first: first(),
    rest: { next: () => turns.run(whileOpen(page()), owner), close: () => void (isClosed = true) },
  };
}

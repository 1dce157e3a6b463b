// Drops a replica's keys at their deadlines, by the client's clock. The server's deletion comes later, or in an outage
// not at all. There is no timer: whoever reads the replica asks whether a key is due.
import { expiryOf } from "../kv/wire.ts";
import { DEADLINE_CHECK_MS } from "../retries-and-timeouts.ts";

/** The deadlines in one feed's answer. */
export interface AnswerDeadlines {
  /** Returns the answer without its overdue rows, or itself if it has none. The other members then tell of it. */
  live<W>(answer: W): W;
  /** Whether rows were left out. */
  hasDropped: boolean;
  /** How long until `live` must be called again: zero or less if a row is due, Infinity if none has a deadline. */
  leftMs(): number;
}

/** Returns the deadlines of a feed that has no answer yet. Without expiring keys, they never read the clock. */
export function deadlines(wall: () => number): AnswerDeadlines {
  let nextAt = Infinity;
  const it: AnswerDeadlines = {
    hasDropped: false,
    live<W>(answer: W) {
      nextAt = Infinity;
      let nowMs: number | undefined;
      const rows = Array.isArray(answer) ? answer : [];
      const left = rows.filter((row) => {
        const { expiresAt } = expiryOf(row);
        if (!expiresAt) return true;
        if (expiresAt <= (nowMs ??= wall())) return false;
        nextAt = Math.min(nextAt, expiresAt);
        return true;
      });
      it.hasDropped = left.length < rows.length;
      return it.hasDropped ? (left as W) : answer;
    },
    leftMs: () => (nextAt < Infinity ? Math.min(nextAt - wall(), DEADLINE_CHECK_MS) : nextAt),
  };
  return it;
}

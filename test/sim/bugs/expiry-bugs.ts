// Bugs in expiring keys and counters.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  expiring: true,
  edits: [{ file: `src/${file}`, find, replace }],
});

export const EXPIRY_BUGS: readonly Bug[] = [
  bug(
    "cache-outlives-deadline",
    "a cached answer shows a key until it is swept",
    "server/reads/read-cache.ts",
    " && this.read.expiry?.hasPassed !== true",
    "",
  ),
  bug(
    "overdue-key-taken",
    "a write finds an overdue key until it is swept",
    "state/commands/kv.ts",
    "entry === undefined || isOverdue(entry, tx.atMs)",
    "entry === undefined",
  ),
  bug(
    "counter-loses-count",
    "an expiring counter starts again with each increment",
    "state/commands/kv-counter.ts",
    "const count = before === null ?",
    "const count = before === null || before.ExpiresAtMs !== undefined ?",
  ),
];

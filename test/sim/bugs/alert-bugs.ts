// Bugs in alerts. Each is found by another checker.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  alerts: true,
  edits: [{ file: `src/features/alerts/${file}`, find, replace }],
});

/** Bugs of src/features/alerts. */
export const ALERT_BUGS: readonly Bug[] = [
  bug(
    "new-leader-skips-the-catalog",
    "a new leader follows only changes, so a problem that began just before its election gets no alert",
    "logic/catalog-findings.ts",
    "#isRead = false;",
    "#isRead = true;",
  ),
  bug(
    "newest-message-first",
    "a receiver gets the newest message of its queue first",
    "server/outbox.ts",
    "this.#deliver(queue)",
    "this.#deliver(queue.toReversed())",
  ),
  bug(
    "id-for-each-attempt",
    "a repeated webhook has a new id",
    "logic/formats.ts",
    "`msg_${message.ID}`",
    "`msg_${message.ID}${(message as { Attempts?: number }).Attempts || ''}`",
  ),
  bug(
    "passing-instances-not-counted",
    "a service seems to have no healthy instance when one of its nodes fails",
    "logic/catalog-findings.ts",
    "group.counts.passing + others",
    "group.counts.passing",
  ),
  bug("ended-problem-stays", "an alert never closes", "server/leading.ts", 'isFrozen ? "held" : null', '"held"'),
  bug(
    "removal-taken-for-recovery",
    "a service that is removed while it fails is said to have recovered",
    "logic/record.ts",
    'return ["gone", `${Name} was retired',
    'return ["recovered", `${Name} was retired',
  ),
  bug(
    "each-pass-restarts-the-wait",
    "a service in a crash loop gets no alert",
    "logic/machine.ts",
    "? failsMs : nowMs",
    "? nowMs : nowMs",
  ),
];

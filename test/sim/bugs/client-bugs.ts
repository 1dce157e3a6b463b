// Bugs in the client, which show only with several copies of a program.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  apps: true,
  edits: [{ file: `src/client/${file}`, find, replace }],
});

/** Bugs of src/client. */
export const CLIENT_BUGS: readonly Bug[] = [
  bug(
    "copies-share-an-id",
    "copies of a service overwrite and renew one instance",
    "registration/at-agent.ts",
    "const { Name, ID: given } = service;",
    "const { Name, ID: given = Name } = service;",
  ),
  bug(
    "failed-read-ends-lock",
    "a holder gives its lock up at the first error",
    "locks/lock.ts",
    "monitorRetries = Infinity",
    "monitorRetries = 0",
  ),
  bug(
    "holder-outlives-ttl",
    "a holder that is cut off believes in its lock long after the TTL",
    "locks/held-session.ts",
    "endsAt = sentAt + ttlMs;",
    "endsAt = sentAt + 5 * ttlMs;",
  ),
  bug(
    "update-without-cas",
    "concurrent updates overwrite each other",
    "kv/entry.ts",
    "{ flags, ...cas }",
    "{ flags, ...options }",
  ),
  bug(
    "leader-keeps-lock-at-close",
    "a leader that shuts down leaves its lock to the TTL",
    "locks/lead.ts",
    "failedInOutage = await held.release()",
    "failedInOutage = !stop.aborted && await held.release()",
  ),
];

// Bugs that make a repeated write happen twice, or hide that it happened.
import type { Bug } from "./bug.ts";

const STORE = "src/state/commands/idempotency.ts";
const CALL = "src/client/failover/call.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  failover: true,
  edits: [{ file, find, replace }],
});

const short = (...args: Parameters<typeof bug>): Bug => ({ ...bug(...args), shortLocks: true });

/** Bugs of idempotency keys and of short locks, in the store and in the client. */
export const FAILOVER_BUGS: readonly Bug[] = [
  bug(
    "key-forgotten",
    "the store evicts a key to make room, so its repeat looks new",
    STORE,
    'return { verdict: "honoured", result };',
    `const [oldest] = [...tables.idempotencyKeys.rows()].toSorted((a, b) => a.AppliedMs - b.AppliedMs);
    if (tables.idempotencyKeys.total.keys > 8) tx.write({ table: "idempotencyKeys", key: oldest.ID, before: oldest, after: null });
    return { verdict: "honoured", result };`,
  ),
  {
    name: "old-agent-drops-key",
    what: "the key goes with the plain path, where 0.8.0 ignores it",
    failover: true,
    oldAgent: true,
    edits: [
      { file: "src/client/failover/slots.ts", find: "/v1/once/${", replace: "/v1/${" },
      { file: "src/http/app.ts", find: "path.startsWith(STRICT_PREFIX)", replace: 'target.includes("once-key=")' },
      { file: "src/http/idempotent-write.ts", find: "STRICT_PREFIX.length", replace: '"/v1/".length' },
    ],
  },
  bug(
    "slot-goes-back",
    "a late attempt is applied again once its slot has had the next write",
    STORE,
    "before.Sequence >= key.sequence",
    "before.Sequence === key.sequence",
  ),
  bug(
    "silent-attempt-overlooked",
    "the client takes an attempt that is still silent for one that did nothing",
    CALL,
    " || this.#running.size > 0)",
    ")",
  ),
  bug(
    "doubt-forgotten",
    "a call says that it was not done, although an attempt got no reply",
    "src/client/exchange.ts",
    "this.#carried?.isInDoubt ??",
    "!this.#carried &&",
  ),
  short(
    "strict-ttl-without-margin",
    "the leader ends a strict session before a holder with a slow clock has given up",
    "src/state/lock-delay-rules.ts",
    "Math.ceil(ttlMs / 0.9)",
    "ttlMs",
  ),
  short(
    "strict-session-without-delay",
    "a strict session that an operator destroys frees its lock at once",
    "src/endpoint/session.ts",
    "Math.max(leastDelayNs, draft.LockDelay)",
    "Math.max(0, draft.LockDelay)",
  ),
  short(
    "slot-ignores-delay",
    "a semaphore gives away the slot of a destroyed session at once",
    "src/client/locks/semaphore.ts",
    "options.takeoverMs !== undefined",
    "false",
  ),
];

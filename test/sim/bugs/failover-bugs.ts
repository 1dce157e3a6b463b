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

/** Bugs of idempotency keys, in the store and in the client. */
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
    what: "the key goes with the plain path, where 0.7.0 ignores it",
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
];

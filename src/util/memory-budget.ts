// How an agent divides its memory. On a machine, each use gets a share of the machine's or container's limit, and the
// rest is for the runtime and the store. A Durable Object has a `MemoryBudget` instead, which also limits the tables
// and the size of a reply. The table of idempotency keys takes about 28 MiB at most. It has no share, because
// all servers must refuse the same writes (state/commands/idempotency.ts).

const MIB = 1024 * 1024;

type MemoryUse =
  | "bodies"
  | "waiting"
  | "peerBodies"
  | "raft"
  | "uncommitted"
  | "unsaved"
  | "catchUp"
  | "snapshots"
  | "caches"
  | "history"
  | "checks"
  | "garbage";

/**
 * Each use's part of the limit, and the most bytes that it gets. Nothing is set aside: these are only caps. Data in
 * transit is counted once, but has several copies.
 */
const BUDGET: Readonly<Record<MemoryUse, readonly [share: number, bytesMax: number]>> = {
  /** Bodies of HTTP requests that have no reply yet. */
  bodies: [1 / 48, 256 * MIB],
  /** Requests that wait for their turn: DNS lookups, and what a runtime has read of a body without being asked. */
  waiting: [1 / 12, 4096 * MIB],
  /** Calls from other agents that have arrived in part. One may be a whole restore. More are dropped. */
  peerBodies: [1 / 2, 1100 * MIB],
  /** Entries on their way to one follower. Further writes wait for them. */
  raft: [1 / 64, 16 * MIB],
  /** Writes that wait for their commit. More are refused, so this is a last resort: with their copies they fill all. */
  uncommitted: [1 / 5, 64 * MIB],
  /** Entries that arrive while a snapshot is written. Beyond it, large writes slow down. */
  unsaved: [1 / 24, 4096 * MIB],
  /** Old entries that the leader keeps for a follower that is catching up. */
  catchUp: [1 / 8, 256 * MIB],
  /** The unconfirmed parts of a snapshot that is being sent. */
  snapshots: [1 / 128, 4 * MIB],
  /**
   * All caches, with the newest part of the log. The cap is enough for the health of 50,000 instances, both as answers
   * and as encoded replies.
   */
  caches: [1 / 8, 512 * MIB],
  /** Rows of the history that are in no file yet. */
  history: [1 / 8, 256 * MIB],
  /** The checks of URLs that the leader is running. More wait. */
  checks: [1 / 16, 256 * MIB],
  /** What the process may grow by between two full collections. */
  garbage: [1 / 8, 64 * MIB],
};

/** A use's share in bytes. If the memory is not known, that is the most. */
export function memoryShare({ memoryBytes = Infinity }: Pick<CacheLimits, "memoryBytes">, use: MemoryUse): number {
  const [share, bytesMax] = BUDGET[use];
  return Math.min(bytesMax, Math.ceil(memoryBytes * share));
}

/** The memory that an agent may use, in bytes. */
export interface MemoryBudget {
  /** For all caches together. */
  readonly cacheBytes: number;
  /** For the tables that are loaded whole, and the agent's own services and checks. Writes beyond it are refused. */
  readonly heldBytes: number;
}

type CacheName = "answers" | "replies" | "remoteAnswers" | "rows" | "log" | "dns" | "tokens" | "rules";

/** Each cache's part of `cacheBytes`. They add up to 1. */
const SHARES: Readonly<Record<CacheName, number>> = {
  answers: 4 / 16,
  replies: 3 / 16,
  remoteAnswers: 1 / 16,
  /** Keys, tombstones, topics and tokens have a quarter each. */
  rows: 3 / 16,
  log: 1 / 16,
  dns: 2 / 16,
  tokens: 1 / 16,
  rules: 1 / 16,
};

/** A machine caches no rows, and keeps its log in memory. */
const MACHINE_SHARES: Readonly<Record<CacheName, number>> = {
  ...SHARES,
  rows: 0,
  remoteAnswers: 2 / 16,
  log: 4 / 16,
  dns: 1 / 16,
};

const LOG_BYTES_MAX = 64 * MIB;

/** What the caches may take of a machine or container, and of a heap. Garbage comes on top. */
export const cacheBytesFor = (memoryBytes: number, heapLimitBytes: number): number =>
  Math.min(memoryShare({ memoryBytes }, "caches"), heapLimitBytes / 4);

/** What a platform says about its memory. */
export interface CacheLimits {
  readonly memory?: MemoryBudget | undefined;
  readonly cacheBytes?: number | undefined;
  readonly memoryBytes?: number | undefined;
}

/** A cache's share on any platform, in bytes. */
export const cacheShare = (limits: CacheLimits, cache: CacheName): number =>
  cacheSize(limits.memory, cache) ??
  Math.ceil((limits.cacheBytes ?? memoryShare(limits, "caches")) * MACHINE_SHARES[cache]);

/**
 * How many bytes of log a machine holds after its snapshot, and again before it for slow followers. Where memory is
 * short, the log is limited by its number of entries instead.
 */
export const logBytesMax = (limits: CacheLimits): number =>
  Math.min(LOG_BYTES_MAX, limits.memory === undefined ? cacheShare(limits, "log") / 2 : Infinity);

/** How many entries of `entryBytes` fit in a cache's share of a `MemoryBudget`. Undefined on a machine. */
export function cacheSize(budget: MemoryBudget | undefined, cache: CacheName, entryBytes = 1): number | undefined {
  return budget && Math.ceil((budget.cacheBytes * SHARES[cache]) / entryBytes);
}

const STRING_BYTES = 16;
const ARRAY_BYTES = 32;
/** Items of lists are often indexed too, as tags are. */
const SLOT_BYTES = 16;
/** A decoded object is a hash table. Any other counts the same, so that a restart changes no row's size. */
const OBJECT_BYTES = 64;
const FIELD_BYTES = 24;
/** Shorter names of fields are mostly shared. */
const NAME_CHARS = 20;
const BUFFER_BYTES = 192;
const WIDE = /[\u0100-\uffff]/;

/** Estimates what plain data takes in V8's heap. `bench/worker-memory.ts` compares it with the real heap. */
export function heapBytes(value: unknown): number {
  if (typeof value === "string") return value === "" ? 0 : STRING_BYTES + value.length * (WIDE.test(value) ? 2 : 1);
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return BUFFER_BYTES + value.length;
  if (Array.isArray(value)) return value.reduce((sum: number, item) => sum + SLOT_BYTES + heapBytes(item), ARRAY_BYTES);
  if (value instanceof Map) return heapBytes([...value]);
  const fields = value as Record<string, unknown>;
  let bytes = OBJECT_BYTES;
  // `for … in` is several times slower on decoded rows, because of their prototype.
  for (const key of Object.keys(fields)) {
    const field = fields[key];
    if (field !== undefined) bytes += FIELD_BYTES + (key.length > NAME_CHARS ? key.length : 0) + heapBytes(field);
  }
  return bytes;
}

// Locks built on keys and sessions. They use the same recipe as Consul's clients, so both can contend for one key:
// https://developer.hashicorp.com/consul/tutorials/developer-configuration/application-leader-elections
import type { Uint64 } from "../types/records.ts";
import type { Client } from "./edge.ts";
import { asyncDispose, either, systemClock, within } from "./clock.ts";
import type { HeldSession, Timing } from "./held-session.ts";
import { holdSession } from "./held-session.ts";
import type { Read } from "./transport.ts";
import { ClientError } from "./transport.ts";
import type { KeyValue, TxnOperation } from "./types.ts";

/** The flags that mark a key as a lock; the same in every client. */
export const lockFlags = 0x2ddccbc058a50c18n;

/** How long a blocking read waits, and how long to pause when a lock delay keeps us from taking a free key. */
const POLL_WAIT_MS = 15_000;
const LOCK_DELAY_RETRY_MS = 5_000;
/** Shorter than the timeouts of common `fetch` implementations. */
const MONITOR_WAIT = "2m";
const MONITOR_RETRY_MS = 2_000;
const SESSION_TTL_MS = 15_000;

/** Options for acquiring and holding a lock. */
export interface LockOptions extends Partial<Timing> {
  sessionName?: string;
  sessionTtlMs?: number;
  /** The value stored in the lock key, or in a semaphore's contender key. */
  value?: string | Uint8Array;
  /** How long to try before giving up. Default: forever. */
  tryForMs?: number;
  /** How many consecutive read failures to tolerate while the lock is held, and the delay between retries. */
  monitorRetries?: number;
  monitorRetryMs?: number;
  /** Cancels the attempt. Once the lock is held, aborting stops the monitoring of the lock. */
  signal?: AbortSignal;
}

/** Options with no timeout or signal, so the result is never null. */
export type PatientLockOptions = LockOptions & { tryForMs?: undefined; signal?: undefined };

/** A lock that is held, until `lost` is aborted. */
export interface Lock extends AsyncDisposable {
  readonly session: string;
  /**
   * A fencing token: the key's ModifyIndex at acquisition, which is greater than any earlier holder's. The protected
   * resource should refuse tokens below the highest it has seen, because a paused holder may not know it lost the lock.
   */
  readonly fence: Uint64;
  /** Put this first in a `txn`. The whole transaction then fails unless the session still holds the key. */
  readonly guard: TxnOperation;
  /** Aborted when the lock is no longer ours. */
  readonly lost: AbortSignal;
  /** Releases the lock and destroys the session. */
  release(): Promise<void>;
  /** Deletes the key after release, unless another client holds or changes it. Returns true if the key is gone. */
  cleanUp(): Promise<boolean>;
}

/** The key is already in use for another purpose. */
export class LockConflict extends Error {
  override readonly name: string = "LockConflict";
}

type TimedOptions = LockOptions & Timing;

/** The steps that differ between a lock and a semaphore. */
export interface Recipe {
  /** Returns the key that the session holds. */
  key(session: string): string;
  /** Runs before the first attempt. */
  enter(session: string): Promise<void>;
  read(wait: ReadWait): Promise<Read<KeyValue[]>>;
  /** "ours": acquired. "taken": wait for a change. "refused": free, but not granted. "again": retry now. */
  attempt(entries: KeyValue[], session: string): Promise<"ours" | "taken" | "refused" | "again">;
  holds(entries: KeyValue[], session: string): boolean;
  release(session: string): Promise<void>;
  cleanUp(): Promise<boolean>;
}
interface ReadWait {
  index?: number | bigint;
  wait?: string;
  consistency?: "consistent";
  signal?: AbortSignal;
}

/** Waits indefinitely for the lock at `key`. @throws LockConflict, ClientError */
export function acquireLock(client: Client, key: string, options?: PatientLockOptions): Promise<Lock>;
/**
 * Waits for the lock at `key`. Returns null if `tryForMs` elapses or the signal aborts first.
 * @throws LockConflict, ClientError
 */
export function acquireLock(client: Client, key: string, options?: LockOptions): Promise<Lock | null>;
/** Implements both overloads. */
export function acquireLock(client: Client, key: string, options: LockOptions = {}): Promise<Lock | null> {
  const { kv } = client;
  const value = options.value ?? "";
  const checked = (entry: KeyValue): KeyValue => {
    // Compare as numbers, so that flags rounded by a JSON parser still match.
    if (Number(entry.Flags) !== Number(lockFlags)) throw new LockConflict("Existing key does not match lock use");
    return entry;
  };
  return acquire(client, options, "Consul API Lock", {
    key: () => key,
    async enter() {},
    async read(wait) {
      const read = await kv.get(key, wait);
      return { ...read, value: read.value === null ? [] : [read.value] };
    },
    async attempt([entry], session) {
      if (entry !== undefined && checked(entry).Session === session) return "ours";
      if (entry?.Session) return "taken";
      if (await kv.put(key, value, { acquire: session, flags: lockFlags })) return "ours";
      // Either another client won the race, or a lock delay is in effect.
      return (await kv.get(key, { consistency: "consistent" })).value?.Session ? "again" : "refused";
    },
    holds: ([entry], session) => entry?.Session === session,
    async release(session) {
      await kv.put(key, value, { release: session, flags: lockFlags });
    },
    async cleanUp() {
      const entry = (await kv.get(key)).value;
      if (entry === null) return true;
      return !checked(entry).Session && kv.delete(key, { cas: entry.ModifyIndex });
    },
  });
}

/** Acquires and holds a lock using `recipe`. @throws the recipe's errors */
export async function acquire(client: Client, given: LockOptions, name: string, recipe: Recipe): Promise<Lock | null> {
  const options: TimedOptions = { ...systemClock, ...given };
  const { sessionName = name, sessionTtlMs = SESSION_TTL_MS } = options;
  const session = await holdSession(client.session, { Name: sessionName }, sessionTtlMs, options);
  try {
    await recipe.enter(session.id);
    while (await contend(recipe, session, options)) {
      const read = await patientRead(recipe, options, options.signal);
      // If the lock has already been lost, contend again.
      if (recipe.holds(read.value, session.id)) return hold(recipe, session, read, options, sessionTtlMs);
    }
  } catch (error) {
    await session.end();
    if (options.signal?.aborted) return null;
    throw error;
  }
  await session.end();
  return null;
}

/** Runs a blocking read after `index`, tolerating `monitorRetries` transient failures. @throws ClientError */
async function patientRead(
  recipe: Recipe,
  { sleep, monitorRetries = 0, monitorRetryMs = MONITOR_RETRY_MS }: TimedOptions,
  signal?: AbortSignal,
  index?: Uint64,
): Promise<Read<KeyValue[]>> {
  for (let failures = 0; ; failures += 1) {
    try {
      return await recipe.read({ index, wait: MONITOR_WAIT, consistency: "consistent", signal });
    } catch (error) {
      // Network errors and server errors may be transient.
      const isTransient = error instanceof ClientError && (error.status === 0 || error.status >= 500);
      if (!isTransient || failures >= monitorRetries) throw error;
      await sleep(monitorRetryMs, signal);
      index = undefined;
    }
  }
}

/** Returns true once the lock is held, or false on timeout. Throws if the signal aborts or the session is lost. */
async function contend(recipe: Recipe, session: HeldSession, options: TimedOptions): Promise<boolean> {
  const signal = either(session.lost, options.signal);
  const end = options.now() + (options.tryForMs ?? Infinity);
  let index: Uint64 | undefined;
  for (;;) {
    signal.throwIfAborted();
    const leftMs = Math.max(1, Math.ceil(end - options.now()));
    const read = await recipe.read({ index, wait: `${Math.min(POLL_WAIT_MS, leftMs)}ms`, signal });
    const result = await recipe.attempt(read.value, session.id);
    if (result === "ours") return true;
    index = result === "taken" ? read.index : undefined;
    if (result === "refused") await options.sleep(Math.min(LOCK_DELAY_RETRY_MS, leftMs), signal);
    if (options.now() >= end) return false;
  }
}

function hold(
  recipe: Recipe,
  session: HeldSession,
  taken: Read<KeyValue[]>,
  options: TimedOptions,
  ttlMs: number,
): Lock {
  const over = new AbortController();
  const lost = either(session.lost, over.signal);
  const signal = either(lost, options.signal);
  const monitor = async (): Promise<void> => {
    let read = taken;
    while (recipe.holds(read.value, session.id)) read = await patientRead(recipe, options, signal, read.index);
  };
  void monitor()
    .catch(() => {})
    .then(() => over.abort());
  const Key = recipe.key(session.id);
  let releasing: Promise<void> | null = null;
  const release = (): Promise<void> => {
    over.abort();
    // Wait no longer than the session's TTL.
    return (releasing ??= within(options, ttlMs, null, () => recipe.release(session.id)).finally(session.end));
  };
  return {
    session: session.id,
    // For a semaphore, the key that lists the holders is the one written last.
    fence: taken.value.reduce((most: Uint64, { ModifyIndex }) => (ModifyIndex > most ? ModifyIndex : most), 0),
    guard: { KV: { Verb: "check-session", Key, Session: session.id } },
    lost,
    release,
    cleanUp: () => recipe.cleanUp(),
    // Ignore errors on disposal. If the release fails, the session's TTL frees the lock.
    [asyncDispose]: () => release().catch(() => {}),
  };
}

// Locks built on keys and sessions. They use the same recipe as Consul's clients, so both can contend for one key:
// https://developer.hashicorp.com/consul/tutorials/developer-configuration/application-leader-elections
import type { KvArea } from "./kv.ts";
import type { SessionArea } from "./session.ts";
import type { Uint64 } from "../types/records.ts";
import { asyncDispose, either, systemClock, within } from "./clock.ts";
import type { Timing } from "./held-session.ts";
import { holdSession } from "./held-session.ts";
import { LOCK_DELAY_RETRY_MS, LOCK_WAIT_MS } from "./retries-and-timeouts.ts";
import type { Read } from "./transport.ts";
import type { ClientError } from "./transport.ts";
import type { KeyValue, TxnOperation } from "./types.ts";

interface LockClient {
  readonly kv: KvArea;
  readonly session: SessionArea;
}

/** The flags that mark a key as a lock; the same in every client. */
export const lockFlags = 0x2ddccbc058a50c18n;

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

/** The steps that differ between a lock and a semaphore. `E` is what a read returns. */
export interface Recipe<E> {
  /** Runs before the first attempt. Returns the key that the session will hold. */
  key(session: string): string | Promise<string>;
  read(wait: ReadWait): Promise<Read<E>>;
  /** "ours": acquired. "taken": wait for a change. "refused": free, but not granted. "again": retry now. */
  attempt(entries: E, session: string): Promise<"ours" | "taken" | "refused" | "again">;
  /** Returns the fencing token if the session is a holder, and otherwise false. */
  fence(entries: E, session: string): Uint64 | false;
  release(session: string): Promise<void>;
  readonly cleanUp: () => Promise<boolean>;
}
interface ReadWait {
  index?: number | bigint;
  wait?: string;
  consistency?: "consistent";
  signal?: AbortSignal;
}

/** Waits indefinitely for the lock at `key`. @throws LockConflict, ClientError */
export function acquireLock(client: LockClient, key: string, options?: PatientLockOptions): Promise<Lock>;
/**
 * Waits for the lock at `key`. Returns null if `tryForMs` elapses or the signal aborts first.
 * @throws LockConflict, ClientError
 */
export function acquireLock(client: LockClient, key: string, options?: LockOptions): Promise<Lock | null>;
/** Implements both overloads. */
export function acquireLock(client: LockClient, key: string, options: LockOptions = {}): Promise<Lock | null> {
  const { kv } = client;
  const { value = "" } = options;
  /** Returns the session that holds the key. */
  const holder = (entry: KeyValue | null): string | undefined => {
    // Compare as numbers, so that flags rounded by a JSON parser still match.
    if (entry && Number(entry.Flags) !== Number(lockFlags))
      throw new LockConflict("Existing key does not match lock use");
    return entry?.Session;
  };
  return acquire<KeyValue | null>(client, options, "Consul API Lock", {
    key: () => key,
    read: (wait) => kv.get(key, wait),
    async attempt(entry, session) {
      if (holder(entry)) return entry?.Session === session ? "ours" : "taken";
      if (await kv.put(key, value, { acquire: session, flags: lockFlags })) return "ours";
      // Either another client won the race, or a lock delay is in effect.
      return (await kv.get(key, { consistency: "consistent" })).value?.Session ? "again" : "refused";
    },
    fence: (entry, session) => entry?.Session === session && entry.ModifyIndex,
    async release(session) {
      await kv.put(key, value, { release: session, flags: lockFlags });
    },
    async cleanUp() {
      const entry = (await kv.get(key)).value;
      return !entry || (!holder(entry) && kv.delete(key, { cas: entry.ModifyIndex }));
    },
  });
}

/** Acquires and holds a lock using `recipe`. @throws the recipe's errors */
export async function acquire<E>(
  client: LockClient,
  given: LockOptions,
  name: string,
  recipe: Recipe<E>,
): Promise<Lock | null> {
  const options = { ...systemClock, ...given };
  const {
    sessionName = name,
    sessionTtlMs = 15_000,
    monitorRetries = 0,
    monitorRetryMs = 2_000,
    tryForMs = Infinity,
    now,
    sleep,
  } = options;
  const session = await holdSession(client.session, { Name: sessionName }, sessionTtlMs, options);
  const { id, end } = session;
  const over = new AbortController();
  const lost = either(session.lost, over.signal);
  const signal = either(lost, options.signal);

  /** Runs a blocking read after `index`, tolerating `monitorRetries` transient failures. @throws ClientError */
  const patientRead = async (index?: Uint64): Promise<Read<E>> => {
    for (let failures = 0; ; failures++) {
      try {
        // The wait is shorter than the timeouts of common `fetch` implementations.
        return await recipe.read({ index, wait: "2m", consistency: "consistent", signal });
      } catch (error) {
        // Network errors and server errors may be transient.
        const { status } = error as ClientError;
        if (!(status === 0 || status >= 500) || failures >= monitorRetries) throw error;
        await sleep(monitorRetryMs, signal);
        index = undefined;
      }
    }
  };

  /** Returns true once the lock is held, or false on timeout. Throws if the signal aborts or the session is lost. */
  const contend = async (): Promise<boolean> => {
    const endsAt = now() + tryForMs;
    let index: Uint64 | undefined;
    for (;;) {
      signal.throwIfAborted();
      const leftMs = Math.max(1, Math.ceil(endsAt - now()));
      const read = await recipe.read({ index, wait: `${Math.min(LOCK_WAIT_MS, leftMs)}ms`, signal });
      const result = await recipe.attempt(read.value, id);
      if (result === "ours") return true;
      index = result === "taken" ? read.index : undefined;
      if (result === "refused") await sleep(Math.min(LOCK_DELAY_RETRY_MS, leftMs), signal);
      if (now() >= endsAt) return false;
    }
  };

  /** Returns when the lock is no longer ours. */
  const monitor = async (read: Read<E>): Promise<void> => {
    while (recipe.fence(read.value, id)) read = await patientRead(read.index);
  };

  let releasing: Promise<void> | undefined;
  const release = (): Promise<void> => {
    over.abort();
    // Wait no longer than the session's TTL.
    return (releasing ??= within(sleep, sessionTtlMs, null, () => recipe.release(id)).finally(end));
  };

  try {
    const Key = await recipe.key(id);
    while (await contend()) {
      const read = await patientRead();
      const fence = recipe.fence(read.value, id);
      // If the lock has already been lost, contend again.
      if (!fence) continue;
      void monitor(read)
        .catch(() => {})
        .then(() => over.abort());
      return {
        session: id,
        fence,
        guard: { KV: { Verb: "check-session", Key, Session: id } },
        lost,
        release,
        cleanUp: recipe.cleanUp,
        // Ignore errors on disposal. If the release fails, the session's TTL frees the lock.
        [asyncDispose]: () => release().catch(() => {}),
      };
    }
  } catch (error) {
    await end();
    if (options.signal?.aborted) return null;
    throw error;
  }
  await end();
  return null;
}

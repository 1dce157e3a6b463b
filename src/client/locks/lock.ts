// Locks built on keys and sessions. They use the same recipe as Consul's clients, so both can contend for one key:
// https://developer.hashicorp.com/consul/tutorials/developer-configuration/application-leader-elections
import type { KvRequests } from "../kv/requests.ts";
import type { SessionArea } from "../api/session.ts";
import type { Uint64 } from "../../types/records.ts";
import { inLane, queueAwareSleep, timeoutIn } from "../budget/budget.ts";
import { asyncDispose, either, systemClock, within } from "../clock.ts";
import { checkedSignal } from "./checked-signal.ts";
import type { HeldSession, Timing } from "./held-session.ts";
import { holdSession } from "./held-session.ts";
import type { Waits } from "./lock-waits.ts";
import { waitsOf } from "./lock-waits.ts";
import { requestExtension } from "./request-extension.ts";
import { sessionFor } from "./session-for-lock.ts";
import { abortedBecause, isOutage, report } from "../outage.ts";
import {
  ANSWER_MS,
  CLOSE_MS,
  LAST_TRY_MS,
  LET_GO_MS,
  LOCK_DELAY_MAX_MS,
  LOCK_DELAY_RETRY_MS,
  LOCK_WAIT_MS,
  MONITOR_WAIT_MS,
  NODE_KNOWN_MS,
  RELEASE_MS,
  RENEW_RETRY_MS,
  TAKEOVER_STEP_MS,
  WAIT_GRACE_MS,
} from "../retries-and-timeouts.ts";
import type { ClientError, Read } from "../transport.ts";
import type { KeyValue, TxnOperation } from "../types.ts";
import { type Optional, withDefaults } from "../with-defaults.ts";

/** What a lock needs of a client. */
export interface LockClient {
  readonly kv: KvRequests;
  readonly session: SessionArea;
}

/** The flags that mark a key as a lock; the same in every client. */
export const lockFlags = 0x2ddccbc058a50c18n;

/** Options for acquiring and holding a lock. */
export interface LockOptions extends Optional<Timing> {
  /**
   * The session's name, which shows operators who holds the lock. A client's `lock` and `lead` default to the program's
   * name.
   */
  sessionName?: string;
  /** The session's TTL. During an outage, the lock is held until this long after the last renewal. Default: 15 s. */
  sessionTtlMs?: number;
  /**
   * Replaces a dead holder within this time, from 2,000 to 60,000. The lock then survives an outage of only about half
   * as long. It takes the place of `sessionTtlMs`. Consul cannot do that, and the call throws.
   */
  takeoverMs?: number;
  /** Node checks whose failure releases the lock. Default: `serfHealth`, or none with `addresses` or `takeoverMs`. */
  nodeChecks?: string[];
  /** The value stored in the lock key, or in a semaphore's contender key. */
  value?: string | Uint8Array;
  /** How long to try. Even 0 makes one attempt. Default: forever. If the last attempt failed, its error is thrown. */
  tryForMs?: number;
  /** How many consecutive read failures to tolerate while the lock is held. Default: any number within the TTL. */
  monitorRetries?: number;
  /** The pause after such a failure. Default: 2 s. */
  monitorRetryMs?: number;
  /** Cancels the attempt. Once the lock is held, aborting fires `lost`, but the lock is kept until `release`. */
  signal?: AbortSignal;
  /** Called for each error after which acquiring or releasing is retried. Throw to stop. Default: a console warning. */
  onError?(error: unknown): void;
  /** Keeps a Worker's request alive until the lock is released, if its visitor disconnects. Default: the client's. */
  waitUntil?(promise: Promise<unknown>): void;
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
  /** Aborted when the lock is no longer ours, with a `reason`. Its session is then destroyed. */
  readonly lost: AbortSignal;
  /**
   * Releases the lock and destroys the session.
   * @throws ClientError after 3 s of outage, or TimeoutError if the agent is silent. You may call it again.
   */
  release(): Promise<void>;
  /** Deletes the key after release, unless another client holds or changes it. Returns true if the key is gone. */
  cleanUp(): Promise<boolean>;
}

/** The key is already in use for another purpose. */
export class LockConflict extends Error {
  override readonly name: string = "LockConflict";
}

/** Sends a request within the time that is left. `waitMs` is how long it may block. */
type Timed = <T>(request: (signal: AbortSignal) => Promise<T>, waitMs?: number) => Promise<T>;

/** The steps that differ between a lock and a semaphore. `E` is what a read returns. */
export interface Recipe<E> {
  /** Runs before a session's first attempt. Returns the key that the session will hold. */
  key(session: string, signal: AbortSignal): string | Promise<string>;
  read(wait: ReadWait): Promise<Read<E>>;
  /** "ours": acquired. "taken": wait for a change. "refused": free, but not granted. "again": retry now. */
  attempt(entries: E, session: string, timed: Timed): Promise<"ours" | "taken" | "refused" | "again">;
  /** Returns the fencing token if the session is a holder, and otherwise false. */
  fence(entries: E, session: string): Uint64 | false;
  release(session: string, signal: AbortSignal): Promise<void>;
  /** Undoes `key` for a session that gives up. */
  leave?(session: string, signal: AbortSignal): Promise<unknown>;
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
 * Waits for the lock at `key`. Returns null if `tryForMs` elapses, the signal aborts or the client closes.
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
    read: (wait) => kv.get(key, inLane("background", wait)),
    async attempt(entry, session, timed) {
      if (holder(entry)) return entry?.Session === session ? "ours" : "taken";
      if (
        await timed((signal) =>
          kv.put(key, value, inLane("background", { acquire: session, flags: lockFlags, signal })),
        )
      )
        return "ours";
      // Either another client won the race, or a lock delay is in effect.
      const read = await timed((signal) => kv.get(key, inLane("background", { consistency: "consistent", signal })));
      return read.value?.Session ? "again" : "refused";
    },
    fence: (entry, session) => entry?.Session === session && entry.ModifyIndex,
    async release(session, signal) {
      await kv.put(key, value, inLane("renewals", { release: session, flags: lockFlags, signal }));
    },
    async cleanUp() {
      const entry = (await kv.get(key)).value;
      return !entry || (!holder(entry) && kv.delete(key, { cas: entry.ModifyIndex }));
    },
  });
}

/**
 * Acquires and holds a lock using `recipe`. It waits through outages, until the client is closed.
 * @throws the recipe's other errors, or an AbortError in place of a null that the options rule out
 */
export async function acquire<E>(
  client: LockClient,
  given: LockOptions,
  name: string,
  recipe: Recipe<E>,
): Promise<Lock | null> {
  const waits = waitsOf(client.session);
  const { sessionName = name, tryForMs = Infinity } = given;
  const options = { ...withDefaults(systemClock, given), sessionName, tryForMs };
  const closed = new AbortController();
  const waiting = waitFor(client, options, recipe, either(closed.signal, given.signal));
  const close = async (): Promise<unknown> => {
    closed.abort();
    return within(options.sleep, CLOSE_MS, null, () => waiting);
  };
  waits.open.add(close);
  const lock = await waiting.finally(() => waits.open.delete(close));
  if (lock || given.signal || given.tryForMs !== undefined) return lock;
  throw abortedBecause("the client was closed before it got the lock");
}

/** Returns null if the time is over or `stop` aborts. */
async function waitFor<E>(
  client: LockClient,
  options: LockOptions & Timing & { tryForMs: number },
  recipe: Recipe<E>,
  stop: AbortSignal,
): Promise<Lock | null> {
  const { tryForMs, now, sleep } = options;
  const waits = waitsOf(client.session);
  const timer = queueAwareSleep(sleep, waits.budget);
  const isLasting = lastingErrors(waits, now);
  const { request, sessionTtlMs } = sessionFor(options, waits.failsOver);
  const refusedMs = request.StrictTTL ? TAKEOVER_STEP_MS : LOCK_DELAY_RETRY_MS;
  const endsAt = now() + tryForMs;
  const left = (mostMs: number): number => Math.min(mostMs, Math.max(1, Math.ceil(endsAt - now())));
  // A short time means "do not wait for the holder". Its one attempt must also succeed over a slow link.
  const limit = (waitMs = 0): number => Math.max(left(longest(waitMs)), longest(waitMs, LAST_TRY_MS));
  let session: HeldSession | undefined;
  let key: string | undefined;
  let index: Uint64 | undefined;
  /** Whether the session may hold the key, for example after a reply was lost. */
  let mayHold = false;
  const extension = requestExtension(options.waitUntil ?? waits.waitUntil);
  let isHeld = false;
  let failures = 0;
  let isSilent = false;

  /** Returns the lock, or nothing if another round is needed. */
  const contend = async ({ id, lost }: HeldSession): Promise<Lock | undefined> => {
    const signal = either(lost, stop);
    const waitMs = left(LOCK_WAIT_MS);
    const timed: Timed = (send, blocksMs) => within(timer, limit(blocksMs), signal, send, timeoutIn(waits.budget));
    key ??= await timed(async (inner) => recipe.key(id, inner));
    const read = await timed((inner) => recipe.read({ index, wait: `${waitMs}ms`, signal: inner }), index ? waitMs : 0);
    mayHold = true;
    extension.begin();
    const result = await recipe.attempt(read.value, id, timed);
    mayHold = result === "ours";
    if (!mayHold) extension.end();
    index = result === "taken" ? read.index : undefined;
    if (result === "refused") await sleep(left(refusedMs), signal);
    signal.throwIfAborted();
    if (mayHold)
      return hold(recipe, session as HeldSession, key, timed, { ...options, sessionTtlMs, timer }, extension.end);
  };

  const giveUp = async ({ id, abandon, end }: HeldSession): Promise<void> => {
    abandon();
    // If the session ended with the key, the lock delay would keep the others waiting.
    const undo = mayHold ? recipe.release : recipe.leave;
    if (undo) await within<unknown>(sleep, RELEASE_MS, null, (signal) => undo(id, signal)).catch(() => {});
    await end();
  };

  try {
    for (;;) {
      try {
        stop.throwIfAborted();
        if (!session || session.lost.aborted) {
          key = undefined;
          session = await holdSession(client.session, request, sessionTtlMs, options, stop, limit());
          waits.hadSession = true;
        }
        const lock = await contend(session);
        isHeld = !!lock;
        if (lock) session = undefined;
        if (lock || now() >= endsAt) return lock ?? null;
        failures = 0;
      } catch (error) {
        if (stop.aborted) return null;
        const isOver = now() >= endsAt;
        isSilent = isOver && (error as Error).name === "TimeoutError";
        if (isOver || isLasting(error, session)) throw error;
        report(options.onError, "a request for a lock", error, !failures++);
        index = undefined;
        await sleep(left(RENEW_RETRY_MS), stop);
      }
    }
  } finally {
    if (session) {
      const leaving = giveUp(session).finally(extension.end);
      // A caller with a time limit does not wait for a silent agent twice. The cleaning up then goes on by itself.
      if (mayHold || !isSilent)
        await within(sleep, tryForMs < Infinity ? LAST_TRY_MS : Infinity, null, () => leaving).catch(() => {});
    } else if (!isHeld) extension.end();
  }
}

/** Returns a test for the errors of one wait. It is true if waiting longer cannot help. */
function lastingErrors(waits: Waits, now: Timing["now"]): (error: unknown, session?: HeldSession) => boolean {
  let missingSince: number | undefined;
  return (error, session) => {
    const { status, body } = error as Partial<ClientError>;
    if (!waits.hadSession && body?.includes("Missing node")) return now() - (missingSince ??= now()) > NODE_KNOWN_MS;
    missingSince = undefined;
    // A 500 for a session that is lost is not lasting either. The servers have granted the same session before, so its
    // checks are not mistyped.
    return !isOutage(error) && !(status === 500 && session?.lost.aborted);
  };
}

/** The longest that a read can take which blocks for `waitMs`. Servers add up to a sixteenth. */
const longest = (waitMs: number, graceMs = WAIT_GRACE_MS): number => waitMs * 1.0625 + graceMs;

/**
 * Watches a key that the session has acquired. Returns nothing if it is lost already.
 * @param onOver is called when nothing more will be sent for the lock
 */
async function hold<E>(
  recipe: Recipe<E>,
  { id, abandon, end, checkTtl, lost: ended }: HeldSession,
  Key: string,
  timed: Timed,
  options: LockOptions & Timing & { sessionTtlMs: number; timer: Timing["sleep"] },
  onOver: () => void,
): Promise<Lock | undefined> {
  const { monitorRetries = Infinity, monitorRetryMs = 2_000, sessionTtlMs, now, sleep, timer } = options;
  const over = new AbortController();
  const lost = either(either(ended, over.signal), options.signal);
  // No lock delay covers such a TTL, so the holder must hear from the servers more often than it renews.
  const isLong = sessionTtlMs > LOCK_DELAY_MAX_MS;
  const waitMs = isLong ? LOCK_DELAY_MAX_MS / 3 : MONITOR_WAIT_MS;

  /** Runs a blocking read after `index`. An outage ends the lock only through its session's TTL. @throws ClientError */
  const readThroughOutages = async (stop: AbortSignal, index?: Uint64): Promise<Read<E>> => {
    const givesUpAt = isLong ? now() + LOCK_DELAY_MAX_MS / 2 : Infinity;
    for (let failures = 0; ; failures++) {
      try {
        return await within(sleep, longest(index ? waitMs : 0), stop, (signal) =>
          recipe.read({ index, wait: `${waitMs / 1000}s`, consistency: "consistent", signal }),
        );
      } catch (error) {
        // One timeout may only mean that this process was busy.
        const isTooLong = failures > 0 && now() > givesUpAt;
        if (stop.aborted || !isOutage(error) || failures >= monitorRetries || isTooLong) throw error;
        await sleep(monitorRetryMs, stop);
        index = undefined;
      }
    }
  };

  let releasing: Promise<void> | undefined;
  const giveBack = async (): Promise<void> => {
    const givesUpAt = now() + RELEASE_MS;
    for (;;)
      try {
        return await within(timer, ANSWER_MS, null, (signal) => recipe.release(id, signal));
      } catch (error) {
        if (!isOutage(error) || now() >= givesUpAt) throw error;
        options.onError?.(error);
        await sleep(RENEW_RETRY_MS / 2);
      }
  };
  const released = new AbortController();
  const release = (): Promise<void> => {
    over.abort();
    released.abort();
    return (releasing ??= giveBack()
      .then(end, async (error: unknown) => {
        releasing = undefined;
        // If the key went with the session, the lock delay would apply, and another `release` could not help.
        if (isOutage(error)) abandon();
        else await end();
        throw error;
      })
      .finally(onOver));
  };

  let read = await timed(readThroughOutages);
  const fence = recipe.fence(read.value, id);
  if (!fence) return;
  const monitor = async (): Promise<string> => {
    while (recipe.fence(read.value, id)) read = await readThroughOutages(lost, read.index);
    return "the lock was taken away";
  };
  void monitor()
    .catch(String)
    .then(async (why) => {
      over.abort(abortedBecause(why));
      // The caller has only stopped the monitoring, and may still be at work.
      if (options.signal?.aborted) return;
      await sleep(LET_GO_MS, released.signal);
      if (!released.signal.aborted) await end().then(onOver);
    });
  return {
    session: id,
    fence,
    guard: { KV: { Verb: "check-session", Key, Session: id } },
    lost: checkedSignal(lost, checkTtl),
    release,
    cleanUp: recipe.cleanUp,
    // Ignore errors on disposal. If the release fails, the session's TTL frees the lock.
    [asyncDispose]: () => release().catch(() => {}),
  };
}

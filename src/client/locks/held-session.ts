// Keeps a session alive by renewing it at half its TTL, as Consul's own clients do, or sooner with `addresses`.
import { inLane, patient, timeoutIn } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import { countingSuspends, onAbort, within } from "../clock.ts";
import { abortedBecause, isRefusal } from "../outage.ts";
import { ANSWER_MS, LAST_REPLY_MS, RENEW_RETRY_MS } from "../retries-and-timeouts.ts";
import type { SessionArea } from "../api/session.ts";
import type { ClientError } from "../transport.ts";
import type { SessionRequest } from "../types.ts";
import { waitsOf } from "./lock-waits.ts";

/** Time is injected so that tests and other schedulers can control it. */
export type Timing = Pick<Clock, "sleep" | "now">;

/** A session that is renewed in the background. */
export interface HeldSession {
  readonly id: string;
  /** Aborted when the session is gone or ended, or was not renewed for a whole TTL. */
  readonly lost: AbortSignal;
  /** Aborts `lost` if the TTL is over. After a freeze, the program may run before any timer does. */
  readonly checkTtl: () => void;
  /** Stops renewing, and leaves the session to its TTL. */
  readonly abandon: () => void;
  /** Stops renewing and destroys the session. Errors are ignored, because the TTL ends the session anyway. */
  readonly end: () => Promise<void>;
}

const NOT_RENEWED = "the session could not be renewed within its TTL";

/** Creates a session. If the caller gives up first, the request goes on, and its session is destroyed. */
async function create(
  sessions: SessionArea,
  request: SessionRequest,
  sleep: Timing["sleep"],
  stop: AbortSignal | undefined,
  limitMs: number,
): Promise<string> {
  stop?.throwIfAborted();
  const over = new AbortController();
  const end = (): void => over.abort();
  const { budget } = waitsOf(sessions);
  const timer = patient(sleep, budget);
  const creating = within(
    timer,
    2 * ANSWER_MS,
    over.signal,
    (signal) => sessions.create(request, inLane("upkeep", { signal })),
    timeoutIn(budget),
  );
  creating.then(end, end);
  // A process that shuts down must not wait long for a silent agent.
  onAbort(stop, () => void sleep(LAST_REPLY_MS, over.signal).then(end), over.signal);
  try {
    return await within(timer, limitMs, stop, () => creating, timeoutIn(budget));
  } catch (error) {
    creating.then((id) => destroy(sessions, id, sleep)).catch(() => {});
    throw error;
  }
}

async function destroy(sessions: SessionArea, id: string, sleep: Timing["sleep"]): Promise<void> {
  await within(sleep, ANSWER_MS, null, (signal) => sessions.destroy(id, inLane("renewals", { signal }))).catch(
    () => {},
  );
}

/** Creates a session with a TTL and keeps renewing it. @throws ClientError, or TimeoutError after `createMs` or 10 s */
export async function holdSession(
  sessions: SessionArea,
  request: SessionRequest,
  ttlMs: number,
  timing: Timing,
  stop?: AbortSignal,
  createMs: number = Infinity,
): Promise<HeldSession> {
  const { sleep } = timing;
  const now = countingSuspends(timing);
  // Count from the send time. The agent cannot start the TTL any earlier.
  let endsAt = now() + ttlMs;
  const id = await create(sessions, { ...request, TTL: `${ttlMs / 1000}s` }, sleep, stop, createMs);
  const over = new AbortController();
  /** Returns when the session is lost or ended, and says why. */
  const keep = async (): Promise<string> => {
    // It renews when this much of the TTL is left, however late the last reply was. Failing over from a silent leader
    // takes an election and several attempts.
    const marginMs = ttlMs * (waitsOf(sessions).failsOver ? 2 / 3 : 1 / 2);
    let dueAt = endsAt - marginMs;
    for (;;) {
      await sleep(Math.max(0, Math.min(dueAt, endsAt) - now()), over.signal);
      const sentAt = now();
      if (over.signal.aborted || sentAt >= endsAt) return NOT_RENEWED;
      try {
        // Leave time for a second attempt, but stop when the TTL expires. Another client may then hold our locks.
        const leftMs = endsAt - sentAt;
        const limitMs = Math.min(leftMs, Math.max(ANSWER_MS, leftMs / 2));
        if (
          !(await within(sleep, limitMs, over.signal, (signal) => sessions.renew(id, inLane("renewals", { signal }))))
        )
          return "the session has ended";
        endsAt = sentAt + ttlMs;
        dueAt = endsAt - marginMs;
      } catch (error) {
        // A 403 is final. Other errors may be transient.
        if (isRefusal(error) && (error as ClientError).status === 403) return String(error);
        dueAt = sentAt + Math.min(RENEW_RETRY_MS, ttlMs / 2);
      }
    }
  };
  void keep().then((why) => over.abort(abortedBecause(why)));
  return {
    id,
    lost: over.signal,
    checkTtl() {
      if (!over.signal.aborted && now() >= endsAt) over.abort(abortedBecause(NOT_RENEWED));
    },
    abandon: () => over.abort(),
    end() {
      over.abort();
      return destroy(sessions, id, sleep);
    },
  };
}

// Keeps a session alive by renewing it at half its TTL, as Consul's own clients do, or sooner with `addresses` or a
// strict TTL.
import { inLane, queueAwareSleep, timeoutIn } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import { countingSuspends, onAbort, TimeoutError, within } from "../clock.ts";
import { abortedBecause, isRefusal } from "../outage.ts";
import { ANSWER_MS, LAST_REPLY_MS, RENEW_RETRY_MS, TAKEOVER_STEP_MS } from "../retries-and-timeouts.ts";
import type { SessionArea } from "../api/session.ts";
import { ClientError } from "../transport.ts";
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
const NOT_STRICT =
  "takeoverMs needs Proconsul 0.8 on this agent and all servers: upgrade them, or leave the option out";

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
  const timer = queueAwareSleep(sleep, budget);
  const creating = within(
    timer,
    2 * ANSWER_MS,
    over.signal,
    (signal) => sessions.create(request, inLane("background", { signal })),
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

/**
 * Like `create`, for the strict TTL that `takeoverMs` asks for. Consul lacks those: it refuses a short TTL, but
 * silently makes an ordinary session with a longer one. So this renews at once, and looks for the field in the reply.
 */
async function createStrict(...args: Parameters<typeof create>): Promise<string> {
  const [sessions, , sleep, stop, limitMs] = args;
  const unsupported = (): Error => new ClientError(400, NOT_STRICT, NOT_STRICT);
  const id = await create(...args).catch((error: Partial<ClientError>) => {
    throw error.body?.includes("Invalid Session TTL") ? unsupported() : error;
  });
  try {
    const session = await within(sleep, Math.min(limitMs, ANSWER_MS), stop, (signal) =>
      sessions.renew(id, inLane("renewals", { signal })),
    );
    if (session?.StrictTTL) return id;
    throw session ? unsupported() : new TimeoutError(NOT_RENEWED);
  } catch (error) {
    void destroy(sessions, id, sleep);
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
  const { StrictTTL } = request;
  const now = countingSuspends(timing, StrictTTL ? TAKEOVER_STEP_MS : undefined);
  // Count from the send time. The agent cannot start the TTL any earlier.
  let endsAt = now() + ttlMs;
  const id = await (StrictTTL ? createStrict : create)(
    sessions,
    { ...request, TTL: `${ttlMs / 1000}s` },
    sleep,
    stop,
    createMs,
  );
  const over = new AbortController();
  /** Returns when the session is lost or ended, and says why. */
  const keep = async (): Promise<string> => {
    // It renews when this much of the TTL is left, however late the last reply was. Failing over from a silent leader
    // takes an election and several attempts.
    const { failsOver } = waitsOf(sessions);
    const marginMs = ttlMs * (StrictTTL || failsOver ? 2 / 3 : 1 / 2);
    // With `addresses`, a silent call is repeated by itself.
    const answerMs = StrictTTL && !failsOver ? marginMs / 2 : ANSWER_MS;
    let dueAt = endsAt - marginMs;
    for (;;) {
      await sleep(Math.max(0, Math.min(dueAt, endsAt) - now()), over.signal);
      const sentAt = now();
      if (over.signal.aborted || sentAt >= endsAt) return NOT_RENEWED;
      try {
        // Leave time for a second attempt, but stop when the TTL expires. Another client may then hold our locks.
        const leftMs = endsAt - sentAt;
        const limitMs = Math.min(leftMs, Math.max(answerMs, leftMs / 2));
        const session = await within(sleep, limitMs, over.signal, (signal) =>
          sessions.renew(id, inLane("renewals", { signal })),
        );
        if (!session) return "the session has ended";
        // The datacenter has moved to Consul.
        if (StrictTTL && !session.StrictTTL) return NOT_STRICT;
        endsAt = sentAt + ttlMs;
        dueAt = endsAt - marginMs;
      } catch (error) {
        // A 403 is final. Other errors may be transient.
        if (isRefusal(error) && (error as ClientError).status === 403) return String(error);
        dueAt = sentAt + Math.min(StrictTTL ? TAKEOVER_STEP_MS : RENEW_RETRY_MS, ttlMs / 2);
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

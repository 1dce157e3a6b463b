// Handles calls to an object that fail. Cloudflare resets objects at deployments and moves, and sheds load.
// https://developers.cloudflare.com/durable-objects/best-practices/error-handling/
import { codeHeader } from "../../../src/types/error.ts";
import type { ObjectStub } from "../object-state.ts";
import { quotaReply } from "../quota/quota-error.ts";

/** The properties that Cloudflare sets on the error of a call. */
export interface CallError {
  readonly retryable?: boolean;
  readonly durableObjectReset?: boolean;
  readonly overloaded?: boolean;
}

/** The longest pauses before the repeats of a read. */
const PAUSES_MS = [50, 200, 800];

/**
 * Returns a stub that repeats reads after a reset, and turns other failures into replies.
 * @param reach returns a fresh stub, since one that has failed stays unusable
 */
export const survivingResets = (reach: () => ObjectStub): ObjectStub => ({
  async fetch(request) {
    const isRead = request.method === "GET" || request.method === "HEAD";
    for (let tries = 0; ; tries++) {
      try {
        return await reach().fetch(request);
      } catch (error) {
        if (request.signal.aborted) throw error;
        const overQuota = quotaReply(error);
        // A read may succeed at the next instance, if only the rows written are used up.
        if (overQuota !== null && !(isRead && tries === 0 && (error as CallError).durableObjectReset)) return overQuota;
        const { retryable, durableObjectReset, overloaded = false } = (error ?? {}) as CallError;
        const pauseMs = isRead && !overloaded && (retryable || durableObjectReset) ? PAUSES_MS[tries] : undefined;
        if (pauseMs === undefined) return failure(error, overloaded, isRead);
        await new Promise((resolve) => setTimeout(resolve, (pauseMs * (1 + Math.random())) / 2));
      }
    }
  },
});

/** Only the log gets the reason: with ACLs on, anybody can get this reply. */
export function failure(error: unknown, isOverloaded: boolean, isRead: boolean): Response {
  console.error(`[ERROR] a call to an object failed: ${String(error)}`);
  const what = isOverloaded ? "is overloaded" : "did not answer";
  const next = isRead ? "try again" : "the request may or may not have been carried out";
  const code = isRead ? (isOverloaded ? "rate-limited" : "unreachable") : "outcome-unknown";
  return new Response(`The Durable Object ${what}: ${next}\n`, {
    // An overloaded object may have done its work, and clients take 429 for a promise that it has not.
    status: code === "rate-limited" ? 429 : 503,
    headers: { "Retry-After": "1", ...codeHeader(isOverloaded ? `${code}/overloaded` : code) },
  });
}

// Builds the session request for a lock or semaphore from its options. `takeoverMs` asks for a strict TTL, which Consul
// lacks, so that a dead holder is replaced within that time.
import { LOCK_DELAY_MAX_MS, LOCK_DELAY_MS, TAKEOVER_MIN_MS, TAKEOVER_TTL_SHARE } from "../retries-and-timeouts.ts";
import type { SessionRequest } from "../types.ts";

/** @param failsOver is true in a client with `addresses`. @throws RangeError for a bad `takeoverMs` */
export function sessionFor(
  options: { sessionName?: string; sessionTtlMs?: number; takeoverMs?: number; nodeChecks?: string[] },
  failsOver?: boolean,
): { request: SessionRequest; sessionTtlMs: number } {
  const { takeoverMs, nodeChecks } = options;
  let { sessionTtlMs = 15_000 } = options;
  // A server also ends a session whose node fails. A holder that is cut off must have given up before the next begins.
  const LockDelay = sessionTtlMs > LOCK_DELAY_MS ? `${Math.min(sessionTtlMs, LOCK_DELAY_MAX_MS)}ms` : undefined;
  const request: SessionRequest = { Name: options.sessionName, LockDelay, NodeChecks: nodeChecks };
  if (takeoverMs !== undefined) {
    if (!(takeoverMs >= TAKEOVER_MIN_MS && takeoverMs <= LOCK_DELAY_MAX_MS) || options.sessionTtlMs !== undefined)
      throw new RangeError(`takeoverMs must be from ${TAKEOVER_MIN_MS} to ${LOCK_DELAY_MAX_MS}, without sessionTtlMs`);
    sessionTtlMs = Math.floor(takeoverMs * TAKEOVER_TTL_SHARE);
    // The servers raise the delay to what is safe.
    request.LockDelay = "0s";
    request.StrictTTL = true;
  }
  // If a dead holder's node failed before its strict TTL was over, the lock delay would add to the takeover.
  if ((failsOver || request.StrictTTL) && !nodeChecks?.length)
    Object.assign(request, { NodeChecks: [], OutlivesNode: true });
  return { request, sessionTtlMs };
}

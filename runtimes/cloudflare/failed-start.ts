// Handles objects that cannot start because of a bad setting, a quota or tables from a newer version. Requests get the
// reason, and alarms are rescheduled. Cloudflare drops a failing alarm after six tries within minutes. Without a new
// alarm, nothing would wake the object for scheduled work once the problem is fixed.
import { reasonOf } from "../../src/util/error-reason.ts";
import { OperationalError } from "../../src/types/error.ts";
import type { ObjectState } from "./object-state.ts";
import { quotaReply } from "./quota/quota-error.ts";

/** Delay before an alarm retries a failed start. */
const RETRY_MS = 60_000;

/** Returns the result of `start`. On failure, logs the reason, sets another alarm and returns null. */
export async function startedByAlarm<T>(
  { storage }: Pick<ObjectState, "storage">,
  start: () => T | Promise<T>,
): Promise<T | null> {
  try {
    return await start();
  } catch (error) {
    console.log(`[ERROR] the object cannot start and will retry in a minute: ${reasonOf(error)}`);
    await storage.setAlarm(Date.now() + RETRY_MS);
    return null;
  }
}

/** Turns an error that an operator can fix into a response. Rethrows bugs. */
export function startRefusal(error: unknown): Response {
  if (!(error instanceof OperationalError)) throw error;
  return quotaReply(error) ?? new Response(`${error.message}\n`, { status: 500 });
}

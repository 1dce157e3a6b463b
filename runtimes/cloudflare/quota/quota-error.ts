// Recognises the errors with which Cloudflare enforces the daily quotas of its free plan, and says them in our words.
// Their text is "Exceeded allowed rows written in Durable Objects free tier.", or the same with "rows read", "volume of
// requests" or "duration". A paid plan can have a spending limit instead.
import { ERROR_HEADER, fullCodeOf, isOverQuota, OperationalError } from "../../../src/types/error.ts";

const EXCEEDED = /Exceeded allowed ([a-z ]+) in Durable Objects free tier/i;
const SPENT = "Exceeded the account's spending cap for Durable Objects";
const SPENT_RETRY_S = 60;
/** In a message, it says that a read was refused, whichever quota is used up. */
const READS_FAIL = "Reads fail too";
const DAY_MS = 86_400_000;
/** In the reason of an abort, it says that other requests were under way. */
export const CUT_OFF = "Requests under way were cut off";

/** The time until the quotas are renewed. */
const untilMidnightMs = (): number => DAY_MS - (Date.now() % DAY_MS);

/** Our error for one of Cloudflare's, or for a text that quotes it. Null for any other. */
export function quotaErrorOf(error: unknown, isRead: boolean = false): OperationalError | null {
  if (isOverQuota(error)) return error;
  const text = String(error);
  const isCutOff = text.includes(CUT_OFF);
  const outcome = isCutOff ? "The request may or may not have been carried out. " : "Nothing was written. ";
  const code = isCutOff ? "outcome-unknown" : "rate-limited";
  if (text.includes(SPENT))
    return new OperationalError(
      code,
      `This Cloudflare account has reached its spending limit. ${outcome}Raise the limit in Cloudflare's dashboard, or wait for the next billing period. Cloudflare said: ${SPENT}`,
      { subcode: "quota", retryAfterS: SPENT_RETRY_S, status: 503 },
    );
  const [said, quota = ""] = EXCEEDED.exec(text) ?? [];
  if (said === undefined) return null;
  const isWrites = quota === "rows written" && !isRead && !text.includes(READS_FAIL);
  const message =
    `This Cloudflare account has used up the free plan's daily quota of ${quota.replace("volume of ", "")}. ` +
    `${outcome}${isWrites ? "Writes work" : `${READS_FAIL}. The datacenter answers`} again at 00:00 UTC. ` +
    `Wait until then, or move the account to the Workers Paid plan. Cloudflare said: ${said}`;
  return new OperationalError(code, message, {
    subcode: "quota",
    retryAfterS: Math.ceil(untilMidnightMs() / 1000),
    // On some routes that read, 429 reports a state of health.
    status: isWrites && !isCutOff ? 429 : 503,
  });
}

/** Makes writes that can be left out while a quota is used up. Returns false if they were. */
export function unlessOverQuota(write: () => unknown): boolean {
  try {
    write();
    return true;
  } catch (error) {
    if (quotaErrorOf(error) === null) throw error;
    return false;
  }
}

/** The reply to a request that failed because of a quota. Null if it failed for another reason. */
export function quotaReply(error: unknown): Response | null {
  const refusal = quotaErrorOf(error);
  if (refusal === null) return null;
  const headers = { "Retry-After": String(refusal.retryAfterS), [ERROR_HEADER]: fullCodeOf(refusal) };
  return new Response(`${refusal.message}\n`, { status: refusal.status ?? 503, headers });
}

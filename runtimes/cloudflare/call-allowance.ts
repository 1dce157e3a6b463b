// Cloudflare limits the outgoing calls (subrequests) of one event, such as an alarm. This file counts them, so that
// health checks do not use them all. The free plan allows 50 and the paid plan thousands, and a Worker cannot ask for
// its plan. So no limit is assumed until Cloudflare refuses a call. That limit is then remembered for a day.
// https://developers.cloudflare.com/workers/platform/limits/#subrequests
import type { SqlStorage } from "./object-state.ts";
import { unlessOverQuota } from "./quota/quota-error.ts";
import { readMeta, writeMeta } from "./storage/schema.ts";

const FREE_CALLS = 50;
/** Checks leave this many to alerts and other calls. */
const RESERVED_CALLS = 10;
const REMEMBERED_MS = 86_400_000;
const REFUSED = /too many subrequests/i;
/** The name of the stored row that remembers the limit. */
const LIMIT = "calls-max";

interface Limit {
  calls: number;
  untilMs: number;
}

/** True for Cloudflare's refusal of a call. Nothing was sent. */
export const isOverAllowance = (error: unknown): boolean => REFUSED.test(String(error));

/** The allowance of one object. */
export class CallAllowance {
  readonly #sql: SqlStorage;
  /** Undefined until an event makes so many calls that it matters. */
  #limit: Limit | undefined;
  #event = { made: 0, allowed: Infinity };

  constructor(sql: SqlStorage) {
    this.#sql = sql;
  }

  /** Whether Cloudflare has refused a call of this event. */
  get isSpent(): boolean {
    return this.#event.allowed !== Infinity;
  }

  /** Whether even its first call was refused. Another event at once would then do no better. */
  get isNone(): boolean {
    return this.#event.allowed === 0;
  }

  /** Whether a check may start. */
  get hasRoom(): boolean {
    const { made } = this.#event;
    if (this.isSpent) return false;
    if (made < FREE_CALLS - RESERVED_CALLS) return true;
    this.#limit ??= JSON.parse((readMeta(this.#sql, LIMIT) as string | undefined) ?? '{"untilMs":0}') as Limit;
    return Date.now() >= this.#limit.untilMs || made < this.#limit.calls - RESERVED_CALLS;
  }

  /** A new event has begun. */
  renew(): void {
    this.#event = { made: 0, allowed: Infinity };
  }

  /** Makes one call. */
  async spend<T>(call: () => Promise<T>): Promise<T> {
    const event = this.#event;
    const before = event.made++;
    try {
      return await call();
    } catch (error) {
      if (isOverAllowance(error) && before < event.allowed) {
        event.allowed = before;
        this.#remember(Math.max(FREE_CALLS, before));
      }
      throw error;
    }
  }

  #remember(calls: number): void {
    if (this.#limit?.calls === calls && Date.now() < this.#limit.untilMs) return;
    this.#limit = { calls, untilMs: Date.now() + REMEMBERED_MS };
    unlessOverQuota(() => writeMeta(this.#sql, LIMIT, JSON.stringify(this.#limit)));
  }
}

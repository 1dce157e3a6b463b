// What an account has used today, and its caps. The errors have Cloudflare's texts.
// https://developers.cloudflare.com/durable-objects/platform/pricing/

/** The limits that a test may change. */
export interface Limits {
  /** Requests to objects in a day. Alarms count, and so does every twentieth message on a socket. */
  requests: number;
  /** In a day. Setting an alarm writes one row. */
  rowsWritten: number;
  rowsRead: number;
  /** Calls to the network for each event. */
  subrequests: number;
  /** V8's old space. Unlike Cloudflare's limit, it leaves out array buffers. It is fixed at the start. */
  heapMb: number;
  /** At the cap on written rows, reads fail too. The documentation says otherwise, but users have seen this. */
  readsFailWithWrites?: boolean;
  /** The account has reached its spending limit. */
  isSpent?: boolean;
  /** The names of the objects that have too many requests waiting. */
  overloaded?: readonly string[];
}

/** The free plan. */
export const FREE_PLAN: Limits = {
  requests: 100_000,
  rowsWritten: 100_000,
  rowsRead: 5_000_000,
  subrequests: 50,
  heapMb: 128,
};

/** The paid plan, which has no daily caps. */
export const PAID_PLAN: Limits = {
  requests: Number.MAX_SAFE_INTEGER,
  rowsWritten: Number.MAX_SAFE_INTEGER,
  rowsRead: Number.MAX_SAFE_INTEGER,
  subrequests: 10_000,
  heapMb: 128,
};

/** The counts since midnight. */
export interface Usage {
  requests: number;
  /** They are part of `requests`. */
  alarms: number;
  workerRequests: number;
  rowsWritten: number;
  /** They are part of `rowsWritten`. */
  alarmWrites: number;
  rowsRead: number;
  subrequests: number;
}

const NOTHING: Usage = {
  requests: 0,
  alarms: 0,
  workerRequests: 0,
  rowsWritten: 0,
  alarmWrites: 0,
  rowsRead: 0,
  subrequests: 0,
};
const QUOTAS = { requests: "volume of requests", rowsWritten: "rows written", rowsRead: "rows read" } as const;

/** One account. */
export class Account {
  limits: Limits = { ...FREE_PLAN };
  usage: Usage = { ...NOTHING };

  /** @throws if the quota is used up */
  require(quota: keyof typeof QUOTAS): void {
    if (this.limits.isSpent) throw new Error("Exceeded the account's spending cap for Durable Objects.");
    if (quota === "rowsRead" && this.limits.readsFailWithWrites) this.require("rowsWritten");
    if (this.usage[quota] >= this.limits[quota])
      throw new Error(`Exceeded allowed ${QUOTAS[quota]} in Durable Objects free tier.`);
  }

  /** Counts an event of an object. @throws if the requests are used up */
  admit(event: "request" | "alarm" | "message"): void {
    this.require("requests");
    this.usage.requests += event === "message" ? 1 / 20 : 1;
    if (event === "alarm") this.usage.alarms += 1;
  }

  midnight(): void {
    this.usage = { ...NOTHING };
  }
}

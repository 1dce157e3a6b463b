// The state machine that keeps local data in sync with another datacenter: query, compare, write the difference in
// bounded batches, repeat. A kind (`replicated-kind.ts`) supplies the query and the comparison. Failures are retried
// forever with exponential backoff and jitter, and `status` exposes the state and last error. It is modelled on
// Consul's ACL replication (https://developer.hashicorp.com/consul/api-docs/acl#check-acl-replication).
// Invariant: at most one call is in flight. Results of older calls are dropped and counted.
import { backoffMs } from "../util/backoff.ts";
import type { Random } from "../util/random.ts";
import type { ReplicatedKind, ReplicationPlan } from "./replicated-kind.ts";

/** Inputs of the machine. `call` identifies the effect that an input responds to. */
export type ReplicatorInput<R> =
  /** This server became leader: start or restart. */
  | {
      type: "start";
      /** When the replicator last caught up before a sleep. If set along with `rests`, it waits for `hurry`. */
      caughtUpAt?: number | null;
    }
  | { type: "stop" }
  /** Query now instead of waiting. If the source `hasChanged`, a query in progress is not enough. */
  | { type: "hurry"; hasChanged?: boolean }
  | { type: "timeout" }
  | { type: "answer"; call: number; answer: R }
  | { type: "written"; call: number }
  | { type: "failed"; call: number; reason: string; code?: string | undefined };

/** Effects for the host to perform, one call at a time. */
export type ReplicatorEffect<Q, B> =
  | { type: "ask"; call: number; question: Q }
  | { type: "write"; call: number; batch: B }
  /** Write a log line. */
  | { type: "tell"; level: "info" | "warn"; message: string; reason: string; failures: number };

/** The timings of one replicator. */
export interface ReplicatorTimings {
  /** The first retry delay. Shorter adds load to a struggling source; longer delays recovery from a brief failure. */
  retryMinMs: number;
  /** The maximum retry delay, which bounds how long data stays stale after an outage. */
  retryMaxMs: number;
  /** The minimum interval between blocking queries. Shorter adds load to both sides when data changes often. */
  paceMs: number;
  /** Once caught up, query again only on `hurry`. Used if either datacenter sleeps when idle. */
  rests?: boolean;
}

/** The status of a replicator. Times are monotonic milliseconds. */
export interface ReplicatorStatus {
  readonly state: "off" | "asking" | "writing" | "waiting";
  /** Failures since the last success. */
  readonly failures: number;
  readonly lastSuccessAt: number | null;
  readonly lastErrorAt: number | null;
  readonly lastError: string;
  /** Its full code, if it has one. */
  readonly lastErrorCode?: string;
  /** When it was last known to be caught up. */
  readonly caughtUpAt: number | null;
  /** Nothing is known to be missing. */
  readonly isCaughtUp: boolean;
  /** The source index replicated so far. */
  readonly index: number;
  readonly batches: number;
  /** The number of results that arrived too late. */
  readonly late: number;
  /** The time of the next attempt, while it is waiting. */
  readonly nextAt: number | null;
}

/** Log only one in this many consecutive failures. */
const TOLD_EVERY = 16;
/** Delays vary by up to 25%, so that replicators that lost the same source do not retry together. */
const JITTER = 0.25;

/** The replication machine, for queries `Q`, answers `R` and batches `B`. */
export class Replicator<Q, R, B> {
  readonly #kind: ReplicatedKind<Q, R, B>;
  readonly #timings: ReplicatorTimings;
  readonly #random: Random;
  #state: ReplicatorStatus["state"] = "off";
  #deadline: number | null = null;
  #call = 0;
  #askedAt = 0;
  /** The answer being processed. */
  #answer: R | null = null;
  #plan: ReplicationPlan<B> | null = null;
  #failures = 0;
  #lastSuccessAt: number | null = null;
  #lastErrorAt: number | null = null;
  #lastError = "";
  #lastErrorCode = "";
  #caughtUpAt: number | null = null;
  #isCaughtUp = false;
  #index = 0;
  #batches = 0;
  #late = 0;
  #mustAskAgain = false;

  constructor(kind: ReplicatedKind<Q, R, B>, timings: ReplicatorTimings, random: Random) {
    this.#kind = kind;
    this.#timings = timings;
    this.#random = random;
  }

  get deadline(): number | null {
    return this.#deadline;
  }

  get status(): ReplicatorStatus {
    return {
      state: this.#state,
      failures: this.#failures,
      lastSuccessAt: this.#lastSuccessAt,
      lastErrorAt: this.#lastErrorAt,
      lastError: this.#lastError,
      ...(this.#lastErrorCode && { lastErrorCode: this.#lastErrorCode }),
      caughtUpAt: this.#caughtUpAt,
      isCaughtUp: this.#isCaughtUp,
      index: this.#index,
      batches: this.#batches,
      late: this.#late,
      nextAt: this.#state === "waiting" ? this.#deadline : null,
    };
  }

  step(now: number, input: ReplicatorInput<R>): ReplicatorEffect<Q, B>[] {
    switch (input.type) {
      case "start":
        this.#isCaughtUp = false;
        this.#failures = 0;
        this.#kind.begin();
        this.#caughtUpAt = input.caughtUpAt ?? this.#caughtUpAt;
        if (this.#timings.rests !== true || this.#caughtUpAt === null) return this.#ask(now);
        this.#isCaughtUp = true;
        this.#wait(null);
        return [];
      case "stop":
        this.#call += 1;
        this.#state = "off";
        this.#deadline = null;
        this.#forget();
        return [];
      case "hurry":
        this.#mustAskAgain ||= input.hasChanged === true && this.#state !== "waiting";
        return this.#state === "waiting" ? this.#ask(now) : [];
      case "timeout":
        if (this.#deadline === null || now < this.#deadline) return [];
        return this.#ask(now);
      case "answer":
        if (!this.#isAwaited(input.call, "asking")) return [];
        this.#answer = input.answer;
        return this.#carryOn(now);
      case "written":
        if (!this.#isAwaited(input.call, "writing")) return [];
        this.#batches += 1;
        return this.#plan?.next === "plan" ? this.#carryOn(now) : this.#done(now);
      case "failed":
        if (input.call !== this.#call || (this.#state !== "asking" && this.#state !== "writing")) return this.#drop();
        return this.#fail(now, input.reason, input.code);
      default:
        return input satisfies never;
    }
  }

  #isAwaited(call: number, state: ReplicatorStatus["state"]): boolean {
    if (call === this.#call && this.#state === state) return true;
    this.#drop();
    return false;
  }

  #drop(): [] {
    this.#late += 1;
    return [];
  }

  #forget(): void {
    this.#answer = null;
    this.#plan = null;
  }

  #ask(now: number): ReplicatorEffect<Q, B>[] {
    this.#forget();
    this.#state = "asking";
    this.#askedAt = now;
    this.#deadline = null;
    this.#call += 1;
    return [{ type: "ask", call: this.#call, question: this.#kind.question() }];
  }

  /** Plans and writes the next batch from the current answer. */
  #carryOn(now: number): ReplicatorEffect<Q, B>[] {
    const plan = this.#kind.plan(this.#answer as R);
    if ("problem" in plan) return this.#fail(now, plan.problem, plan.code);
    this.#plan = plan;
    if (plan.batch === null) return this.#done(now);
    this.#isCaughtUp = false;
    this.#state = "writing";
    this.#deadline = null;
    this.#call += 1;
    return [{ type: "write", call: this.#call, batch: plan.batch }];
  }

  #done(now: number): ReplicatorEffect<Q, B>[] {
    const plan = this.#plan as ReplicationPlan<B>;
    const effects: ReplicatorEffect<Q, B>[] = [];
    if (this.#failures > 0)
      effects.push({
        type: "tell",
        level: "info",
        message: "replication resumed",
        reason: "",
        failures: this.#failures,
      });
    this.#failures = 0;
    this.#lastSuccessAt = now;
    this.#index = plan.index;
    if (plan.next === "ask") return [...effects, ...this.#ask(now)];
    this.#isCaughtUp = true;
    this.#caughtUpAt = now;
    if (this.#mustAskAgain) {
      this.#mustAskAgain = false;
      return [...effects, ...this.#ask(now)];
    }
    if (this.#timings.rests === true) {
      this.#wait(null);
      return effects;
    }
    const at = this.#askedAt + this.#timings.paceMs;
    if (at <= now) return [...effects, ...this.#ask(now)];
    this.#wait(at);
    return effects;
  }

  #wait(at: number | null): void {
    this.#forget();
    this.#state = "waiting";
    this.#deadline = at;
  }

  #fail(now: number, reason: string, code = ""): ReplicatorEffect<Q, B>[] {
    const { retryMinMs, retryMaxMs } = this.#timings;
    const delayMs = backoffMs(this.#failures, retryMinMs, retryMaxMs);
    this.#failures += 1;
    this.#isCaughtUp = false;
    this.#lastErrorAt = now;
    this.#lastError = reason;
    this.#lastErrorCode = code;
    // Reload the position, because a write that seemed to fail may have been committed.
    this.#call += 1;
    this.#kind.begin();
    this.#wait(now + delayMs * (1 + JITTER * (2 * this.#random.float() - 1)));
    if (this.#failures % TOLD_EVERY !== 1) return [];
    return [{ type: "tell", level: "warn", message: "replication failed", reason, failures: this.#failures }];
  }
}

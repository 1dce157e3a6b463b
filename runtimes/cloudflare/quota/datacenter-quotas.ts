// Counts what a datacenter object uses of Cloudflare's daily quotas: requests, rows and time awake. It also ends the
// instance when a used-up quota has interrupted its work, so that memory never shows what the storage lacks.
import type { OperationalError } from "../../../src/types/error.ts";
import type { QuotaReport } from "../../../src/types/usage.ts";
import type { ObjectNamespace, ObjectState } from "../object-state.ts";
import { GuardedStorage } from "./guarded-storage.ts";
import { CUT_OFF } from "./quota-error.ts";
import { meterOf, type UsageMeter } from "./usage-meter.ts";

/** Cloudflare bills twenty messages on a socket as one request. */
export const MESSAGE_REQUESTS: number = 1 / 20;

/** The quotas of one instance of a datacenter object. */
export class DatacenterQuotas {
  readonly storage: GuardedStorage;
  /** Set once the agent runs. Before that, the tables may be missing or those of a newer version. */
  isStarted = false;
  readonly #state: ObjectState;
  readonly #meter: UsageMeter;
  readonly #inFlight: () => number;
  /** The time awake is counted up to here. Null while the object is idle. */
  #awakeAtMs: number | null = null;

  /** @param inFlight returns how many events are being handled. */
  constructor(state: ObjectState, objects: ObjectNamespace, inFlight: () => number) {
    this.#state = state;
    this.#inFlight = inFlight;
    const meter = (this.#meter = meterOf(String(state.id)));
    this.storage = new GuardedStorage(state, objects, {
      count: (quota, amount) => meter.count(quota, amount),
      // The agent does not expect a read to fail, so its timers could be lost.
      readRefused: (error) => this.isStarted && this.abort(error),
    });
  }

  /** An event begins, which Cloudflare bills as this many requests. */
  entered(requests: number): void {
    this.#meter.count("Requests", requests);
    this.#countAwake();
    this.#awakeAtMs ??= Date.now();
  }

  /** An event has ended. */
  exited(): void {
    this.#countAwake();
    if (this.isStarted) this.#meter.save(this.storage.sql);
  }

  /** The object has dropped its timer. Unless it waits for a quota, its time is no longer billed. */
  paused(): void {
    this.exited();
    if (!this.storage.isWaiting) this.#awakeAtMs = null;
  }

  /** Answers the object's call to itself. */
  stayAwake(): Response {
    this.#meter.count("Requests", 1);
    return new Response(null, { status: 204 });
  }

  report(): QuotaReport {
    this.#countAwake();
    return this.#meter.report(this.storage.sql, this.storage.refusal !== null);
  }

  /**
   * Ends the instance after a failure, which discards its memory and the writes of this turn. The Worker gets the
   * reason as the error of its calls.
   */
  abort(refusal: OperationalError | null = this.storage.refusal): void {
    // The storage of an instance that has ended throws.
    this.isStarted = false;
    if (refusal === null) this.#state.abort("the agent has stopped: the log says why");
    else this.#state.abort(this.#inFlight() > 1 ? `${CUT_OFF}. ${refusal.message}` : refusal.message);
  }

  #countAwake(): void {
    if (this.#awakeAtMs === null) return;
    this.#meter.count("AwakeMs", Date.now() - this.#awakeAtMs);
    this.#awakeAtMs = Date.now();
  }
}

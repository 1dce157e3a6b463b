// Tracks the calls that an object makes, because it must stay awake until they have ended. Cloudflare gives an object
// six connections at once, and each event (a request, a message or an alarm) a limited number of calls, its allowance.
// Health checks have the lowest priority. When the allowance is used up, they go on in another alarm.
import type { HttpProbe } from "../../src/platform.ts";
import { CallAllowance, isOverAllowance } from "./call-allowance.ts";
import { CheckTurns } from "./checker/check-turns.ts";
import { httpProbe } from "./checker/probes.ts";
import type { SqlStorage } from "./object-state.ts";

/** The pause before the next alarm, if this event was allowed no call at all. */
const REFUSED_MS = 5000;

/** The outgoing calls of one instance of an object. */
export class OutgoingCalls {
  /** For alerts and watch handlers. It always uses the network, never a direct call to another object. */
  readonly http: HttpProbe;
  readonly checks: CheckTurns;
  readonly #allowance: CallAllowance;
  readonly #changed: () => void;
  #calls = 0;
  /** Calls that wait for the next event, because this one has used up its allowance. */
  #held: (() => void)[] = [];
  /** `busy` and `alarmInMs`, as they were last announced. */
  #told = "false null";
  #quiet: (() => void)[] = [];

  /** @param changed called when `busy` or `alarmInMs` has changed. */
  constructor(sql: SqlStorage, changed: () => void) {
    this.#changed = changed;
    this.#allowance = new CallAllowance(sql);
    this.checks = new CheckTurns(this.#allowance, () => this.#tell());
    const { request } = httpProbe((each) => this.fetch(each));
    const again: HttpProbe["request"] = (asked) =>
      request(asked).catch((error: unknown) => (isOverAllowance(error) ? request(asked) : Promise.reject(error)));
    this.http = { request: again };
  }

  /** Whether calls are in flight or wait. */
  get busy(): boolean {
    return this.#calls > 0 || this.checks.isBusy;
  }

  /** How soon calls need a new alarm, for its allowance. Null if none waits for that. */
  get alarmInMs(): number | null {
    if (this.#held.length === 0 && (!this.checks.isWaiting || this.#allowance.hasRoom)) return null;
    return this.#allowance.isNone ? REFUSED_MS : 0;
  }

  /** A request, a message or an alarm has begun. Each has its own allowance. */
  renew(): void {
    this.#allowance.renew();
    for (const send of this.#held.splice(0)) send();
    this.checks.advance();
  }

  /** Sends a request over the network, ahead of all checks. */
  fetch(request: Request): Promise<Response> {
    return this.underWay(
      () =>
        new Promise((resolve) => {
          const send = (): void => resolve(this.checks.ahead(() => this.#allowance.spend(() => fetch(request))));
          if (!this.#allowance.isSpent) return send();
          this.#held.push(send);
          this.#tell();
        }),
    );
  }

  /** Counts `call` as in flight until it ends. */
  async underWay<T>(call: () => Promise<T>): Promise<T> {
    this.#calls += 1;
    this.#tell();
    try {
      return await call();
    } finally {
      this.#calls -= 1;
      this.#tell();
    }
  }

  /** Waits until the alarm may end: no call is left, they need another alarm, or `limitMs` is over. */
  async untilQuiet(limitMs: number): Promise<void> {
    if (this.#isQuiet) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    await new Promise<void>((resolve) => {
      timer = setTimeout(resolve, limitMs);
      this.#quiet.push(resolve);
    });
    clearTimeout(timer);
  }

  get #isQuiet(): boolean {
    return !this.busy || this.alarmInMs !== null;
  }

  #tell(): void {
    const state = `${this.busy} ${this.alarmInMs}`;
    if (state === this.#told) return;
    this.#told = state;
    if (this.#isQuiet) for (const resolve of this.#quiet.splice(0)) resolve();
    this.#changed();
  }
}

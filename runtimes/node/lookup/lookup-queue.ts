// Shares out the threads of the system's resolver. `getaddrinfo` cannot be cancelled, and holds a thread for as long as
// a name gets no answer. So some threads are reserved for names that are known to be quick. See ../DESIGN.md.
import type { LookupAddress } from "node:dns";

/** What to look up, as for `dns.lookup`. */
export interface HostLookup {
  readonly name: string;
  readonly family: 0 | 4 | 6;
  readonly hints: number;
}

/** What can be learned without a thread: the system's answer itself, that it will come quickly, or nothing. */
export type LookupForecast = LookupAddress[] | "quick" | "unknown";

/** Dependencies of `LookupQueue`. */
export interface LookupQueueOptions {
  /** How many calls of `system` may run at once. At least 2. */
  threads: number;
  system(question: HostLookup): Promise<LookupAddress[]>;
  forecast(question: HostLookup): Promise<LookupForecast>;
}

type Lane = "open" | "reserved";

interface Waiting {
  readonly question: HostLookup;
  readonly settle: (answer: LookupAddress[] | Promise<LookupAddress[]>) => void;
  readonly deadlineMs: number;
  forecast?: LookupForecast;
  timer?: ReturnType<typeof setTimeout>;
}

/** How the system's last lookup of a name went. */
interface Outcome {
  readonly atMs: number;
  readonly lane: Lane;
  readonly isSlow: boolean;
  /** It was found quickly although DNS was silent, so it has another source. */
  readonly isLocal: boolean;
}

/** A thread usually comes free within this time, and then no forecast is needed. */
const FIRST_FORECAST_MS = 50;
const FORECAST_PAUSE_MS = 1000;
const WAIT_MS_MAX = 30_000;
const SLOW_MS = 3000;
/** For this long, a name that held up a reserved thread does not get another. */
const BARRED_MS = 60_000;
const OUTCOMES_MAX = 4096;

/** The lookups of one process. It caches no answer. */
export class LookupQueue {
  readonly #options: LookupQueueOptions;
  readonly #free: Record<Lane, number>;
  readonly #pending = new Map<string, Promise<LookupAddress[]>>();
  readonly #waiting = new Set<Waiting>();
  readonly #outcomes = new Map<string, Outcome>();

  constructor(options: LookupQueueOptions) {
    this.#options = options;
    const reserved = Math.ceil(options.threads / 4);
    this.#free = { open: options.threads - reserved, reserved };
  }

  /** Equal questions share a lookup. Rejects with the system's error, or with `EAI_AGAIN` if its turn does not come. */
  lookUp(question: HostLookup): Promise<LookupAddress[]> {
    const key = `${question.family} ${question.hints} ${question.name}`;
    let answer = this.#pending.get(key);
    if (answer !== undefined) return answer;
    answer = new Promise<LookupAddress[]>((settle) => {
      const entry = { question, settle, deadlineMs: performance.now() + WAIT_MS_MAX };
      if (this.#free.open > 0) return this.#start(entry, "open");
      this.#waiting.add(entry);
      this.#forecastAfter(entry, FIRST_FORECAST_MS);
      if (this.#isQuick(entry)) this.#advance();
    }).finally(() => this.#pending.delete(key));
    this.#pending.set(key, answer);
    return answer;
  }

  #forecastAfter(entry: Waiting, delayMs: number): void {
    entry.timer = setTimeout(async () => {
      const forecast = await this.#options.forecast(entry.question).catch((): LookupForecast => "unknown");
      if (!this.#waiting.has(entry)) return;
      entry.forecast = forecast;
      if (Array.isArray(forecast) || performance.now() >= entry.deadlineMs) {
        this.#waiting.delete(entry);
        return entry.settle(Array.isArray(forecast) ? forecast : Promise.reject(timedOut(entry.question)));
      }
      this.#forecastAfter(entry, FORECAST_PAUSE_MS);
      if (this.#isQuick(entry)) this.#advance();
    }, delayMs);
  }

  #advance(): void {
    for (const entry of this.#waiting) {
      if (this.#free.reserved === 0) break;
      if (this.#isQuick(entry)) this.#start(entry, "reserved");
    }
    while (this.#free.open > 0 && this.#waiting.size > 0) {
      const next = [...this.#waiting].reduce((best, each) => (this.#rank(each) < this.#rank(best) ? each : best));
      this.#start(next, "open");
    }
  }

  #isQuick({ question, forecast }: Waiting): boolean {
    const last = this.#outcomes.get(question.name);
    if (last?.isSlow && last.lane === "reserved" && performance.now() - last.atMs < BARRED_MS) return false;
    return forecast === "quick" || last?.isLocal === true;
  }

  /** Names that were quick go first, and then new ones. Slow names take turns. */
  #rank({ question }: Waiting): number {
    const last = this.#outcomes.get(question.name);
    if (last === undefined) return -1;
    return last.isSlow ? last.atMs : -2;
  }

  #start(entry: Waiting, lane: Lane): void {
    const { name } = entry.question;
    clearTimeout(entry.timer);
    this.#waiting.delete(entry);
    this.#free[lane] -= 1;
    const startMs = performance.now();
    const ended = (isFound: boolean): void => {
      const atMs = performance.now();
      const isSlow = atMs - startMs >= SLOW_MS;
      const wasLocal = this.#outcomes.get(name)?.isLocal === true && lane === "reserved";
      const outcome = { atMs, lane, isSlow, isLocal: isFound && !isSlow && wasLocal };
      this.#outcomes.delete(name);
      this.#outcomes.set(name, outcome);
      if (this.#outcomes.size > OUTCOMES_MAX) this.#outcomes.delete(this.#outcomes.keys().next().value as string);
      if (isFound && !isSlow && entry.forecast === "unknown") void this.#noteIfLocal(entry.question, outcome);
      this.#free[lane] += 1;
      this.#advance();
    };
    const answer = this.#options.system(entry.question);
    answer.then(
      () => ended(true),
      () => ended(false),
    );
    entry.settle(answer);
  }

  /** Asks once more, because the name may have been found only because DNS has just come back. */
  async #noteIfLocal(question: HostLookup, outcome: Outcome): Promise<void> {
    const forecast = await this.#options.forecast(question).catch(() => null);
    if (forecast !== "unknown" || this.#outcomes.get(question.name) !== outcome) return;
    this.#outcomes.set(question.name, { ...outcome, isLocal: true });
    this.#advance();
  }
}

const timedOut = ({ name }: HostLookup): Error =>
  Object.assign(new Error(`lookup ${name}: i/o timeout`), { code: "EAI_AGAIN", syscall: "getaddrinfo" });

// Runs long work, such as encoding a large list, in short turns of the event loop. Raft, gossip and other requests run
// between two turns. The work is a generator, which yields how many rows each of its steps has handled.
//
// ACL tokens get turns in rotation, so one with many long requests delays another no more than one with a single
// request. Some kinds of work must first get a place: one of a limited number of slots (`long-work-limit.ts`).
import type { Work } from "../util/interruptible-work.ts";
import { WorkPlaces } from "./long-work-limit.ts";
import type { Timers } from "./timers.ts";

/** A turn ends after this time. The count of rows also ends it, because in a Worker the clock stands still. */
const TURN_MS = 4;
const TURN_ROWS = 8192;
/** Reading the clock costs as much as handling a few rows. */
const ROWS_A_CLOCK_READING = 32;
/** Work of up to this fraction of a turn's rows is done at once, without taking turns. */
const AT_ONCE_SHARE = 1 / 16;
/** A request that holds the thread for longer than this is reported. */
const SLOW_MS = 100;
/** Where memory is short, a place in `streams` stands for this much. */
export const PLACE_KIB = 512;

/** Whose work it is, and how to learn that nobody waits for it any more. */
export interface WorkOwner {
  readonly token: string;
  /** The route or the endpoint, for the log. */
  readonly name?: string;
  /** Registers a function to call when the client is gone. Returns a function that removes it. */
  onGone?: ((gone: () => void) => () => void) | undefined;
}

type TurnTimers = Pick<Timers, "after" | "now" | "traits">;

const schedulers = new WeakMap<Timers, TurnScheduler>();

/** The scheduler of the agent that has these timers. */
export function turnsOf(timers: Timers): TurnScheduler {
  let turns = schedulers.get(timers);
  if (turns === undefined) schedulers.set(timers, (turns = new TurnScheduler(timers, timers.turnRows)));
  return turns;
}

interface Job {
  readonly work: Work<unknown>;
  readonly name: string;
  resolve(value: unknown): void;
  reject(error: unknown): void;
  ended?: (() => void) | undefined;
}

/** The long work of one agent. */
export class TurnScheduler {
  /** How many rows one turn handles at most. */
  readonly rowsMax: number;
  /** How many rows a request may handle without taking turns. */
  readonly rowsAtOnce: number;
  /** Reads of more than `rowsMax` rows. One that waits holds only its snapshot. */
  readonly reads: WorkPlaces;
  /**
   * Reply bodies that are built whole, not streamed. Outside a Worker their rows are in memory anyway, so a refusal
   * would save nothing.
   */
  readonly bodies: WorkPlaces;
  /** Request bodies with many values. One that waits holds only its text. */
  readonly requests: WorkPlaces = new WorkPlaces({
    running: [4, 2],
    held: [512, 256],
    refusal: "Too many large request bodies are waiting at this agent: try again",
  });
  /** Streamed lists. They last as long as their readers like, so a new one never waits: it starts or is refused. */
  readonly streams: WorkPlaces;
  /** Called when one request has held the thread for too long. */
  onSlow: ((name: string, tookMs: number) => void) | null = null;
  readonly #timers: TurnTimers;
  /** The first token's first job runs next. */
  readonly #jobs = new Map<string, Set<Job>>();
  #isDue = false;
  #isTiming = false;

  constructor(timers: TurnTimers, rowsMax: number = TURN_ROWS) {
    this.#timers = timers;
    this.rowsMax = rowsMax;
    this.rowsAtOnce = Math.ceil(rowsMax * AT_ONCE_SHARE);
    const { runningLists, runningBodies, heldBodies, heldStreams } = timers.traits.limits;
    const refusal = "Too many long lists are being sent by this agent: try again";
    this.reads = new WorkPlaces({
      running: runningLists,
      held: [1024, 512],
      refusal: "Too many large reads are waiting at this server: try again",
    });
    this.bodies = new WorkPlaces({
      running: runningBodies,
      held: heldBodies,
      refusal,
    });
    this.streams = new WorkPlaces({ running: [Infinity, Infinity], held: heldStreams, refusal });
  }

  /** Does the work, starting in the next turn. If the client goes away, the work stops and nothing is settled. */
  run<T>(work: Work<T>, { token, name = "", onGone }: WorkOwner): Promise<T> {
    return new Promise((resolve, reject) => {
      const job: Job = { work, name, resolve, reject };
      this.#add(token, job);
      job.ended = onGone?.(() => this.#remove(token, job));
      this.#schedule();
    });
  }

  /**
   * Like `run`, but waits for a place first.
   * @param shared is the same for all who share the work.
   * @throws OperationalError `rate-limited`
   */
  runIn<T>(places: WorkPlaces, shared: object, work: Work<T>, owner: WorkOwner): Promise<T> {
    const { token, name = "", onGone } = owner;
    return new Promise((resolve, reject) => {
      const job: Job = { work, name, resolve, reject };
      const start = (): void => {
        this.#add(token, job);
        this.#schedule();
      };
      const leave = places.take(shared, { token, start });
      const forget = onGone?.(() => {
        this.#remove(token, job);
        leave();
      });
      job.ended = () => {
        forget?.();
        leave();
      };
    });
  }

  /** Runs a request's work now, and reports it if it is slow. If calls are nested, the outer name counts. */
  timed<T>(name: string, run: () => T): T {
    if (this.#isTiming) return run();
    this.#isTiming = true;
    const startedMs = this.#timers.now;
    try {
      return run();
    } finally {
      this.#isTiming = false;
      const tookMs = this.#timers.now - startedMs;
      if (tookMs > SLOW_MS) this.onSlow?.(name, tookMs);
    }
  }

  #add(token: string, job: Job): void {
    const jobs = this.#jobs.get(token) ?? new Set();
    this.#jobs.delete(token);
    this.#jobs.set(token, jobs.add(job));
  }

  #remove(token: string, job: Job): void {
    const jobs = this.#jobs.get(token);
    if (jobs?.delete(job) === true && jobs.size === 0) this.#jobs.delete(token);
  }

  #schedule(): void {
    if (this.#isDue || this.#jobs.size === 0) return;
    this.#isDue = true;
    this.#timers.after(0, () => {
      this.#isDue = false;
      this.#turn();
      this.#schedule();
    });
  }

  #turn(): void {
    const budget = { rows: this.rowsMax, endMs: this.#timers.now + TURN_MS };
    while (budget.rows > 0 && this.#jobs.size > 0) {
      const [token, jobs] = this.#jobs.entries().next().value!;
      const job = jobs.values().next().value!;
      const isOver = this.timed(job.name, () => this.#advance(job, budget));
      // Both the job and its token go to the back.
      this.#jobs.delete(token);
      jobs.delete(job);
      if (!isOver) jobs.add(job);
      if (jobs.size > 0) this.#jobs.set(token, jobs);
      // This comes last, because it may start another job of the token.
      if (isOver) job.ended?.();
    }
  }

  /** Returns true if the job has ended. */
  #advance({ work, resolve, reject }: Job, budget: { rows: number; readonly endMs: number }): boolean {
    try {
      for (let sinceClock = 0; budget.rows > 0;) {
        const step = work.next();
        const rows = step.done === true ? ROWS_A_CLOCK_READING : step.value;
        budget.rows -= rows;
        if ((sinceClock += rows) >= ROWS_A_CLOCK_READING) {
          sinceClock = 0;
          if (this.#timers.now >= budget.endMs) budget.rows = 0;
        }
        if (step.done !== true) continue;
        resolve(step.value);
        return true;
      }
      return false;
    } catch (error) {
      reject(error);
      return true;
    }
  }
}

// The machine of a checker: runs checks in the agent's stead, in rounds. All checks of one interval are due at the same multiples of
// it, by the wall clock, so that a checker works in short bursts and sleeps between them, and so that it
// needs no record of when each ran: what a sleep lost is found again in the time of the alarm that ended it. A late alarm
// runs what is due once, and one that comes twice runs nothing twice. Thresholds count as the scheduler's do (check/status.ts).
import type { CheckStatus } from "../types/records.ts";
import { unreachable } from "../util/assert.ts";
import type { CheckerTask } from "./checker-orders.ts";
import type { CheckSpec } from "./spec.ts";
import { ResultCounter, type ResultCounts } from "./status.ts";

/** What must outlive a sleep of one check. */
export interface KeptResult extends ResultCounts {
  status: CheckStatus;
  output: string;
}

/** What the machine is told. */
export type RoundsInput =
  /** A check to run from now on, at once. One that outlived a sleep brings what was kept, and when it was to run next. */
  | { type: "set"; task: CheckerTask; kept?: KeptResult | null; nextAt?: number }
  | { type: "remove"; id: string }
  /** A run has ended. With `bypass` the state counts at once. Results of runs that were cancelled are dropped. */
  | { type: "result"; id: string; run: number; status: CheckStatus; output: string; bypass: boolean }
  | { type: "timeout" };

/** What the machine asks for. */
export type RoundsEffect =
  | { type: "run"; id: string; run: number; spec: CheckSpec }
  | { type: "cancel"; id: string; run: number }
  /** Remember this; the agent is to be told when `isNews`: another state, or the first of this revision. */
  | { type: "keep"; id: string; kept: KeptResult; isNews: boolean };

/** What it is made with. */
export interface RoundsOptions {
  /** How many checks may run at a time. */
  runsMax: number;
  /** By how much this checker's rounds are later than whole multiples: not all checkers ask at once. */
  phaseMs: number;
}

interface Entry {
  readonly id: string;
  readonly revision: number;
  readonly spec: CheckSpec;
  readonly counter: ResultCounter;
  kept: KeptResult | null;
  /** The run under way; 0 when there is none. */
  run: number;
  isWaiting: boolean;
  /** When it is due; no later than this. */
  dueAt: number;
  /** When its last run ended, or may be taken to have ended. */
  endedAt: number | null;
}

/** The checks of one checker. */
export class CheckRounds {
  readonly #options: RoundsOptions;
  readonly #entries = new Map<string, Entry>();
  /** Due, in the order in which they will run. */
  #waiting: Entry[] = [];
  #underWay = 0;
  #runs = 0;

  constructor(options: RoundsOptions) {
    this.#options = options;
  }

  /** When a round begins next, in the clock of `step`; null when there are no checks. Those that run or wait have their turn. */
  get deadline(): number | null {
    let deadline: number | null = null;
    for (const { run, isWaiting, dueAt } of this.#entries.values())
      if (run === 0 && !isWaiting && (deadline === null || dueAt < deadline)) deadline = dueAt;
    return deadline;
  }

  /** True while checks run or wait for their turn. */
  get isBusy(): boolean {
    return this.#underWay > 0 || this.#waiting.length > 0;
  }

  /** The revision of a check that it has; null for one that it has not. */
  revisionOf(id: string): number | null {
    return this.#entries.get(id)?.revision ?? null;
  }

  /** What a check shows; null before its first result. */
  resultOf(id: string): KeptResult | null {
    return this.#entries.get(id)?.kept ?? null;
  }

  /** Every check, and how long ago it ran. */
  *ages(now: number): Generator<{ id: string; revision: number; agoMs: number | null }> {
    for (const { id, revision, endedAt } of this.#entries.values())
      yield { id, revision, agoMs: endedAt === null ? null : Math.max(0, now - endedAt) };
  }

  step(now: number, input: RoundsInput): RoundsEffect[] {
    const effects: RoundsEffect[] = [];
    switch (input.type) {
      case "set":
        this.#set(now, input, effects);
        break;
      case "remove":
        this.#remove(input.id, effects);
        break;
      case "result":
        this.#result(now, input, effects);
        break;
      case "timeout":
        for (const entry of this.#entries.values()) {
          if (entry.run !== 0 || entry.isWaiting || entry.dueAt > now) continue;
          entry.isWaiting = true;
          entry.dueAt = this.#next(entry, now);
          this.#waiting.push(entry);
        }
        break;
      default:
        unreachable(input);
    }
    this.#start(effects);
    return effects;
  }

  #set(now: number, { task, kept = null, nextAt }: RoundsInput & { type: "set" }, effects: RoundsEffect[]): void {
    const { id, revision, spec } = task;
    const old = this.#entries.get(id);
    if (old !== undefined && old.revision >= revision) return;
    this.#remove(id, effects);
    const entry: Entry = {
      id,
      revision,
      spec,
      counter: new ResultCounter(spec, kept ?? undefined),
      kept,
      run: 0,
      isWaiting: false,
      dueAt: now,
      endedAt: null,
    };
    if (kept !== null && nextAt !== undefined) {
      // It ran in the last round before the one that was waited for.
      entry.dueAt = this.#next(entry, nextAt - 1);
      entry.endedAt = entry.dueAt - spec.intervalMs;
    }
    this.#entries.set(id, entry);
  }

  #remove(id: string, effects: RoundsEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    if (entry.isWaiting) this.#waiting = this.#waiting.filter((each) => each !== entry);
    if (entry.run === 0) return;
    this.#underWay -= 1;
    effects.push({ type: "cancel", id, run: entry.run });
  }

  #result(now: number, input: RoundsInput & { type: "result" }, effects: RoundsEffect[]): void {
    const { id, run, output } = input;
    const entry = this.#entries.get(id);
    if (entry === undefined || run === 0 || entry.run !== run) return;
    entry.run = 0;
    entry.endedAt = now;
    this.#underWay -= 1;
    // A round that came and went meanwhile is left out: runs of one check never overlap.
    if (entry.dueAt <= now) entry.dueAt = this.#next(entry, now);
    const before = entry.kept;
    const status = (input.bypass ? input.status : entry.counter.count(input.status)) ?? before?.status ?? "critical";
    const isNews = before?.status !== status;
    const { counts } = entry.counter;
    const isSame = !isNews && before.successes === counts.successes && before.failures === counts.failures;
    if (isSame) return;
    entry.kept = { ...counts, status, output: isNews ? output : before.output };
    effects.push({ type: "keep", id, kept: entry.kept, isNews });
  }

  #start(effects: RoundsEffect[]): void {
    while (this.#underWay < this.#options.runsMax) {
      const entry = this.#waiting.shift();
      if (entry === undefined) return;
      entry.isWaiting = false;
      this.#runs += 1;
      this.#underWay += 1;
      entry.run = this.#runs;
      effects.push({ type: "run", id: entry.id, run: entry.run, spec: entry.spec });
    }
  }

  /** The first round of a check's interval after `at`. */
  #next({ spec }: Entry, at: number): number {
    const { phaseMs } = this.#options;
    return (Math.floor((at - phaseMs) / spec.intervalMs) + 1) * spec.intervalMs + phaseMs;
  }
}

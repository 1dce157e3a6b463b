// The state machine of a checker, which runs checks in rounds on the agent's behalf. Checks with the same interval are
// due at the same wall-clock multiples of it. The checker can therefore sleep between short bursts of work. It stores
// no run times, since it can derive them from the alarm that wakes it. A late or duplicate alarm runs each due check
// only once. Thresholds work as in the scheduler (check/status-and-thresholds.ts).
import type { CheckStatus } from "../types/records.ts";
import { unreachable } from "../util/assert.ts";
import type { CheckerTask } from "./checker-orders.ts";
import type { CheckSpec } from "./spec.ts";
import { ResultCounter, type ResultCounts } from "./status-and-thresholds.ts";

/** The per-check state that must survive the checker's sleep. */
export interface KeptResult extends ResultCounts {
  status: CheckStatus;
  output: string;
}

/** Inputs to the machine. */
export type RoundsInput =
  /** Adds a check, due immediately. A check restored after sleep comes with its saved result and next run time. */
  | { type: "set"; task: CheckerTask; kept?: KeptResult | null; nextAt?: number }
  | { type: "remove"; id: string }
  /** A run has ended. `bypass` skips the thresholds. Results of cancelled runs are dropped. */
  | { type: "result"; id: string; run: number; status: CheckStatus; output: string; bypass: boolean }
  | { type: "timeout" };

/** Effects for the host to carry out. */
export type RoundsEffect =
  | { type: "run"; id: string; run: number; spec: CheckSpec }
  | { type: "cancel"; id: string; run: number }
  /** Persist this result. If `isNews` (a status change, or this revision's first result), report it to the agent. */
  | { type: "keep"; id: string; kept: KeptResult; isNews: boolean };

/** Options for `CheckRounds`. */
export interface RoundsOptions {
  /** How many checks may run at a time. */
  runsMax: number;
  /** Offset of this checker's rounds from the interval's multiples, so that checkers do not all run at once. */
  phaseMs: number;
}

interface Entry {
  readonly id: string;
  readonly revision: number;
  readonly spec: CheckSpec;
  readonly counter: ResultCounter;
  kept: KeptResult | null;
  /** The id of the current run, or 0. */
  run: number;
  isWaiting: boolean;
  /** When the next run is due. */
  dueAt: number;
  /** When the last run ended. After a sleep this is an estimate. */
  endedAt: number | null;
}

/** The checks of one checker. */
export class CheckRounds {
  readonly #options: RoundsOptions;
  readonly #entries = new Map<string, Entry>();
  /** The queue of due checks. */
  #waiting: Entry[] = [];
  #underWay = 0;
  #runs = 0;

  constructor(options: RoundsOptions) {
    this.#options = options;
  }

  /** When the next idle check is due, on the clock of `step`; null if none. Ignores running and queued checks. */
  get deadline(): number | null {
    let deadline: number | null = null;
    for (const { run, isWaiting, dueAt } of this.#entries.values())
      if (run === 0 && !isWaiting && (deadline === null || dueAt < deadline)) deadline = dueAt;
    return deadline;
  }

  /** True while any check is running or queued. */
  get isBusy(): boolean {
    return this.#underWay > 0 || this.#waiting.length > 0;
  }

  /** Returns a check's revision, or null if the check is unknown. */
  revisionOf(id: string): number | null {
    return this.#entries.get(id)?.revision ?? null;
  }

  /** Returns a check's current result, or null if it has none yet. */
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
      // Assume that the check ran in the last round before `nextAt`.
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
    // Skip any round missed during this run. Runs of one check never overlap.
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

  /** Returns the time of the check's first round after `at`. */
  #next({ spec }: Entry, at: number): number {
    const { phaseMs } = this.#options;
    return (Math.floor((at - phaseMs) / spec.intervalMs) + 1) * spec.intervalMs + phaseMs;
  }
}

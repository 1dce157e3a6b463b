// The state machine of a checker, which runs checks on the agent's behalf. It runs them in rounds (round-clock.ts), and
// can sleep in between. Thresholds work as in the scheduler (check/status-and-thresholds.ts).
import type { CheckStatus } from "../types/records.ts";
import { unreachable } from "../util/assert.ts";
import type { CheckerTask } from "./checker-orders.ts";
import { hasRun, RoundClock, type Waking } from "./round-clock.ts";
import type { CheckSpec } from "./spec.ts";
import { ResultCounter, type ResultCounts } from "./status-and-thresholds.ts";

/** The per-check state that must survive the checker's sleep. */
export interface CheckerMemory extends ResultCounts {
  status: CheckStatus;
  output: string;
  /** Its last run failed after holding a connection for long. */
  isSlow?: boolean;
  /** When the run that this is from ended. */
  ranAt?: number;
}

/** Inputs to the machine. */
export type RoundsInput =
  /** Adds a check, due immediately. One that comes with its saved result waits for its round, unless it `isDue`. */
  | { type: "set"; task: CheckerTask; kept?: CheckerMemory | null; isDue?: boolean }
  | { type: "remove"; id: string }
  /** A run has ended. `bypass` skips the thresholds. Results of cancelled runs are dropped. */
  | { type: "result"; id: string; run: number; status: CheckStatus; output: string; bypass: boolean; isSlow?: boolean }
  | { type: "timeout" };

/** Effects for the host to carry out. */
export type RoundsEffect =
  | { type: "run"; id: string; run: number; spec: CheckSpec; isSlow: boolean }
  | { type: "cancel"; id: string; run: number }
  /** Persist this result. If `isNews` (a status change, or this revision's first result), report it to the agent. */
  | { type: "keep"; id: string; kept: CheckerMemory; isNews: boolean };

interface Entry {
  readonly id: string;
  readonly revision: number;
  readonly spec: CheckSpec;
  readonly counter: ResultCounter;
  kept: CheckerMemory | null;
  /** The id of the current run, or 0. */
  run: number;
  /** When the last run ended. Null after a sleep. */
  endedAt: number | null;
}

/** The checks of one checker. */
export class CheckRounds {
  readonly #clock: RoundClock;
  readonly #entries = new Map<string, Entry>();
  /** The checks that do not wait for their round. */
  readonly #due = new Set<Entry>();
  #now = 0;
  #runs = 0;

  constructor(waking: Waking) {
    this.#clock = new RoundClock(waking);
  }

  /** When the next `timeout` input is due, on the clock of `step`; null without checks. */
  get deadline(): number | null {
    return this.#due.size > 0 ? this.#now : this.#clock.next(this.#now);
  }

  /** Returns a check's revision, or null if the check is unknown. */
  revisionOf(id: string): number | null {
    return this.#entries.get(id)?.revision ?? null;
  }

  /** Returns a check's current result, or null if it has none yet. */
  resultOf(id: string): CheckerMemory | null {
    return this.#entries.get(id)?.kept ?? null;
  }

  /** Every check, and how long ago it ran. */
  *ages(now: number): Generator<{ id: string; revision: number; agoMs: number | null }> {
    for (const { id, revision, spec, kept, endedAt } of this.#entries.values()) {
      // After a sleep, assume that the check ran in its last round.
      const at = endedAt ?? (kept === null ? null : this.#clock.previous(now, spec.intervalMs));
      yield { id, revision, agoMs: at === null ? null : Math.max(0, now - at) };
    }
  }

  step(now: number, input: RoundsInput): RoundsEffect[] {
    const effects: RoundsEffect[] = [];
    this.#now = now;
    switch (input.type) {
      case "set":
        this.#set(input, effects);
        break;
      case "remove":
        this.#remove(input.id, effects);
        break;
      case "result":
        this.#result(now, input, effects);
        break;
      case "timeout":
        this.#start(now, effects);
        break;
      default:
        unreachable(input);
    }
    return effects;
  }

  #set({ task, kept = null, isDue = false }: RoundsInput & { type: "set" }, effects: RoundsEffect[]): void {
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
      endedAt: null,
    };
    this.#clock.add(id, spec.intervalMs);
    if (kept === null || isDue) this.#due.add(entry);
    this.#entries.set(id, entry);
  }

  #remove(id: string, effects: RoundsEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    this.#due.delete(entry);
    this.#clock.delete(id);
    if (entry.run !== 0) effects.push({ type: "cancel", id, run: entry.run });
  }

  #result(now: number, input: RoundsInput & { type: "result" }, effects: RoundsEffect[]): void {
    const { id, run, output, isSlow = false } = input;
    const entry = this.#entries.get(id);
    if (entry === undefined || run === 0 || entry.run !== run) return;
    entry.run = 0;
    entry.endedAt = now;
    const before = entry.kept;
    const status = (input.bypass ? input.status : entry.counter.count(input.status)) ?? before?.status ?? "critical";
    const isNews = before?.status !== status;
    const { counts } = entry.counter;
    const isSame = !isNews && before.successes === counts.successes && before.failures === counts.failures;
    if (isSame && isSlow === (before.isSlow ?? false)) return;
    entry.kept = { ...counts, status, output: isNews ? output : before.output, isSlow, ranAt: now };
    effects.push({ type: "keep", id, kept: entry.kept, isNews });
  }

  #start(now: number, effects: RoundsEffect[]): void {
    const { at, ids } = this.#clock.take(now);
    for (const id of ids) {
      const entry = this.#entries.get(id) as Entry;
      if (entry.run === 0 && !hasRun(entry.kept?.ranAt ?? null, at, now)) this.#due.add(entry);
    }
    for (const entry of this.#due) {
      this.#runs += 1;
      entry.run = this.#runs;
      effects.push({
        type: "run",
        id: entry.id,
        run: entry.run,
        spec: entry.spec,
        isSlow: entry.kept?.isSlow === true,
      });
    }
    this.#due.clear();
  }
}

// The state machine that schedules checks and interprets their results: `step(now, input) → effects`. It follows
// https://developer.hashicorp.com/consul/docs/register/health-check/vm:
// - The first run is at a random offset within the interval. Each later run starts one interval after the previous one
//   ends, so runs never overlap.
// - A TTL check turns critical unless it is renewed.
// - An output-only change is synced to the catalog after a random 0.5 to 1.5 times `check_update_interval`.
// - A service that stays critical for `deregister_critical_service_after` is removed at the next 30-second sweep.
import type { CheckStatus } from "../types/records.ts";
import { unreachable } from "../util/assert.ts";
import { Heap, type HeapEntry } from "../util/heap.ts";
import type { Random } from "../util/random.ts";
import { type AliasedCheck, aliasOutcome } from "./alias.ts";
import { expiredOutput, pushedOutput } from "./output.ts";
import { type CheckSpec, isSameSpec } from "./spec.ts";
import { ResultCounter } from "./status-and-thresholds.ts";

/** Time between sweeps for `deregister_critical_service_after`. */
const reapIntervalMs = 30_000;

/** When a check next runs or its TTL expires, and when it turned critical. */
export interface CheckTimes {
  dueAt: number | null;
  criticalSince: number | null;
}

export type CheckInput =
  /**
   * Adds or replaces a check. `spec` must come from `boundedSpec`. `status` and `output` apply until the first result.
   * Re-adding an unchanged check keeps its schedule but resets a TTL. `times` restores the schedule after a sleep. With
   * `isElsewhere`, the check does not run here and gets its status from `told` inputs.
   */
  | {
      type: "add";
      id: string;
      serviceId: string;
      spec: CheckSpec;
      status: CheckStatus;
      output: string;
      times?: CheckTimes;
      isElsewhere?: boolean;
    }
  | { type: "remove"; id: string }
  /** A result from a checker that runs the check for this agent. Thresholds have already been applied. */
  | { type: "told"; id: string; status: CheckStatus; output: string }
  /**
   * A run has ended. `run` is the id from the effect, and results of cancelled runs are dropped. `bypass` skips the
   * thresholds, for a script that was killed or failed to start.
   */
  | { type: "result"; id: string; run: number; status: CheckStatus; output: string; bypass: boolean }
  /** The application reports its status. */
  | { type: "ttl-update"; id: string; status: CheckStatus; output: string }
  /** The current checks of an alias's target. Sent at the start and after each change. */
  | { type: "alias-target"; id: string; checks: readonly AliasedCheck[]; serviceExists: boolean }
  /** The query for the aliased node failed. `why` is the network error. */
  | { type: "alias-failed"; id: string; why: string }
  | { type: "timeout" };

export type CheckEffect =
  /** Run the check and report `result`. For an alias, watch the target and report `alias-target` until `cancel`. */
  | { type: "run"; id: string; run: number; spec: CheckSpec }
  /** Stop the run or the alias watch. Its result is no longer needed. */
  | { type: "cancel"; id: string; run: number }
  /** The check has a new status or output. `sync` controls whether the catalog must be updated immediately. */
  | { type: "status"; id: string; status: CheckStatus; output: string; sync: "now" | "deferred" }
  /** A TTL check was renewed for `ttlMs`. Persist this, so that it survives a restart. */
  | { type: "renewed"; id: string; status: CheckStatus; output: string; ttlMs: number }
  /** The schedule to restore after a sleep. Emitted only with `tellsTimes`. */
  | { type: "times"; id: string; times: CheckTimes }
  /** This check has been critical for too long, so deregister its service. */
  | { type: "deregister-service"; serviceId: string; checkId: string; afterMs: number };

export interface CheckSchedulerOptions {
  random: Random;
  /** Consul's `check_update_interval`. With 0, every change is synced immediately. */
  updateIntervalMs: number;
  /** Emits a `times` effect whenever a check's schedule changes. */
  tellsTimes?: boolean;
}

interface Entry {
  readonly id: string;
  readonly serviceId: string;
  readonly spec: CheckSpec;
  readonly counter: ResultCounter;
  status: CheckStatus;
  output: string;
  /** The id of the current run, or 0. */
  run: number;
  /** When the check next runs, or when its TTL expires. */
  dueAt: number | null;
  /** The output of the last TTL update; "" before the first. */
  pushed: string;
  /** When to sync a deferred output change to the catalog. */
  deferredUntil: number | null;
  criticalSince: number | null;
  /** When to deregister the service if the check is still critical. */
  reapAt: number | null;
  /** The check's entry in the deadline heap. */
  deadline: HeapEntry<Entry> | null;
  /** The values in the last `times` effect. */
  told: CheckTimes;
}

export class CheckScheduler {
  readonly #random: Random;
  readonly #updateIntervalMs: number;
  readonly #tellsTimes: boolean;
  readonly #entries = new Map<string, Entry>();
  readonly #deadlines = new Heap<Entry>();
  #runs = 0;
  #dropped = 0;

  constructor(options: CheckSchedulerOptions) {
    this.#random = options.random;
    this.#updateIntervalMs = options.updateIntervalMs;
    this.#tellsTimes = options.tellsTimes ?? false;
  }

  /** When the next `timeout` input is due, on the clock of `step`; null if no timer is needed. */
  get deadline(): number | null {
    return this.#deadlines.peek()?.at ?? null;
  }

  /** Number of checks. */
  get size(): number {
    return this.#entries.size;
  }

  /** Number of inputs dropped as late or invalid. */
  get dropped(): number {
    return this.#dropped;
  }

  step(now: number, input: CheckInput): CheckEffect[] {
    const effects: CheckEffect[] = [];
    switch (input.type) {
      case "add":
        this.#add(now, input, effects);
        break;
      case "remove":
        this.#remove(input.id, effects);
        break;
      case "result":
        this.#result(now, input, effects);
        break;
      case "told":
        this.#told(now, input, effects);
        break;
      case "ttl-update":
        this.#renew(now, input, effects);
        break;
      case "alias-target":
      case "alias-failed":
        this.#alias(now, input, effects);
        break;
      case "timeout":
        this.#timeout(now, effects);
        break;
      default:
        unreachable(input);
    }
    return effects;
  }

  #add(now: number, input: CheckInput & { type: "add" }, effects: CheckEffect[]): void {
    const { id, serviceId, spec, status, output, times = UNKNOWN, isElsewhere = false } = input;
    const old = this.#entries.get(id);
    const same = old !== undefined && isSameSpec(old.spec, spec);
    const kept = same && spec.kind !== "ttl" ? old : null;
    if (kept === null) this.#remove(id, effects);
    else if (kept.deadline !== null) this.#deadlines.cancel(kept.deadline);
    const entry: Entry = {
      id,
      serviceId,
      spec,
      counter: kept?.counter ?? new ResultCounter(spec),
      status,
      output,
      run: kept?.run ?? 0,
      dueAt: kept?.dueAt ?? null,
      pushed: "",
      deferredUntil: null,
      criticalSince: null,
      reapAt: null,
      deadline: null,
      told: times,
    };
    this.#entries.set(id, entry);
    if (isElsewhere) entry.dueAt = null;
    else if (spec.kind === "ttl") entry.dueAt = times.dueAt ?? now + spec.ttlMs;
    else if (spec.kind === "alias") this.#run(entry, effects, kept !== null);
    else if (kept === null) entry.dueAt = times.dueAt ?? now + Math.floor(this.#random.float() * spec.intervalMs);
    if (times.criticalSince !== null && status === "critical") critical(entry, times.criticalSince);
    this.#place(entry, effects);
  }

  #remove(id: string, effects: CheckEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    if (entry.deadline !== null) this.#deadlines.cancel(entry.deadline);
    if (entry.run !== 0) effects.push({ type: "cancel", id, run: entry.run });
  }

  /** Starts a run. A re-added alias must `restart` its watch, because its status was reset. */
  #run(entry: Entry, effects: CheckEffect[], restart = false): void {
    if (restart) effects.push({ type: "cancel", id: entry.id, run: entry.run });
    this.#runs += 1;
    entry.run = this.#runs;
    entry.dueAt = null;
    effects.push({ type: "run", id: entry.id, run: entry.run, spec: entry.spec });
  }

  #result(now: number, input: CheckInput & { type: "result" }, effects: CheckEffect[]): void {
    const entry = this.#entries.get(input.id);
    if (entry === undefined || entry.run === 0 || entry.run !== input.run || entry.spec.kind === "alias") {
      this.#dropped += 1;
      return;
    }
    entry.run = 0;
    entry.dueAt = now + entry.spec.intervalMs;
    const status = input.bypass ? input.status : entry.counter.count(input.status);
    if (status !== null) this.#show(now, entry, status, input.output, effects);
    this.#place(entry, effects);
  }

  #told(now: number, { id, status, output }: CheckInput & { type: "told" }, effects: CheckEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) {
      this.#dropped += 1;
      return;
    }
    // Checkers report only changes, so always sync immediately.
    this.#show(now, entry, status, output, effects, true);
    this.#place(entry, effects);
  }

  #renew(now: number, input: CheckInput & { type: "ttl-update" }, effects: CheckEffect[]): void {
    const entry = this.#entries.get(input.id);
    if (entry === undefined || entry.spec.kind !== "ttl") {
      this.#dropped += 1;
      return;
    }
    const output = pushedOutput(input.output, entry.spec.outputBytesMax);
    entry.pushed = output;
    entry.dueAt = now + entry.spec.ttlMs;
    this.#show(now, entry, input.status, output, effects);
    effects.push({ type: "renewed", id: entry.id, status: input.status, output, ttlMs: entry.spec.ttlMs });
    this.#place(entry, effects);
  }

  #alias(now: number, input: CheckInput & { type: "alias-target" | "alias-failed" }, effects: CheckEffect[]): void {
    const entry = this.#entries.get(input.id);
    if (entry === undefined || entry.spec.kind !== "alias") {
      this.#dropped += 1;
      return;
    }
    if (input.type === "alias-failed") {
      this.#show(now, entry, "critical", `Failure checking aliased node or service: ${input.why}`, effects);
    } else {
      const { status, output } = aliasOutcome(entry.id, entry.spec, input.checks, input.serviceExists);
      this.#show(now, entry, status, output, effects);
    }
    this.#place(entry, effects);
  }

  #timeout(now: number, effects: CheckEffect[]): void {
    const reaped = new Set<string>();
    for (let first = this.#deadlines.peek(); first !== undefined && first.at <= now; first = this.#deadlines.peek()) {
      const entry = first.value;
      this.#due(now, entry, effects);
      if (entry.reapAt !== null && entry.reapAt <= now) this.#reap(now, entry, reaped, effects);
      if (entry.deferredUntil !== null && entry.deferredUntil <= now) {
        entry.deferredUntil = null;
        effects.push({ type: "status", id: entry.id, status: entry.status, output: entry.output, sync: "now" });
      }
      this.#place(entry, effects);
    }
  }

  /** If the check is due, runs it or expires its TTL. */
  #due(now: number, entry: Entry, effects: CheckEffect[]): void {
    if (entry.dueAt === null || entry.dueAt > now) return;
    entry.dueAt = null;
    if (entry.spec.kind !== "ttl") this.#run(entry, effects);
    else this.#show(now, entry, "critical", expiredOutput(entry.pushed), effects);
  }

  #reap(now: number, entry: Entry, reaped: Set<string>, effects: CheckEffect[]): void {
    // Try again later in case the deregistration fails.
    entry.reapAt = now + reapIntervalMs;
    if (reaped.has(entry.serviceId)) return;
    reaped.add(entry.serviceId);
    const afterMs = entry.spec.deregisterCriticalServiceAfterMs;
    effects.push({ type: "deregister-service", serviceId: entry.serviceId, checkId: entry.id, afterMs });
  }

  /** Updates the status and output, and emits an effect if either has changed. */
  #show(
    now: number,
    entry: Entry,
    status: CheckStatus,
    output: string,
    effects: CheckEffect[],
    isNews: boolean = status !== entry.status,
  ): void {
    if (status !== "critical") {
      entry.criticalSince = null;
      entry.reapAt = null;
    } else if (entry.criticalSince === null) {
      critical(entry, now);
    }
    if (status === entry.status && output === entry.output) return;
    const sync = !isNews && this.#updateIntervalMs > 0 ? "deferred" : "now";
    entry.status = status;
    entry.output = output;
    if (sync === "now") entry.deferredUntil = null;
    else entry.deferredUntil ??= now + Math.floor(this.#updateIntervalMs * (0.5 + this.#random.float()));
    effects.push({ type: "status", id: entry.id, status, output, sync });
  }

  #tell(entry: Entry, effects: CheckEffect[]): void {
    const { id, told, criticalSince } = entry;
    // A running check stays due, so that it runs again if its result is lost.
    const dueAt = entry.run === 0 ? entry.dueAt : told.dueAt;
    if (told.dueAt === dueAt && told.criticalSince === criticalSince) return;
    entry.told = { dueAt, criticalSince };
    effects.push({ type: "times", id, times: entry.told });
  }

  /** Schedules the entry in the heap at its earliest deadline. */
  #place(entry: Entry, effects: CheckEffect[]): void {
    if (this.#tellsTimes && entry.spec.kind !== "alias") this.#tell(entry, effects);
    const at = earliest(earliest(entry.dueAt, entry.deferredUntil), entry.reapAt);
    if (entry.deadline !== null) {
      if (entry.deadline.at === at) return;
      this.#deadlines.cancel(entry.deadline);
    }
    entry.deadline = at === null ? null : this.#deadlines.push(at, entry);
  }
}

const UNKNOWN: CheckTimes = { dueAt: null, criticalSince: null };

/** Records when the check turned critical, and schedules the deregistration of its service. */
function critical(entry: Entry, since: number): void {
  entry.criticalSince = since;
  const { deregisterCriticalServiceAfterMs: afterMs } = entry.spec;
  if (afterMs > 0 && entry.serviceId !== "") entry.reapAt = nextSweep(since + afterMs);
}

/** Returns the first sweep after `at`. Sweeps are aligned to the interval, so one wake-up serves many checks. */
function nextSweep(at: number): number {
  return (Math.floor(at / reapIntervalMs) + 1) * reapIntervalMs;
}

function earliest(a: number | null, b: number | null): number | null {
  return a === null || (b !== null && b < a) ? b : a;
}

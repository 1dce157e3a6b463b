// The state machine that schedules checks and interprets their results: `step(now, input) → effects`. It follows
// https://developer.hashicorp.com/consul/docs/register/health-check/vm:
// - The first run is at a random offset within the interval. Each later run starts one interval after the previous one
//   ends, so runs never overlap. A late start comes off that interval, or one stall would bunch the checks up for good.
// - A TTL check turns critical unless it is renewed. A delayed agent first reads the updates that wait for it.
// - An output-only change is synced to the catalog after a random 0.5 to 1.5 times `check_update_interval`. A new
//   reason for a failure is synced at once, unlike in Consul.
// - A service that stays critical for `deregister_critical_service_after` is removed at the next 30-second sweep.
// An agent that sleeps pays for each wake-up and each write. It runs its checks in rounds (round-clock.ts), and stores
// their state when that changes (kept-check.ts). So does a checker, which runs checks for such an agent elsewhere.
import type { CheckStatus } from "../types/records.ts";
import { unreachable } from "../util/assert.ts";
import { Heap, type HeapEntry } from "../util/heap.ts";
import { wasMissed } from "../util/missed-deadline.ts";
import { JITTER_MS, StallAwareDeadline, RENEWAL_WATCH_MS } from "../util/stall-aware-deadline.ts";
import type { Random } from "../util/random.ts";
import { type AliasedCheck, aliasOutcome } from "./alias.ts";
import { isSameKept, type KeptCheck, outputPaidAt, reasonPaidAt, renewedExpiry } from "./kept-check.ts";
import { expiredOutput, isOtherReason, pushedOutput } from "./output.ts";
import { hasRun, RoundClock, type Waking } from "./round-clock.ts";
import { type CheckSpec, isSameSpec } from "./spec.ts";
import { ResultCounter } from "./status-and-thresholds.ts";

/** Time between sweeps for `deregister_critical_service_after`. */
const reapIntervalMs = 30_000;

export type CheckInput =
  /**
   * Adds or replaces a check. `spec` must come from `boundedSpec`. `status` and `output` apply until the first result.
   * Re-adding an unchanged check keeps its deadlines, except that `isNewTry` renews a TTL, and gives a critical check
   * its time to recover again. `kept` restores the state after a sleep, and `isDue` makes the first run start at once.
   * With `isElsewhere`, the check does not run here and gets its status from `told` inputs.
   */
  | {
      type: "add";
      id: string;
      serviceId: string;
      spec: CheckSpec;
      status: CheckStatus;
      output: string;
      kept?: KeptCheck | undefined;
      isDue?: boolean;
      isNewTry?: boolean;
      isElsewhere?: boolean;
    }
  | { type: "remove"; id: string }
  /** Runs a check with an interval at once. A run in progress is cancelled, since it may show an earlier state. */
  | { type: "run-now"; id: string }
  /** A result from a checker that runs the check for this agent. Thresholds have already been applied. */
  | { type: "told"; id: string; status: CheckStatus; output: string }
  /**
   * A run has ended. `run` is the id from the effect, and results of cancelled runs are dropped. `bypass` skips the
   * thresholds, for a script that was killed or failed to start.
   */
  | { type: "result"; id: string; run: number; status: CheckStatus; output: string; bypass: boolean; isSlow?: boolean }
  /** The application reports its status. */
  | { type: "ttl-update"; id: string; status: CheckStatus; output: string }
  /** The current checks of an alias's target. Sent at the start and after each change. */
  | { type: "alias-target"; id: string; checks: readonly AliasedCheck[]; serviceExists: boolean }
  /** The query for the aliased node failed. `why` is the network error. */
  | { type: "alias-failed"; id: string; why: string }
  | { type: "timeout" };

export type CheckEffect =
  /** Run the check and report `result`. For an alias, watch the target and report `alias-target` until `cancel`. */
  | { type: "run"; id: string; run: number; spec: CheckSpec; isSlow?: true }
  /** Stop the run or the alias watch. Its result is no longer needed. */
  | { type: "cancel"; id: string; run: number }
  /** The check has a new status or output. `sync` controls whether the catalog must be updated immediately. */
  | { type: "status"; id: string; status: CheckStatus; output: string; sync: "now" | "deferred" }
  /** A TTL check was renewed for `ttlMs`. Persist this, so that it survives a restart. Not emitted with `waking`. */
  | { type: "renewed"; id: string; status: CheckStatus; output: string; ttlMs: number }
  /** The state to restore after a sleep. Emitted only with `waking`. */
  | { type: "keep"; id: string; kept: KeptCheck }
  /** This check has been critical for too long, so deregister its service. */
  | { type: "deregister-service"; serviceId: string; checkId: string; afterMs: number };

export interface CheckSchedulerOptions {
  random: Random;
  /** Consul's `check_update_interval`. With 0, every change is synced immediately. */
  updateIntervalMs: number;
  /** Present if the agent sleeps. */
  waking?: Waking | undefined;
  /** Drops all outputs, so that none is stored. */
  discardsOutput?: boolean;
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
  /** When the check next runs outside a round, or when its TTL next ticks or expires. */
  dueAt: number | null;
  /** How late the current run started. */
  lateMs: number;
  /** Decides when a running TTL has expired. Null if the agent sleeps. */
  expiry: StallAwareDeadline | null;
  /** The output of the last TTL update; "" before the first. */
  pushed: string;
  /** When to sync a deferred output change to the catalog. */
  deferredUntil: number | null;
  criticalSince: number | null;
  /** When to deregister the service if the check is still critical. */
  reapAt: number | null;
  /** The check's entry in the deadline heap. */
  deadline: HeapEntry<Entry> | null;
  isSlow: boolean;
  outputPaidAt: number | null;
  reasonPaidAt: number | null;
  /** When its last run ended. */
  ranAt: number | null;
  /** The state in the last `keep` effect. */
  kept: KeptCheck | null;
}

export class CheckScheduler {
  readonly #random: Random;
  readonly #updateIntervalMs: number;
  /** Null if the agent never sleeps. */
  readonly #rounds: RoundClock | null;
  readonly #offsetMs: number;
  readonly #discardsOutput: boolean;
  readonly #entries = new Map<string, Entry>();
  readonly #deadlines = new Heap<Entry>();
  #now = 0;
  #runs = 0;
  #dropped = 0;

  constructor(options: CheckSchedulerOptions) {
    this.#random = options.random;
    this.#updateIntervalMs = options.updateIntervalMs;
    this.#rounds = options.waking === undefined ? null : new RoundClock(options.waking);
    this.#offsetMs = options.waking?.offsetMs ?? 0;
    this.#discardsOutput = options.discardsOutput ?? false;
  }

  /** When the next `timeout` input is due, on the clock of `step`; null if no timer is needed. */
  get deadline(): number | null {
    return earliest(this.#deadlines.peek()?.at ?? null, this.#rounds?.next(this.#now) ?? null);
  }

  /** Number of checks. */
  get size(): number {
    return this.#entries.size;
  }

  /** Number of inputs dropped as late or invalid. */
  get dropped(): number {
    return this.#dropped;
  }

  /** When the checks with this interval last had their round. Null if the agent never sleeps. */
  previousRound(now: number, intervalMs: number): number | null {
    return this.#rounds?.previous(now, intervalMs) ?? null;
  }

  step(now: number, input: CheckInput): CheckEffect[] {
    const effects: CheckEffect[] = [];
    this.#now = now;
    switch (input.type) {
      case "add":
        this.#add(now, input, effects);
        break;
      case "remove":
        this.#remove(input.id, effects);
        break;
      case "run-now":
        this.#runNow(input.id, effects);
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
    const { id, serviceId, spec, status, output, kept = null, isDue = false, isElsewhere = false } = input;
    const old = this.#entries.get(id);
    const same = old !== undefined && isSameSpec(old.spec, spec) ? old : null;
    const running = input.isNewTry === true && (status === "critical" || spec.kind === "ttl") ? null : same;
    if (same === null) this.#remove(id, effects);
    else if (same.deadline !== null) this.#deadlines.cancel(same.deadline);
    const entry: Entry = {
      id,
      serviceId,
      spec,
      counter: same?.counter ?? new ResultCounter(spec, kept ?? undefined),
      status,
      output,
      run: same?.run ?? 0,
      dueAt: same?.dueAt ?? null,
      lateMs: same?.lateMs ?? 0,
      expiry: null,
      pushed: (same ?? kept)?.pushed ?? "",
      deferredUntil: kept?.deferredUntil ?? null,
      criticalSince: null,
      reapAt: null,
      deadline: null,
      isSlow: (same ?? kept)?.isSlow ?? false,
      outputPaidAt: (same ?? kept)?.outputPaidAt ?? null,
      reasonPaidAt: (same ?? kept)?.reasonPaidAt ?? null,
      ranAt: (same ?? kept)?.ranAt ?? null,
      kept: kept ?? old?.kept ?? null,
    };
    this.#entries.set(id, entry);
    if (isElsewhere) entry.dueAt = null;
    else if (spec.kind === "ttl" && running !== null) entry.expiry = running.expiry;
    else if (spec.kind === "ttl") entry.dueAt = resumedExpiry(now, kept, spec.ttlMs);
    else if (spec.kind === "alias") this.#run(entry, effects, same !== null);
    else if (same === null) this.#schedule(now, entry, isDue);
    if (running === null) this.#watchTtl(now, entry);
    const criticalSince = (running ?? kept)?.criticalSince ?? null;
    if (criticalSince !== null && status === "critical") this.#critical(entry, criticalSince);
    this.#place(entry, effects);
  }

  /** Plans the first run of a check that has an interval. */
  #schedule(now: number, entry: Entry, isDue: boolean): void {
    const { id, spec, ranAt } = entry;
    this.#rounds?.add(id, spec.intervalMs);
    if (isDue || (this.#rounds !== null && ranAt === null)) entry.dueAt = now;
    else if (this.#rounds === null) entry.dueAt = now + Math.floor(this.#random.float() * spec.intervalMs);
  }

  #remove(id: string, effects: CheckEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.delete(id);
    this.#rounds?.delete(id);
    if (entry.deadline !== null) this.#deadlines.cancel(entry.deadline);
    if (entry.run !== 0) effects.push({ type: "cancel", id, run: entry.run });
  }

  #runNow(id: string, effects: CheckEffect[]): void {
    const entry = this.#entries.get(id);
    if (entry === undefined || entry.spec.kind === "ttl" || entry.spec.kind === "alias") return;
    entry.lateMs = 0;
    this.#run(entry, effects, entry.run !== 0);
    this.#place(entry, effects);
  }

  /** Starts a run. A re-added alias must `restart` its watch, because its status was reset. */
  #run(entry: Entry, effects: CheckEffect[], restart = false): void {
    if (restart) effects.push({ type: "cancel", id: entry.id, run: entry.run });
    this.#runs += 1;
    entry.run = this.#runs;
    entry.dueAt = null;
    const run = { type: "run", id: entry.id, run: entry.run, spec: entry.spec } as const;
    effects.push(entry.isSlow ? { ...run, isSlow: true } : run);
  }

  #result(now: number, input: CheckInput & { type: "result" }, effects: CheckEffect[]): void {
    const entry = this.#entries.get(input.id);
    if (entry === undefined || entry.run === 0 || entry.run !== input.run || entry.spec.kind === "alias") {
      this.#dropped += 1;
      return;
    }
    entry.run = 0;
    if (this.#rounds === null) entry.dueAt = now + entry.spec.intervalMs - (entry.lateMs % entry.spec.intervalMs);
    const status = input.bypass ? input.status : entry.counter.count(input.status);
    if (status !== null) this.#showResult(now, entry, status, input.output, effects);
    entry.ranAt = now;
    entry.isSlow = input.isSlow ?? false;
    this.#place(entry, effects);
  }

  #showResult(now: number, entry: Entry, status: CheckStatus, output: string, effects: CheckEffect[]): void {
    if (this.#rounds === null) return this.#show(now, entry, status, output, effects);
    let shown = output;
    const isOutputOnly = status === entry.status && output !== entry.output && !this.#discardsOutput;
    if (isOutputOnly && entry.ranAt !== null && !this.#takesReason(now, entry, output)) {
      const paidAt = outputPaidAt(now, entry.outputPaidAt, this.#updateIntervalMs);
      if (paidAt === null) shown = entry.output;
      else entry.outputPaidAt = paidAt;
    }
    // The outputs are rationed already, and deferring one would cost a wake-up.
    this.#show(now, entry, status, shown, effects, true);
  }

  /** True if a check that keeps its status fails for a new reason, and its ration allows that. */
  #takesReason(now: number, entry: Entry, output: string): boolean {
    if (entry.status === "passing" || !isOtherReason(output, entry.output)) return false;
    const paidAt = reasonPaidAt(now, entry.reasonPaidAt, this.#updateIntervalMs);
    entry.reasonPaidAt = paidAt ?? entry.reasonPaidAt;
    return paidAt !== null;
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
    const { id, spec, dueAt } = entry;
    const output = this.#discardsOutput ? "" : pushedOutput(input.output, spec.outputBytesMax);
    const isRepeat =
      this.#rounds !== null && dueAt !== null && input.status === entry.status && output === entry.pushed;
    entry.pushed = output;
    entry.dueAt = isRepeat ? renewedExpiry(now, dueAt, spec.ttlMs) : now + spec.ttlMs;
    this.#watchTtl(now, entry);
    this.#show(now, entry, input.status, output, effects);
    if (this.#rounds === null) effects.push({ type: "renewed", id, status: input.status, output, ttlMs: spec.ttlMs });
    this.#place(entry, effects);
  }

  #watchTtl(now: number, entry: Entry): void {
    if (entry.spec.kind !== "ttl" || entry.dueAt === null || this.#rounds !== null) return;
    entry.expiry = new StallAwareDeadline(now, entry.dueAt - now, RENEWAL_WATCH_MS);
    entry.dueAt = entry.expiry.tickAt;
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
    if (this.#rounds === null) return;
    const { at, ids } = this.#rounds.take(now);
    for (const id of ids) {
      const entry = this.#entries.get(id) as Entry;
      if (entry.run === 0 && !hasRun(entry.ranAt, at, now)) this.#run(entry, effects);
    }
  }

  /** If the check is due, runs it or expires its TTL. */
  #due(now: number, entry: Entry, effects: CheckEffect[]): void {
    if (entry.dueAt === null || entry.dueAt > now) return;
    entry.lateMs = now - entry.dueAt > JITTER_MS ? now - entry.dueAt : 0;
    entry.dueAt = null;
    if (entry.spec.kind !== "ttl") this.#run(entry, effects);
    else if (entry.expiry?.tick(now) === false) entry.dueAt = entry.expiry.tickAt;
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
    said: string,
    effects: CheckEffect[],
    isNews: boolean = status !== entry.status,
  ): void {
    const output = this.#discardsOutput ? "" : said;
    // A check that starts as critical has not failed yet, so its first failure is told even if it looks the same.
    const beginsToFail = status === "critical" && entry.criticalSince === null;
    if (status !== "critical") {
      entry.criticalSince = null;
      entry.reapAt = null;
    } else if (beginsToFail) this.#critical(entry, now);
    if (status === entry.status && output === entry.output && !beginsToFail) return;
    const isFirstFailure = beginsToFail || (status === "critical" && entry.output === "");
    const isUrgent = isNews || isFirstFailure || this.#updateIntervalMs === 0 || this.#takesReason(now, entry, output);
    const sync = isUrgent ? "now" : "deferred";
    entry.status = status;
    entry.output = output;
    if (sync === "now") entry.deferredUntil = null;
    // Only many agents need to spread their syncs, and one that sleeps is alone.
    else
      entry.deferredUntil ??=
        now + Math.floor(this.#updateIntervalMs * (this.#rounds ? 1 : 0.5 + this.#random.float()));
    effects.push({ type: "status", id: entry.id, status, output, sync });
  }

  /** Records when the check turned critical, and schedules the deregistration of its service. */
  #critical(entry: Entry, since: number): void {
    entry.criticalSince = since;
    const { deregisterCriticalServiceAfterMs: afterMs } = entry.spec;
    if (afterMs > 0 && entry.serviceId !== "")
      entry.reapAt = nextSweep(since + afterMs + this.#offsetMs) - this.#offsetMs;
  }

  #keep(entry: Entry, effects: CheckEffect[]): void {
    const { id, spec, status, output, pushed, isSlow, criticalSince, deferredUntil, ranAt } = entry;
    const { outputPaidAt, reasonPaidAt } = entry;
    const times = { expiresAt: spec.kind === "ttl" ? entry.dueAt : null, outputPaidAt, reasonPaidAt };
    const kept = {
      kind: spec.kind,
      status,
      output,
      pushed,
      isSlow,
      criticalSince,
      deferredUntil,
      ranAt,
      ...times,
      ...entry.counter.counts,
    };
    if (entry.kept !== null && isSameKept(entry.kept, kept)) return;
    entry.kept = kept;
    effects.push({ type: "keep", id, kept });
  }

  /** Schedules the entry in the heap at its earliest deadline. */
  #place(entry: Entry, effects: CheckEffect[]): void {
    if (this.#rounds !== null) this.#keep(entry, effects);
    const at = earliest(earliest(entry.dueAt, entry.deferredUntil), entry.reapAt);
    if (entry.deadline !== null) {
      if (entry.deadline.at === at) return;
      this.#deadlines.cancel(entry.deadline);
    }
    entry.deadline = at === null ? null : this.#deadlines.push(at, entry);
  }
}

/** When a TTL expires, or null if it did before the sleep. A deployment may have shortened it. */
function resumedExpiry(now: number, kept: KeptCheck | null, ttlMs: number): number | null {
  if (kept === null || wasMissed(kept.expiresAt ?? now, now)) return now + ttlMs;
  return kept.expiresAt !== null && kept.expiresAt > now + 2 * ttlMs ? now + ttlMs : kept.expiresAt;
}

/** Returns the first sweep after `at`. Sweeps are aligned to the interval, so one wake-up serves many checks. */
function nextSweep(at: number): number {
  return (Math.floor(at / reapIntervalMs) + 1) * reapIntervalMs;
}

function earliest(a: number | null, b: number | null): number | null {
  return a === null || (b !== null && b < a) ? b : a;
}

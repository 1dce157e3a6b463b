// The leader runs the checks of the datacenter's URLs, with the scheduler and the probe that agents use.
import type { Agent } from "../../agent/agent.ts";
import { probe } from "../../agent/local/check-probe.ts";
import type { CheckOutcome } from "../../check/alias.ts";
import { boundedSpec } from "../../check/defaults-and-limits.ts";
import type { KeptCheck } from "../../check/kept-check.ts";
import { withoutHeaders } from "../../check/mask-passwords.ts";
import { type CheckEffect, type CheckInput, CheckScheduler } from "../../check/scheduler.ts";
import { type CheckSpec, isSameSpec } from "../../check/spec.ts";
import { MachineHost } from "../../host/machine-host.ts";
import type { Timer } from "../../host/timers.ts";
import type { Command } from "../../state/command.ts";
import { fold } from "../../state/row-key.ts";
import type { UrlCheck } from "../../state/tables/url-checks.ts";
import type { HealthCheck } from "../../types/records.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { UrlTurns } from "./check-turns.ts";

/** A new leader spreads its first runs over this time at most. It cannot know how long ago the last ones were. */
const FIRST_RUNS_MS = 5000;
const RETRY_MS = 1000;
/** A run that takes this long is slow. Slow checks get at most half of the runs that may be under way at once. */
const SLOW_MS = 1000;
/** The least time between two warnings that checks run late. */
const WARNINGS_MS = 60_000;
const NOT_CALLED: CheckOutcome = {
  status: "critical",
  output: "This URL came with another cluster's data, as in a rehearsal, and is not called. Register it again",
};

/** One check, while this server leads. */
interface Checked {
  readonly row: UrlCheck;
  /** False if the URL came with another cluster's data, as in a rehearsal. It is not called then. */
  readonly isOwn: boolean;
  firstRun: Timer | null;
  running: AbortController | null;
  hasRun: boolean;
  /** Its last run was slow. */
  isSlow: boolean;
  /** What the catalog should show. It counts once the check has run. */
  verdict: CheckOutcome | null;
  /** The catalog should also get the verdict's output, and not only its status. */
  isOutputDue: boolean;
  isWriting: boolean;
}

/** Runs the checks while this server leads. A new one is made for each term, and when the store is replaced. */
export class UrlChecker {
  readonly #agent: Agent;
  readonly #host: MachineHost<CheckInput, CheckEffect>;
  /** By folded ID. */
  readonly #checks = new Map<string, Checked>();
  readonly #stopped = new AbortController();
  readonly #isRestored: boolean;
  readonly #turns: UrlTurns;
  #warnAt = -Infinity;

  /** @param isRestored an operator has restored the store, so all its URLs are this cluster's to call. */
  constructor(agent: Agent, isRestored: boolean) {
    this.#isRestored = isRestored;
    const { platform, timers, random, config } = (this.#agent = agent);
    this.#turns = new UrlTurns(timers, platform);
    this.#host = new MachineHost<CheckInput, CheckEffect>({
      machine: new CheckScheduler({ random, updateIntervalMs: config.checkUpdateIntervalMs }),
      platform,
      timers,
      timeout: { type: "timeout" },
      perform: (effect) => this.#perform(effect),
      failed: (error) => agent.failed(error),
    });
    const rows = agent.server.state.urlChecks();
    for (const row of rows) this.#add(row, random.float() * Math.min(row.Spec.intervalMs, FIRST_RUNS_MS));
    if (rows.length > 0) void this.#claim();
  }

  /** The IDs of the checks whose first result is not in the catalog yet. */
  get unsettled(): string[] {
    const waiting = [...this.#checks.values()].filter((each) => (each.isOwn && !each.hasRun) || each.isWriting);
    return waiting.map(({ row }) => row.CheckID);
  }

  /** Follows a write of a check, or of its definition. */
  changed(checkId: string): void {
    const id = fold(checkId);
    const row = this.#agent.server.state.urlCheck(id);
    const known = this.#checks.get(id);
    if (row && known && isSameSpec(known.row.Spec, row.Spec) && known.isOwn === this.#owns(row))
      return void this.#write(known);
    this.#remove(id);
    if (row !== null) this.#add(row, 0);
  }

  /** Runs an instance's checks at once, as an agent does when its maintenance ends. */
  runNow(serviceId: string): void {
    for (const [id, { row }] of this.#checks)
      if (row.ServiceID === serviceId) this.#host.dispatch({ type: "run-now", id });
  }

  stop(): void {
    this.#stopped.abort();
    for (const id of this.#checks.keys()) this.#remove(id);
    this.#host.stop();
  }

  #owns({ Cluster }: UrlCheck): boolean {
    return this.#isRestored || Cluster === "" || Cluster === this.#agent.server.group.cluster;
  }

  #add(row: UrlCheck, delayMs: number): void {
    const { timers, server, config } = this.#agent;
    const id = fold(row.CheckID);
    const isOwn = this.#owns(row);
    const idle = { firstRun: null, running: null, hasRun: false, isSlow: false, isWriting: false };
    const checked: Checked = { ...idle, row, isOwn, verdict: isOwn ? null : NOT_CALLED, isOutputDue: !isOwn };
    this.#checks.set(id, checked);
    if (!isOwn) return void this.#write(checked);
    checked.firstRun = timers.after(delayMs, () => {
      const check = server.state.check(URL_NODE, id).value;
      if (check === null) return;
      const { spec } = boundedSpec(row.Spec, config.checkOutputBytesMax);
      const { ServiceID: serviceId, Status: status, Output: output } = check;
      checked.verdict = { status, output };
      this.#host.dispatch({ type: "add", id, serviceId, spec, status, output, kept: keptOf(check, spec), isDue: true });
    });
  }

  #remove(id: string): void {
    const checked = this.#checks.get(id);
    if (checked === undefined) return;
    this.#checks.delete(id);
    this.#agent.timers.cancel(checked.firstRun);
    checked.running?.abort();
    this.#host.dispatch({ type: "remove", id });
  }

  #perform(effect: CheckEffect): void {
    if (effect.type === "deregister-service") {
      const command: Command = { type: "catalog.deregister", node: URL_NODE, serviceId: effect.serviceId, checkId: "" };
      // The scheduler asks again if this fails.
      return void this.#propose(command, "critical for too long");
    }
    const checked = this.#checks.get(effect.id);
    if (checked === undefined) return;
    if (effect.type === "run") this.#queue(checked, effect);
    else if (effect.type === "cancel") checked.running?.abort();
    else if (effect.type === "status") {
      checked.verdict = effect;
      checked.isOutputDue ||= effect.sync === "now";
      void this.#write(checked);
    }
  }

  #queue(checked: Checked, effect: CheckEffect & { type: "run" }): void {
    const { timers, server, log } = this.#agent;
    const { signal } = (checked.running = new AbortController());
    const service = server.state.instance(URL_NODE, checked.row.ServiceID)?.Service;
    const dueAt = timers.now;
    const start = (): Promise<void> => {
      if (timers.now - dueAt > effect.spec.intervalMs && timers.now >= this.#warnAt) {
        this.#warnAt = timers.now + WARNINGS_MS;
        const remedy = "shorten their timeouts, lengthen their intervals, or give the servers more memory and CPU";
        log.warn(`The checks of URLs run late: ${remedy}`, { check: checked.row.CheckID });
      }
      return this.#run(checked, effect, signal);
    };
    this.#turns.add({ groups: [`service ${service}`, ...(checked.isSlow ? ["slow"] : [])], start }, signal);
  }

  async #run(checked: Checked, { id, run, spec }: CheckEffect & { type: "run" }, signal: AbortSignal): Promise<void> {
    const { timers } = this.#agent;
    const startedMs = timers.now;
    const outcome = await probe(spec, this.#agent, signal);
    if (signal.aborted) return;
    checked.isSlow = timers.now - startedMs >= SLOW_MS;
    const isDiscarded = this.#agent.reloaded.discardCheckOutput;
    const output = isDiscarded ? "" : withoutHeaders(outcome.output, checked.row.Spec.headers);
    checked.hasRun = true;
    this.#host.dispatch({ type: "result", id, run, ...outcome, output });
    // The scheduler reports only changes, but somebody may have written another status to the catalog.
    void this.#write(checked);
  }

  /** Writes the verdict until the catalog has it. */
  async #write(checked: Checked): Promise<void> {
    if (checked.isWriting || this.#unwritten(checked) === null) return;
    checked.isWriting = true;
    await this.#turns.toWrite();
    for (let command; (command = this.#unwritten(checked)) !== null;) {
      const { verdict } = checked;
      await this.#propose(command, "URL check");
      if (verdict === checked.verdict && this.#unwritten(checked) !== null)
        await this.#pause().then(() => this.#turns.toWrite());
    }
    checked.isWriting = false;
  }

  #unwritten(checked: Checked): Command | null {
    const { row, verdict } = checked;
    if (checked.isOwn && !checked.hasRun) return null;
    const stored = this.#agent.server.state.check(URL_NODE, row.CheckID).value;
    if (verdict === null || stored === null || this.#checks.get(fold(row.CheckID)) !== checked) return null;
    if (stored.Output === verdict.output) checked.isOutputDue = false;
    if (stored.Status === verdict.status && !checked.isOutputDue) return null;
    return resultCommand(stored, verdict);
  }

  /**
   * Records that the checks of a restore or a rebuild are this cluster's. Only a released check, whose `Cluster` is "",
   * can be claimed. So those that name another cluster are released first.
   */
  async #claim(): Promise<void> {
    const { server, timers } = this.#agent;
    // Nothing may be proposed while an entry is applied.
    await timers.sleep(0);
    while (!this.#stopped.signal.aborted) {
      const { cluster } = server.group;
      const due = server.state.urlChecks().filter((row) => row.Cluster !== cluster && this.#owns(row));
      if (due.length === 0) return;
      const to = due.some(({ Cluster }) => Cluster !== "") ? "" : cluster;
      if (to !== undefined) await this.#propose({ type: "url.hand-over", cluster: to }, "restored URLs");
      await this.#pause();
    }
  }

  #pause(): Promise<unknown> {
    return this.#agent.timers.sleep(RETRY_MS, this.#stopped.signal);
  }

  async #propose(command: Command, reason: string): Promise<void> {
    const { server, log } = this.#agent;
    if (this.#stopped.signal.aborted || server.state.isFrozen) return;
    try {
      await server.write(command, reason);
    } catch (error) {
      if (server.leading) log.warn("failed to record the result of a URL's check", { error });
    }
  }
}

/** Gives a stored check a result. It compares the check's index, so it brings back no removed check. */
export function resultCommand(stored: HealthCheck, { status, output }: CheckOutcome): Command {
  const { CreateIndex: _created, ModifyIndex: index, ...rest } = stored;
  const check = { ...rest, Status: status, Output: output };
  return { type: "txn", operations: [{ kind: "check", verb: "cas", check, index }] };
}

/** The thresholds go on from the stored status, so that one odd result after an election changes nothing. */
function keptOf({ Status: status, Output: output }: HealthCheck, spec: CheckSpec): KeptCheck | undefined {
  // It has never run, so its first result counts at once.
  if (output === "" && status === "critical") return undefined;
  const counts = status === "critical" ? { successes: 0, failures: spec.failuresBeforeCritical } : { failures: 0 };
  const times = { expiresAt: null, criticalSince: null, deferredUntil: null, outputPaidAt: null, ranAt: null };
  return { kind: "http", status, output, pushed: "", isSlow: false, ...counts, ...times };
}

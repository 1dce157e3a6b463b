// Takes findings, and gets them to the receivers: it drives the machine, writes its decisions, and runs the outboxes.
import { entry } from "../../../causes/catalog.ts";
import { MachineHost } from "../../../host/machine-host.ts";
import type { Change } from "../../../state/change.ts";
import { uuid } from "../../../util/bytes.ts";
import { messageOf } from "../../../util/error-reason.ts";
import type { FindingOutcome } from "../logic/finding.ts";
import { type AlertEffect, type AlertInput, AlertMachine, type Decision } from "../logic/machine.ts";
import { type AlertTiming, WRITE_RETRY_MS } from "../logic/machine.ts";
import { recordOf } from "../logic/record.ts";
import { changesBefore } from "./change-before.ts";
import type { AlertHost, AlertStore } from "./host.ts";
import { AlertOutbox } from "./outbox.ts";
import { ownEnding } from "./own-trouble.ts";

/** The alerts of one ledger, which is the store that keeps them: the replicated one, or that of `unrecorded.ts`. */
export class AlertDispatcher {
  readonly machine: AlertMachine;
  readonly outboxes: Map<string, AlertOutbox> = new Map();
  readonly #host: AlertHost;
  readonly #ledger: AlertStore;
  readonly #driver: MachineHost<AlertInput, AlertEffect>;
  readonly #stopping = new AbortController();
  #failure = { reason: "", untilMs: 0 };

  constructor(host: AlertHost, ledger: AlertStore) {
    const { platform, timers } = host.agent;
    const { times } = ledger;
    this.#host = host;
    this.#ledger = {
      ...ledger,
      write: (command) => ledger.write(command).catch((error: unknown) => this.#failed(error)),
    };
    this.machine = new AlertMachine(this.#timing(), ledger.state().alerts(), times?.entries());
    this.#driver = new MachineHost({
      machine: this.machine,
      platform,
      timers,
      timeout: { type: "timeout" },
      lasting: true,
      perform: (effect) => {
        if (effect.type === "record") void this.#record(effect.decisions);
        else if (effect.sinceMs === null) times?.delete(effect.name);
        else times?.set(effect.name, effect.sinceMs);
      },
      failed: (error) => {
        this.#failure = { reason: "a bug has stopped alerting", untilMs: Infinity };
        host.log.error("alerts have stopped: this is a bug", { error });
      },
    });
    const waiting = ledger
      .state()
      .alertMessages()
      .map(({ Receiver }) => Receiver);
    for (const name of new Set([...this.#timing().receivers, ...waiting])) this.#outbox(name).plan();
  }

  /** Why the ledger takes no writes now, or "". */
  get failure(): string {
    return this.#host.agent.timers.now < this.#failure.untilMs ? this.#failure.reason : "";
  }

  found(found: readonly FindingOutcome[]): void {
    this.#driver.dispatch({ type: "found", found });
  }

  /** Takes the changes of a write to the ledger. */
  changed(changes: readonly Change[]): void {
    const alerts = changes.flatMap((each) => (each.table === "alerts" ? [[each.key, each.after] as const] : []));
    const names = changes.flatMap((each) => (each.table === "alertMessages" && each.after?.Receiver) || []);
    if (alerts.length > 0) this.#driver.dispatch({ type: "stored", alerts });
    for (const name of new Set(names)) this.#outbox(name).plan();
  }

  /** Takes the host's new settings. Everything must be found again after that. */
  reload(): void {
    const timing = this.#timing();
    this.#driver.dispatch({ type: "settings", timing });
    for (const name of new Set([...timing.receivers, ...this.outboxes.keys()])) this.#outbox(name).hurry();
  }

  stop(): void {
    this.#driver.stop();
    this.#stopping.abort();
    for (const outbox of this.outboxes.values()) outbox.plan();
  }

  #timing(): AlertTiming {
    const { afterMs, clearAfterMs, receivers } = this.#host.settings;
    // A server that sleeps does its work at round times, so an alert often falls due at the same moment as a change.
    // One more millisecond makes the alert come second, as it does after a wake-up.
    const untied = (ms: number): number => (this.#ledger.times && ms > 0 ? ms + 1 : ms);
    return {
      afterMs: untied(this.#ledger.afterMs ?? afterMs),
      clearAfterMs: untied(clearAfterMs),
      receivers: receivers.map(({ name }) => name),
    };
  }

  #outbox(name: string): AlertOutbox {
    return entry(this.outboxes, name, () => new AlertOutbox(this.#host, this.#ledger, name, this.#stopping.signal));
  }

  #failed(error: unknown): never {
    const { agent, log } = this.#host;
    if (this.failure === "" && !this.#stopping.signal.aborted)
      log.error("failed to record alerts, will retry", { error });
    // The failure expires by itself, because only a later write could show that it is over, and there may be none.
    this.#failure = { reason: messageOf(error), untilMs: agent.timers.now + 3 * WRITE_RETRY_MS };
    throw error;
  }

  async #record(decisions: readonly Decision[]): Promise<void> {
    const { agent, settings, log } = this.#host;
    const { platform, timers } = agent;
    const wallMs = platform.wall();
    // This lasting timer does nothing but wake a Durable Object that is dropped from memory before the write.
    const guard = timers.after(WRITE_RETRY_MS, () => {}, true);
    let isOk = false;
    try {
      const changes = await changesBefore(agent, decisions, wallMs);
      if (this.#stopping.signal.aborted) return;
      const command = recordOf(decisions, {
        state: this.#ledger.state(),
        receivers: settings.receivers,
        hasRoutes: agent.config.connect.enabled,
        wallMs,
        changes,
        newId: () => uuid(platform.random(16)),
        isRetired: (name) => this.#host.absences.isRetired(name),
        ownEnding: (name, after) => ownEnding(agent, name, after),
      });
      const dropped = Number(await this.#ledger.write(command));
      isOk = true;
      if (dropped === 0) return;
      this.#host.dropped.add(dropped);
      log.error("dropped the oldest alerts, because a receiver's queue is full", { messages: dropped });
    } catch (error) {
      if (this.failure === "") log.error("failed to record alerts: this is a bug", { error });
    } finally {
      timers.cancel(guard);
      this.#driver.dispatch({ type: "recorded", isOk });
    }
  }
}

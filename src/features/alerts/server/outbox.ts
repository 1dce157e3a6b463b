// Sends one receiver's messages in order, one request at a time. A message leaves its queue only after the receiver has
// answered, so a new leader sends it again.
import type { ReceiverConfig } from "../../../config/alerts.ts";
import type { Timer } from "../../../host/timers.ts";
import type { AlertMessage, QueuedMessage } from "../../../state/tables/alert-messages.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import type { Counter } from "../../../util/metric-instruments.ts";
import { BATCH_MAX, postOf } from "../logic/formats.ts";
import { WRITE_RETRY_MS } from "../logic/machine.ts";
import type { AlertHost, AlertStore } from "./host.ts";
import { type DeliveryResult, send, SEND_MS } from "./send.ts";

/**
 * So that a burst of alerts makes one post, a chat message waits until nothing more has come for this long, but for
 * `STORM_MS_MAX` at most.
 */
const STORM_MS = 5000;
const STORM_MS_MAX = 30_000;
const PAUSE_MS_MAX = 300_000;
const DAY_MS = 86_400_000;
/** A message is given up after a day, but only after this many attempts, in case the clock has jumped ahead. */
const ATTEMPTS_MIN = 24;
/** How often open alerts are sent again to Alertmanager, which resolves an alert that is not repeated. */
const REPEAT_MS = 60_000;

/** The error of messages for a receiver that this server does not have. */
export const UNKNOWN_RECEIVER = "the leader's configuration has no such receiver";

/** An attempt, with its time in epoch milliseconds. */
type TimedAttempt = DeliveryResult & { atMs: number };

/**
 * The messages at the start of the queue that are a day old, and may be given up. Leaders' clocks differ, so a recent
 * message is kept even if a later one seems old. One from more than a day ahead has no known age, and is given up with
 * the next old one.
 */
function expired(queue: readonly QueuedMessage[], wallMs: number): QueuedMessage[] {
  let count = 0;
  for (const [at, { Time }] of queue.entries()) {
    if (Time + DAY_MS <= wallMs) count = at + 1;
    else if (Time < wallMs + DAY_MS) break;
  }
  return queue.slice(0, count);
}

/** The deliveries to one receiver. */
export class AlertOutbox {
  readonly #host: AlertHost;
  readonly #ledger: AlertStore;
  readonly #name: string;
  readonly #signal: AbortSignal;
  readonly #counters: Record<DeliveryResult["outcome"], Counter>;
  /** The earliest times of the next attempt and of the next repeat. */
  readonly #times = { pause: -Infinity, repeat: -Infinity };
  #timer: Timer | null = null;
  #isBusy = false;
  #last: TimedAttempt | null = null;

  /** @param signal ends its work. Call `plan` after that, to cancel its timer. */
  constructor(host: AlertHost, ledger: AlertStore, name: string, signal: AbortSignal) {
    this.#host = host;
    this.#ledger = ledger;
    this.#name = name;
    this.#signal = signal;
    const counter = (metric: string, help: string): Counter =>
      host.agent.metrics.counter(metric, help, [["receiver", name]]);
    this.#counters = {
      delivered: counter("alerts.delivered", "Messages that a receiver of alerts accepted"),
      failed: counter("alerts.failed", "Messages that a receiver of alerts refused, or that were given up after a day"),
      retry: counter("alerts.retries", "Failed attempts to reach a receiver of alerts, which are repeated"),
    };
    for (const kind of ["pause", "repeat"] as const)
      this.#times[kind] = ledger.times?.get(`${kind}/${name}`) ?? -Infinity;
  }

  /** The latest attempt. */
  get last(): TimedAttempt | null {
    const stored = this.#last === null ? this.#ledger.attempts?.get(this.#name) : undefined;
    return stored === undefined ? this.#last : (JSON.parse(text(stored)) as TimedAttempt);
  }

  /** Ends a pause, because a reload may have fixed the receiver. */
  hurry(): void {
    this.#wait("pause", 0);
    this.plan();
  }

  /** Sets the timer for the next request. Call it when the queue has changed. */
  plan(): void {
    const { timers } = this.#host.agent;
    if (this.#isBusy && !this.#signal.aborted) return;
    timers.cancel(this.#timer);
    const atMs = this.#signal.aborted ? null : this.#dueMs();
    this.#timer = atMs === null ? null : timers.at(Math.max(timers.now, atMs), () => void this.#run(), true);
  }

  get #receiver(): ReceiverConfig | undefined {
    return this.#host.settings.receivers.find(({ name }) => name === this.#name);
  }

  #dueMs(): number | null {
    const { platform } = this.#host.agent;
    const queue = this.#ledger.state().alertMessages(this.#name);
    const { pause, repeat } = this.#times;
    const format = this.#receiver?.format;
    const [first] = queue;
    if (first === undefined)
      return format === "alertmanager" && this.#open().length > 0 ? Math.max(pause, repeat) : null;
    // The next leader may have the receiver, so its messages wait as for one that is down.
    if (format === undefined) return platform.now() + first.Time + DAY_MS - platform.wall();
    const holdMs = Math.min(queue.at(-1)!.Time + STORM_MS, first.Time + STORM_MS_MAX) - platform.wall();
    // A longer time means that the clock was set back.
    return Math.max(pause, platform.now() + (format === "slack" && holdMs <= 2 * STORM_MS ? holdMs : 0));
  }

  #wait(kind: "pause" | "repeat", ms: number): void {
    const { times } = this.#ledger;
    this.#times[kind] = this.#host.agent.timers.now + ms;
    if (ms > 0) times?.set(`${kind}/${this.#name}`, this.#times[kind]);
    else times?.delete(`${kind}/${this.#name}`);
  }

  async #run(): Promise<void> {
    const { timers } = this.#host.agent;
    this.#isBusy = true;
    // This lasting timer does nothing but wake a Durable Object that is dropped from memory during the request.
    this.#timer = timers.after(2 * SEND_MS, () => {}, true);
    const queue = this.#ledger.state().alertMessages(this.#name);
    try {
      await (queue.length > 0 ? this.#deliver(queue) : this.#repeat());
    } catch (error) {
      this.#host.log.error("failed to send alerts: this is a bug", { receiver: this.#name, error });
      this.#wait("pause", PAUSE_MS_MAX);
    }
    this.#isBusy = false;
    this.plan();
  }

  async #deliver(queue: readonly QueuedMessage[]): Promise<void> {
    const { agent, log } = this.#host;
    const receiver = this.#receiver;
    const name = this.#name;
    const first = queue[0]!;
    let batch = queue.slice(0, receiver === undefined ? 1 : BATCH_MAX[receiver.format]);
    const attempts = first.Attempts + 1;
    const attempt = receiver && (await this.#post(receiver, batch, first.Dropped));
    if (this.#signal.aborted) return;
    let outcome = attempt?.outcome ?? "failed";
    const error = attempt?.error ?? UNKNOWN_RECEIVER;
    const old = expired(queue, agent.platform.wall());
    if (outcome === "retry" && receiver === this.#receiver)
      this.#wait("pause", Math.max(attempt!.pauseMs, backoffMs(first.Attempts, 1000, PAUSE_MS_MAX)));
    if (old.length > 0 && (receiver === undefined || (outcome === "retry" && attempts >= ATTEMPTS_MIN))) {
      outcome = "failed";
      batch = old;
    }
    this.#counters[outcome].add(outcome === "retry" ? 1 : batch.length);
    const fields = { receiver: name, messages: batch.length, attempts, error };
    if (outcome === "failed") log.error("gave up sending alerts", fields);
    else if (outcome === "retry") log.warn("failed to send alerts, will retry", fields);
    const command = {
      type: "alert.sent",
      receiver: name,
      through: batch.at(-1)!.ID,
      outcome,
      attempts,
      error,
    } as const;
    // If the result cannot be recorded, retry only that write. Sending again would repeat the message.
    while (!this.#signal.aborted) {
      if (
        await this.#ledger.write(command).then(
          () => true,
          () => false,
        )
      )
        return;
      await agent.timers.sleep(WRITE_RETRY_MS, this.#signal);
    }
  }

  async #repeat(): Promise<void> {
    const receiver = this.#receiver;
    const open = this.#open();
    this.#wait("repeat", REPEAT_MS);
    if (receiver === undefined) return;
    while (open.length > 0) {
      const { outcome, error, pauseMs } = await this.#post(receiver, open.splice(0, BATCH_MAX.alertmanager), 0);
      if (this.#signal.aborted) return;
      if (outcome === "delivered") continue;
      this.#counters.retry.add(1);
      this.#host.log.warn("failed to repeat the open alerts", { receiver: this.#name, error });
      return this.#wait("pause", pauseMs);
    }
  }

  /** The alerts that the receiver knows to be open, as messages. */
  #open(): AlertMessage[] {
    const same = { Receiver: this.#name, Event: "opened", Was: "", Ending: "", Time: 0 } as const;
    return this.#ledger
      .state()
      .alerts()
      .flatMap((alert) => {
        const told = alert.Told.find(({ Receiver }) => Receiver === this.#name);
        return told === undefined ? [] : { ...alert, ...same, Alert: alert.ID, Severity: told.Severity };
      });
  }

  async #post(receiver: ReceiverConfig, messages: readonly AlertMessage[], dropped: number): Promise<DeliveryResult> {
    const { agent, settings } = this.#host;
    const from = { datacenter: agent.datacenter, pageUrl: settings.pageUrl, wallMs: agent.platform.wall() };
    const attempt = await send(agent, postOf(receiver, messages, dropped, from), this.#signal);
    this.#last = { ...attempt, atMs: from.wallMs };
    if (!this.#signal.aborted) this.#ledger.attempts?.set(this.#name, utf8(JSON.stringify(this.#last)), 0);
    return attempt;
  }
}

// Compares alerts with what the committed log says about nodes and services. It does not use the model of causes.
import type { AlertMessage } from "../../../src/state/tables/alert-messages.ts";
import type { Committed, Reference } from "../check/reference.ts";
import type { World } from "../world.ts";
import { type Inboxes, isUnrecorded, ORDER, type Webhook } from "./inboxes.ts";
import { type AlertTimes, RECEIVERS } from "./receivers.ts";
import { subjectOf } from "./troubles.ts";

export const DELIVERED = "every lasting problem is delivered";
const MOSTLY = "a service that is mostly down is told";
const PASSING = "no passing service alerts";
const ENDED = "an alert closes only for its true reason";

/** A new leader starts the clocks again, so only time under one leader counts, in which it keeps committing. */
const GAP_MS = 2000;
/** For a look at the catalog, a search of the journal, and a write that fails once. */
const SLACK_MS = 15_000;

interface Trouble {
  status: string;
  sinceMs: number;
  /** Every status since it first failed. A removal is "gone". */
  readonly seen: Set<string>;
}

export class Truth {
  readonly #world: World;
  readonly #reference: Reference;
  readonly #inboxes: Inboxes;
  readonly #afterMs: number;
  readonly #troubles = new Map<string, Trouble>();
  /** The nodes and services that a failing check has ever affected. */
  readonly #affected = new Set<string>();
  /** The committed messages that each receiver has not accepted yet. */
  readonly #owed = new Map<string, AlertMessage[]>(RECEIVERS.map(({ name }) => [name, []]));
  /**
   * By how much each service's time without a healthy instance exceeds its time with one, in the worst window up to
   * now.
   */
  readonly #downMs = new Map<string, number>();
  readonly #isDown = new Set<string>();
  #steady = { term: 0, sinceMs: 0, lastMs: 0 };

  constructor(world: World, reference: Reference, inboxes: Inboxes, { afterMs }: AlertTimes) {
    this.#world = world;
    this.#reference = reference;
    this.#inboxes = inboxes;
    this.#afterMs = afterMs;
    reference.onCommitted((committed) => this.#committed(committed));
    inboxes.onWebhook = (receiver, id, webhook) => this.#arrived(receiver, id, webhook);
  }

  /** Describes a committed message that a webhook or the chat never got, or returns null. */
  undelivered(): string | null {
    const [lost] = [...this.#owed.get("hook")!, ...this.#owed.get("eager")!, ...this.#unsaid()];
    return lost === undefined ? null : `${lost.Receiver} never got ${lost.ID}: ${lost.Summary}`;
  }

  /** The chat's messages that no line has, after the line of the previous message of the same alert. */
  #unsaid(): AlertMessage[] {
    const { chat } = this.#inboxes;
    // A long message only counts its last causes.
    if (chat.some((line) => /^\d+ more alert/.test(line))) return [];
    const places = new Map<string, number>();
    return this.#owed.get("chat")!.filter(({ Alert, Summary }) => {
      const place = chat.findIndex((line, at) => at > (places.get(Alert) ?? -1) && line.includes(Summary));
      places.set(Alert, place);
      return place < 0;
    });
  }

  #committed({ entry: { term }, changes, atMs }: Committed): void {
    const { state } = this.#reference;
    for (const change of changes) {
      if (change.table === "alertMessages" && change.before === null && change.after !== null)
        this.#owed.get(change.after.Receiver)!.push(change.after);
      if (change.table !== "checks") continue;
      const check = (change.after ?? change.before)!;
      const subject = subjectOf(check);
      const status = change.after?.Status ?? "gone";
      if (status === "critical" || status === "warning") {
        this.#affected.add(check.ServiceID === "" ? `node/${check.Node}` : `service/${check.ServiceName}`);
        if (check.CheckID === "serfHealth") this.#affected.add("service/consul");
      }
      if (subject === null || (status === "passing" && !this.#troubles.has(subject))) continue;
      const trouble = this.#troubles.get(subject) ?? { status: "", sinceMs: 0, seen: new Set() };
      if (trouble.status !== status)
        this.#troubles.set(subject, { status, sinceMs: atMs, seen: trouble.seen.add(status) });
    }
    const steady = this.#steady;
    const isSame = steady.term === term && atMs - steady.lastMs <= GAP_MS && state.formatVersion >= 3;
    this.#steady = { term, sinceMs: isSame ? steady.sinceMs : atMs, lastMs: atMs };
    // A crash loop itself writes every few seconds.
    const isLed = steady.term === term && atMs - steady.lastMs <= 3 * GAP_MS && state.formatVersion >= 3;
    this.#weigh(isLed ? atMs - steady.lastMs : null);
    for (const [subject, { status, sinceMs }] of this.#troubles) {
      const lastedMs = atMs - Math.max(sinceMs, this.#steady.sinceMs);
      if (status !== "critical" || lastedMs < this.#afterMs + SLACK_MS) continue;
      const alert = state.alerts().find(({ Kind, Name }) => `${Kind}/${Name}` === subject);
      if (alert?.Told.length !== RECEIVERS.length)
        this.#world.found(DELIVERED, `${subject} has been critical for ${Math.round(lastedMs)} ms under one leader`);
    }
  }

  /** @param passedMs null starts all windows again. */
  #weigh(passedMs: number | null): void {
    const { state } = this.#reference;
    for (const subject of this.#troubles.keys()) {
      if (!subject.startsWith("service/")) continue;
      const name = subject.slice("service/".length);
      const isTold = state.alerts().some(({ Name }) => Name === name);
      const before = this.#downMs.get(name) ?? 0;
      // The leader looks twice a second, so it may take a break for longer than it was.
      const downMs =
        passedMs === null || isTold ? 0 : Math.max(0, before + (this.#isDown.has(name) ? 1 : -2) * passedMs);
      this.#downMs.set(name, downMs);
      if (downMs > this.#afterMs + SLACK_MS)
        this.#world.found(MOSTLY, `${name} was down ${Math.round(downMs)} ms longer than up`);
      const instances = state.healthService(name).value;
      if (instances.length > 0 && instances.every(({ Checks }) => Checks.some(({ Status }) => Status === "critical")))
        this.#isDown.add(name);
      else this.#isDown.delete(name);
    }
  }

  #arrived(receiver: string, id: string, { type, data }: Webhook): void {
    const world = this.#world;
    const subject = `${data.kind}/${data.name}`;
    if (isUnrecorded(subject)) return;
    if (data.kind !== "datacenter" && !this.#affected.has(subject))
      world.found(PASSING, `${receiver} got ${type} for ${subject}`);
    const next = this.#owed.get(receiver)!.shift();
    if (`msg_${next?.ID}` !== id)
      world.found(ORDER, `${receiver} got ${id} about ${subject}, but the next committed message is ${next?.ID}`);
    const seen = this.#troubles.get(subject)?.seen;
    const needed = { recovered: "passing", gone: "gone", improved: "warning" }[data.ending ?? ""];
    // Callers are served again when only healthy instances remain.
    const isServed =
      data.ending === "recovered" && seen?.has("gone") && this.#reference.state.countInstances(data.name, false) > 0;
    if (!isServed && seen !== undefined && data.ending !== undefined && !seen.has(needed ?? ""))
      world.found(ENDED, `${subject} closed as ${data.ending}, but has only been ${[...seen].join(", ")}`);
  }
}

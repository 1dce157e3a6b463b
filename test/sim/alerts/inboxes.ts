// What the receivers have learned, from their requests alone. It checks the order and the ids of webhooks.
import type { World } from "../world.ts";
import type { Accepted } from "./receivers.ts";

/** The body of a webhook. */
export interface Webhook {
  readonly type: string;
  readonly timestamp: string;
  readonly data: { id: string; kind: string; name: string; severity: string; ending?: string };
}

interface ManagerAlert {
  readonly labels: Record<string, string>;
  readonly endsAt?: string;
}

export const ORDER = "a closing follows its opening";
const SAME_ID = "a repeat has the same id";

/** A server sends these from its memory, so each has its own, and a crash loses the closing. */
export const isUnrecorded = (subject: string): boolean => /^datacenter\/(?:leader|storage)$/.test(subject);

export class Inboxes {
  /** Called for the first arrival of each webhook. */
  onWebhook: (receiver: string, id: string, webhook: Webhook) => void = () => {};
  /** The lines of the chat, in order. */
  readonly chat: string[] = [];
  readonly #world: World;
  /** The subjects of the alerts that each receiver takes to be open, by the alert's id or labels. */
  readonly #open = new Map<string, Map<string, string>>();
  readonly #bodies = new Map<string, string>();
  readonly #ids = new Map<string, string>();

  constructor(world: World) {
    this.#world = world;
  }

  /** The subjects that a webhook or Alertmanager takes to be in trouble. */
  openAt(receiver: string): string[] {
    return [...this.#openOf(receiver).values()].filter((subject) => !isUnrecorded(subject));
  }

  take(accepted: Accepted): void {
    if (accepted.receiver === "chat") this.chat.push(...(JSON.parse(accepted.body).text as string).split("\n"));
    else if (accepted.receiver === "manager") this.#ofManager(accepted);
    else this.#ofWebhook(accepted);
  }

  #openOf(receiver: string): Map<string, string> {
    if (!this.#open.has(receiver)) this.#open.set(receiver, new Map());
    return this.#open.get(receiver)!;
  }

  #ofManager({ receiver, body, isOvertaken }: Accepted): void {
    // Such a request may fire an alert again, until Alertmanager's own timeout resolves it.
    if (isOvertaken) return;
    const open = this.#openOf(receiver);
    for (const { labels, endsAt } of JSON.parse(body) as ManagerAlert[]) {
      const kind = ["node", "service"].find((each) => each in labels);
      if (endsAt !== undefined) open.delete(JSON.stringify(labels));
      else open.set(JSON.stringify(labels), `${kind ?? "datacenter"}/${labels[kind ?? "problem"]}`);
    }
  }

  #ofWebhook({ receiver, id, body }: Accepted): void {
    const world = this.#world;
    const text = `${receiver} ${body}`;
    if ((this.#ids.get(text) ?? id) !== id) world.found(SAME_ID, `${text} came as ${this.#ids.get(text)} and ${id}`);
    if ((this.#bodies.get(id) ?? text) !== text) world.found(SAME_ID, `${id} was ${this.#bodies.get(id)} and ${text}`);
    if (this.#bodies.has(id)) return void world.fire("alert-repeated");
    this.#ids.set(text, id);
    this.#bodies.set(id, text);

    const webhook = JSON.parse(body) as Webhook;
    const { type, data } = webhook;
    const open = this.#openOf(receiver);
    const subject = `${data.kind}/${data.name}`;
    if (type !== "alert.opened" && !open.has(data.id)) world.found(ORDER, `it is not open: ${text}`);
    if (type === "alert.opened" && this.openAt(receiver).includes(subject))
      world.found(ORDER, `it is open already: ${text}`);
    if (type === "alert.closed") open.delete(data.id);
    else open.set(data.id, subject);
    world.fire(data.ending === undefined ? type.replace(".", "-") : `alert-${data.ending}`);
    this.onWebhook(receiver, id, webhook);
  }
}

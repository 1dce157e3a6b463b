// What a site's receiver of alerts has been told, in words.
import { type Message, WebhookReceiver } from "../../support/webhook-receiver.ts";

export class Receiver extends WebhookReceiver {
  /** The messages that it has accepted, without repeats. */
  get #messages(): Message[] {
    return [...new Map(this.arrivals.map(({ headers, body }) => [headers["webhook-id"], JSON.parse(body)])).values()];
  }

  /** Each message as a line, such as "opened web: web is critical on 1 of 2 instances." */
  get lines(): string[] {
    return this.#messages.map(({ type, data }) => `${type.slice(6)} ${data.name}: ${data.summary}`);
  }

  /** The names of the alerts that were opened, and not closed. */
  get open(): string[] {
    const last = new Map(this.#messages.map((message) => [message.data.id, message]));
    return [...last.values()].filter(({ type }) => type !== "alert.closed").map(({ data }) => data.name);
  }
}

// A receiver of alerts on a real socket. The `standardwebhooks` package verifies its requests.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { Webhook } from "standardwebhooks";
import { eventually } from "./eventually.ts";

const SECRET = `whsec_${Buffer.from(Array.from({ length: 32 }, (_, at) => 255 - 7 * at)).toString("base64")}`;

/** A request as it arrived. */
export interface Arrival {
  readonly headers: Record<string, string>;
  readonly body: string;
}

/** A verified message, with its `webhook-id`. */
export interface Message {
  readonly id: string;
  readonly type: string;
  readonly data: Record<string, string>;
}

/** @throws unless the signature is right */
export function verified({ headers, body }: Arrival, secret: string = SECRET): Message {
  return { ...(new Webhook(secret).verify(body, headers) as Message), id: headers["webhook-id"]! };
}

export class WebhookReceiver {
  /** The requests that it has not refused. */
  readonly arrivals: Arrival[] = [];
  /** It refuses its next requests with these statuses. */
  readonly statuses: number[] = [];
  /** While this is false, requests get no reply. */
  answers = true;
  url = "";

  static start(t: TestContext): Promise<WebhookReceiver> {
    return new WebhookReceiver().listen(t, "127.0.0.1");
  }

  async listen(t: TestContext, address: string): Promise<this> {
    const server = createServer((request, response) => {
      const arrived = (body: string): void => {
        response.statusCode = this.statuses.shift() ?? 200;
        if (response.statusCode === 200) this.arrivals.push({ headers: request.headers as Arrival["headers"], body });
        if (this.answers) response.end();
      };
      text(request).then(arrived, () => {});
    });
    await once(server.listen(0, address), "listening");
    t.after(() => server.close().closeAllConnections());
    this.url = `http://${address}:${(server.address() as AddressInfo).port}/`;
    return this;
  }

  /** Its entry in `alerts.receivers`. */
  settings(more: object = {}): object {
    return { name: "hook", url: this.url, secret: SECRET, ...more };
  }

  /** Waits until this many requests have arrived, and verifies all of them. */
  async messages(amount: number): Promise<Message[]> {
    await eventually(`${amount} webhooks`, () => this.arrivals.length >= amount);
    return this.arrivals.map((arrival) => verified(arrival));
  }
}

/** The body of a catalog registration: the only instance of a service, with one check. */
export const instanceWith = (Status: string, Output = "", Service = "web"): string =>
  JSON.stringify({
    Node: "box",
    Address: "192.0.2.1",
    Service: { Service },
    Check: { Name: Service, ServiceID: Service, Status, Output },
  });

// A webhook receiver of alerts, on a real socket.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { TestContext } from "node:test";

interface Message {
  type: string;
  data: { id: string; name: string; summary: string };
}

export class Receiver {
  url = "";
  /** The statuses of its next replies. After them it answers 200. */
  readonly statuses: number[] = [];
  /** The messages that it has accepted, without repeats. */
  readonly #messages = new Map<unknown, Message>();

  static async listen(t: TestContext, address: string): Promise<Receiver> {
    const receiver = new Receiver();
    const server = createServer(async (request, reply) => {
      const message = (await json(request).catch(() => null)) as Message | null;
      reply.statusCode = receiver.statuses.shift() ?? 200;
      if (message !== null && reply.statusCode === 200) receiver.#messages.set(request.headers["webhook-id"], message);
      reply.end();
    });
    await once(server.listen(0, address), "listening");
    t.after(() => server.close().closeAllConnections());
    receiver.url = `http://${address}:${(server.address() as AddressInfo).port}/`;
    return receiver;
  }

  /** Each message as a line, such as "opened web: web is critical on 1 of 2 instances." */
  get lines(): string[] {
    return [...this.#messages.values()].map(({ type, data }) => `${type.slice(6)} ${data.name}: ${data.summary}`);
  }

  /** The names of the alerts that were opened, and not closed. */
  get open(): string[] {
    const last = new Map([...this.#messages.values()].map((message) => [message.data.id, message]));
    return [...last.values()].filter(({ type }) => type !== "alert.closed").map(({ data }) => data.name);
  }
}

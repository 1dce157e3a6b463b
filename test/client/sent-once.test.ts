// The `fetch` of Bun and of Deno repeats a request when a reused connection breaks. That must not count twice.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { type Client, createClient } from "../../src/client/index.ts";
import { settle } from "./fake-clock.ts";

const LEADER = 'HTTP/1.1 200 OK\r\nX-Consul-Index: 1\r\nContent-Length: 5\r\n\r\n"a:1"';

const CALLS: Record<string, (client: Client) => Promise<unknown>> = {
  increment: ({ kv }) => kv.increment("a"),
  take: ({ kv }) => kv.take("a"),
  "put with cas and ttlMs": ({ kv }) => kv.put("a", "", { cas: 0, ttlMs: 1000 }),
  "a transaction that increments": ({ txn }) => txn([{ KV: { Verb: "increment", Key: "a", By: 1 } }]),
};

for (const [name, call] of Object.entries(CALLS))
  test(`${name} arrives once if its reply is lost`, async () => {
    let arrived = 0;
    const sockets = new Set<Socket>();
    const server = createServer((socket) => {
      sockets.add(socket);
      socket.on("error", () => {});
      socket.on("data", (data) => {
        if (`${data}`.startsWith("GET")) socket.write(LEADER);
        if (!`${data}`.includes('"Verb"')) return;
        arrived++;
        socket.destroy();
      });
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    try {
      const client = createClient({ address: `127.0.0.1:${(server.address() as AddressInfo).port}` });
      await client.status.leader();
      // The connection returns to the pool.
      await settle();
      await assert.rejects(call(client), { status: 0 });
      assert.equal(arrived, 1);
    } finally {
      for (const socket of sockets) socket.destroy();
      server.close();
    }
  });

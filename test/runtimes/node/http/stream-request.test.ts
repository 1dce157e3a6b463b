// The listener relies on `node:http` to stop reading a socket that it was handed.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect, createServer as listen } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

const BYTES = 16 * 1024 * 1024;

test("a body that is read slowly or never stays in its socket, and the connection goes on", async (t) => {
  let heldBytes = 0;
  const http = createServer(async (message, response) => {
    for (let turn = 0; turn < 200; turn++) await setImmediate();
    heldBytes = Math.max(heldBytes, message.readableLength);
    if (message.url === "/read") await once(message.resume(), "end");
    // The listener also drains a body that nobody has read.
    else message.resume();
    response.end();
  });
  // Deno keeps no connection alive on a server that does not listen.
  await once(http.listen(0, "127.0.0.1"), "listening");
  const server = listen((socket) => http.emit("connection", socket)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  t.after(() => void [client.destroy(), server.close(), http.close()]);
  for (const bytes of [BYTES, 100_000])
    for (const path of ["/read", "/unread", "/read"]) {
      client.write(`PUT ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`);
      client.write(new Uint8Array(bytes));
      assert.match(String(await once(client, "data")), /^HTTP\/1.1 200/);
    }
  assert.ok(heldBytes < BYTES / 4, `${heldBytes}`);
});

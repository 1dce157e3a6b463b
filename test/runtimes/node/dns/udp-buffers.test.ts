// What a packet costs the DNS listener in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openDgram } from "../../../../runtimes/node/dns.ts";

test("a packet does not get a buffer as large as the socket's", async (t) => {
  const { promise, resolve } = Promise.withResolvers<Uint8Array>();
  const socket = await openDgram("127.0.0.1", 0, "none", resolve);
  t.after(() => socket.close());
  socket.send(new Uint8Array(9_000), socket.port, "127.0.0.1");
  const { length, buffer } = await promise;
  assert.deepEqual([length, buffer.byteLength <= 65_536], [9_000, true], `${buffer.byteLength} bytes`);
});

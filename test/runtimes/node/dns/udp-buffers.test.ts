// What a packet costs the DNS listener in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openDgram } from "../../../../runtimes/node/dns.ts";

test("a packet does not get a buffer as large as the socket's", async (t) => {
  let received = Promise.withResolvers<Uint8Array>();
  const socket = await openDgram("127.0.0.1", 0, "none", (packet) => received.resolve(packet));
  t.after(() => socket.close());
  const echo = () => {
    received = Promise.withResolvers();
    socket.send(new Uint8Array(9_000), socket.port, "127.0.0.1");
    return received.promise;
  };
  // Deno allocates the first buffer before it knows the socket's size.
  await echo();
  const { length, buffer } = await echo();
  assert.deepEqual([length, buffer.byteLength <= 65_536], [9_000, true], `${buffer.byteLength} bytes`);
});

test("a full socket is read over several turns, and loses nothing", async (t) => {
  const { promise, resolve } = Promise.withResolvers<void>();
  let packets = 0;
  let inFirstTurn = Infinity;
  const socket = await openDgram("127.0.0.1", 0, "none", () => {
    if (++packets === 1) setImmediate(() => (inFirstTurn = packets));
    if (packets === 120) setImmediate(resolve);
  });
  t.after(() => socket.close());
  for (let n = 0; n < 120; n++) socket.send(new Uint8Array(1), socket.port, "127.0.0.1");
  await promise;
  // Bun has a socket of its own, whose turns udp-backlog.ts ends.
  if (!("Bun" in globalThis)) assert.ok(inFirstTurn <= 64, `${inFirstTurn} packets`);
});

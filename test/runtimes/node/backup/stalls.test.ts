// Storages that stop in the middle of a reply, on the runtime's real sockets.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { webObjects } from "../../../../runtimes/node/backup/http-objects.ts";
import { redisObjects } from "../../../../runtimes/node/backup/redis-objects.ts";
import { processSender } from "../../../../runtimes/node/backup/store-access.ts";
import { StorageLink } from "../../../../runtimes/storage/storage-link.ts";
import type { ObjectStorage } from "../../../../src/types/object-storage.ts";
import { eventually, HUNG_MS } from "../../../support/eventually.ts";

type Open = (port: number, silenceMs: number, count: (bytes: number) => void) => ObjectStorage;

const HALF = "x".repeat(5000);
const HTTP_HEAD = "HTTP/1.1 200 OK\r\nContent-Length: 10000\r\n\r\n";
const web =
  (host: string): Open =>
  (port, silenceMs, count) =>
    webObjects(new URL(`http://${host}:${port}/`), {
      ...processSender({}, new StorageLink(silenceMs, count)),
      attempts: 1,
    });
const redis: Open = (port, silenceMs, count) => redisObjects(new URL(`redis://127.0.0.1:${port}`), count, silenceMs);

/** Runs `use` against a server that sends half of each reply. */
async function withHalfReplies(head: string, use: (port: number, open: Set<Socket>) => Promise<void>): Promise<void> {
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket);
    socket.on("error", () => {}).on("close", () => open.delete(socket));
    socket.once("data", () => socket.write(head + HALF));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    await use((server.address() as AddressInfo).port, open);
  } finally {
    for (const socket of open) socket.destroy();
    server.close();
  }
}

// An address uses the runtime's `fetch`, and a name uses ours.
for (const [kind, head, openStorage] of [
  ["a web server with an address", HTTP_HEAD, web("127.0.0.1")],
  ["a web server with a name", HTTP_HEAD, web("localhost")],
  ["Redis", "$10000\r\n", redis],
] as const) {
  test(`a download from ${kind} that stalls ends, and its connection is closed`, () =>
    withHalfReplies(head, async (port, open) => {
      await assert.rejects(openStorage(port, 1000, () => {}).get("a"), /the reply stopped for 1s|no reply/);
      await eventually("the connection is closed", () => open.size === 0);
    }));

  test(`a download from ${kind} that is cut short fails`, () =>
    withHalfReplies(head, async (port, open) => {
      let receivedBytes = 0;
      const reading = openStorage(port, HUNG_MS, (bytes) => (receivedBytes += bytes)).get("a");
      await eventually("half of the object is counted", () => receivedBytes >= HALF.length);
      for (const socket of open) socket.end();
      await assert.rejects(reading);
    }));

  test(`bytes from ${kind} count as they arrive, and an unneeded download is closed`, () =>
    withHalfReplies(head, async (port, open) => {
      let receivedBytes = 0;
      const { promise: unneeded, resolve: giveUp } = Promise.withResolvers<void>();
      const reading = openStorage(port, HUNG_MS, (bytes) => (receivedBytes += bytes)).get("a", { unneeded });
      await eventually("half of the object is counted", () => receivedBytes >= HALF.length);
      giveUp();
      await reading.then(
        () => assert.fail("half an object has passed for a whole one"),
        () => {},
      );
      await eventually("the connection is closed", () => open.size === 0);
    }));
}

// A client that stops reading a streamed reply.
import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import { pump } from "../../../../runtimes/node/http/stream-reply.ts";
import { WriteTimeout } from "../../../../runtimes/node/sockets/connection-limits.ts";
import { endlessReply } from "../../../../src/http/reply.ts";

test("a reply that nobody reads ends after 15 minutes, unless it is endless or has a write timeout", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  // One jump of the clock would be a stall of this process, which does not count against the client.
  const passMinutes = (minutes: number) => {
    for (let second = 0; second < 60 * minutes; second++) t.mock.timers.tick(1000);
  };
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  const clients = ["finite", "endless", "timed"].map((kind) => {
    const client = new Writable({ write: () => {} });
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({ pull: (to) => to.enqueue(new Uint8Array(100_000)) });
    if (kind === "endless") endlessReply([], body);
    if (kind === "timed") new WriteTimeout(3_600_000).watch(client);
    void pump(body, client, undefined, (piece) => client.write(piece));
    t.after(() => client.destroy());
    return client;
  });
  await turn();
  passMinutes(14);
  assert.deepEqual(
    clients.map(({ destroyed }) => destroyed),
    [false, false, false],
  );
  passMinutes(1);
  assert.deepEqual(
    clients.map(({ destroyed }) => destroyed),
    [true, false, false],
  );
});

// After an object sleeps, it finds its WebSockets by purpose, with their attached state.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

test("a Durable Object's WebSocket survives hibernation, and pings do not wake the object", async (t) => {
  const worker = await LocalWorker.start({ code });
  t.after(() => worker.stop());
  const base = worker.base.replace("http", "ws");
  const a = new TestSocket(`${base}/test/echo?room=r`);
  assert.equal(await a.next(), "opened");
  const b = new TestSocket(`${base}/test/echo?room=r`);
  assert.equal(await b.next(), "opened");
  a.send("hello");
  assert.equal(await a.next(), "hello 1 of 2, false");
  const made = await worker.json<number>("/test/instances");
  await worker.letSleep();
  for (let ping = 0; ping < 13; ping++) {
    a.send("ping");
    assert.equal(await a.next(), "pong");
  }
  await worker.letSleep();
  a.send("again");
  // Only this message could have woken it. It notifies both sockets, and still has its message count.
  assert.equal(await a.next(), "woken");
  assert.equal(await a.next(), "again 2 of 2, true");
  assert.equal(await b.next(), "woken");
  assert.equal(await worker.json<number>("/test/instances"), made + 1);
  a.close();
  assert.equal(await b.next(), "closed 4001 enough");
  b.close();
});

test("Worker: a WebSocket is refused if its handler declines or its path has no handler", async (t) => {
  const worker = await LocalWorker.start({ code });
  t.after(() => worker.stop());
  const open = (path: string): Promise<string> =>
    new Promise((resolve) => {
      const socket = new WebSocket(worker.base.replace("http", "ws") + path);
      socket.addEventListener("open", () => resolve("open"));
      socket.addEventListener("error", () => resolve("refused"));
    });
  assert.equal(await open("/test/echo"), "refused");
  assert.equal(await open("/v1/status/leader"), "refused");
});

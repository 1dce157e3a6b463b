// After an object sleeps, it finds its WebSockets by purpose, with their attached state.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

test("a socket and its attachment survive hibernation, and messages wake the object but pings do not", async (t) => {
  const worker = await LocalWorker.start({ code });
  t.after(() => worker.stop());
  const base = worker.base.replace("http", "ws");
  // Open them in sequence. If two open at once, workerd never evicts the object, whatever the Worker does.
  const a = new TestSocket(`${base}/test/echo?room=r`);
  assert.equal(await a.next(), "opened");
  const b = new TestSocket(`${base}/test/echo?room=r`);
  assert.equal(await b.next(), "opened");
  a.send("hello");
  assert.equal(await a.next(), "hello 1 of 2, false");
  const made = await worker.json<number>("/test/instances");
  let heard = 1;
  for (let said = ""; said !== "woken";) {
    if (heard > 1) assert.equal(said, `again ${heard} of 2, true`);
    // The platform's sleep timing is approximate, so wait longer on each attempt.
    assert.ok(heard <= 4, "it was never asleep");
    for (let second = 0; second < 13 * heard; second++) {
      await sleep(1000);
      a.send("ping");
      assert.equal(await a.next(), "pong");
    }
    a.send("again");
    heard += 1;
    said = await a.next();
  }
  // Only this message could have woken it. It notifies both sockets, and still has its message count.
  assert.equal(await a.next(), `again ${heard} of 2, true`);
  assert.equal(await b.next(), "woken");
  assert.equal(await worker.json<number>("/test/instances"), made + 1);
  a.close();
  assert.equal(await b.next(), "closed 4001 enough");
  b.close();
});

test("a WebSocket is refused if its handler declines or its path has no handler", async (t) => {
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

// Connections that queue at a busy port are accepted before further requests are served.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { listenHttp } from "../../../../runtimes/node/http.ts";
import { Intake } from "../../../../runtimes/node/http/intake.ts";
import type { AcceptTime } from "../../../../runtimes/node/sockets/connection.ts";
import { acceptedCount } from "../../../../runtimes/node/sockets/open-port.ts";
import { reply } from "../../../../src/http/reply.ts";
import { eventually } from "../../../support/eventually.ts";

const plain = (body: string) => `PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`;

/** Opens all connections at once, and half-closes each. Returns how many were accepted when each request ran. */
async function crowd(t: TestContext, count: number): Promise<number[]> {
  const before = acceptedCount();
  const accepted: number[] = [];
  const listener = await listenHttp(
    async (asked) => {
      accepted.push(acceptedCount() - before);
      return reply(200, [], new TextDecoder().decode(await asked.body(100)));
    },
    { address: "127.0.0.1", port: 0, connectionsPerClientMax: count },
  );
  t.after(() => listener.close());
  await Promise.all(
    Array.from({ length: count }, async (_, at) => {
      const answer = await text(connect(listener.port, "127.0.0.1").end(plain(`<${at}>`)));
      assert.match(answer, new RegExp(`^HTTP/1.1 200 .*<${at}>$`, "s"));
    }),
  );
  assert.equal(accepted.length, count);
  return accepted;
}

test("requests wait until the queue of connections is accepted, and each is answered once", async (t) => {
  const early = (await crowd(t, 40)).filter((accepted) => accepted < 40);
  assert.ok(early.length <= 3, `requests ran after only ${early.join(", ")} connections`);
});

test("a request that waits is still served if its client resets the connection", async (t) => {
  let served = 0;
  const listener = await listenHttp(() => reply(200, [], `${++served}`), {
    address: "127.0.0.1",
    port: 0,
    connectionsPerClientMax: 20,
  });
  t.after(() => listener.close());
  for (let count = 0; count < 20; count++) {
    const socket = connect(listener.port, "127.0.0.1").on("error", () => {});
    socket.write(plain("x"), () => socket.resetAndDestroy());
  }
  await eventually("every request is served", () => served === 20);
});

test("requests are served in between if connections keep arriving", async (t) => {
  const accepted = await crowd(t, 120);
  assert.ok(accepted[30]! <= 64, `the 30th request ran after ${accepted[30]} connections`);
});

test("after a long turn, requests wait for the next one in their order, and a heartbeat does not", async (t) => {
  await new Promise(setImmediate);
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  const ran: string[] = [];
  const handle = new Intake().guard(({ target }) => void (ran.push(target), (nowMs += 100)));
  const all = ["/1", "/2", "/3", "/4", "/v1/session/renew/a"].map((target) => handle({ method: "PUT", target }));
  assert.deepEqual(ran, ["/1", "/2", "/v1/session/renew/a"]);
  await Promise.all(all);
  assert.deepEqual(ran.slice(3), ["/3", "/4"]);
});

test("a crowd of paused connections starts in groups, in its order", async () => {
  const all = Array.from({ length: 100 }, (_, n) => n);
  const started: number[] = [];
  const { startInTurn } = new Intake();
  for (const n of all) startInTurn(() => started.push(n));
  assert.equal(started.length, 32);
  await eventually("all have started", () => started.length === all.length);
  assert.deepEqual(started, all);
});

test("once a connection is overdue, new ones pass it, and only reads and outdated writes are in doubt", async (t) => {
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  const intake = new Intake();
  const started = new Map<number, AcceptTime>();
  for (let n = 0; n < 1000; n++, nowMs += 4) intake.startInTurn((arrival) => started.set(n, arrival));
  while (started.size === 32) await new Promise(setImmediate);
  assert.deepEqual(
    [31, 32, 40, 999].map((n) => started.get(n)?.isPassed),
    [false, true, undefined, true],
  );
  // A runtime may read the last connections some turns after the queue has ended.
  for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate);
  const isInDoubt = intake.guard((request) => request.isOutOfOrder === true);
  for (const [n, method, target, expected] of [
    [900, "PUT", "/a", false],
    [500, "PUT", "/a?flags=1", true],
    [901, "PUT", "/a", false],
    [501, "PUT", "/b", false],
    [502, "GET", "/c", true],
    [1, "GET", "/c", false],
  ] as const)
    assert.equal(isInDoubt({ method, target, arrival: started.get(n) }), expected, `connection ${n}`);
});

test("a request that has waited is not passed by a later one with fewer steps", async (t) => {
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  const ran: string[] = [];
  const handle = new Intake().guard(async ({ method }) => {
    if (method === "GET") nowMs += 200;
    if (method === "PUT") for (let step = 0; step < 10; step++) await Promise.resolve();
    ran.push(method);
  });
  await Promise.all(["GET", "PUT", "DELETE"].map((method) => handle({ method, target: "/a" })));
  assert.deepEqual(ran, ["GET", "PUT", "DELETE"]);
});

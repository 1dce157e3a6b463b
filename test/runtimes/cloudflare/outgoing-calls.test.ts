// How checks, alerts and other calls share an object's connections and its allowance of calls.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { CallAllowance } from "../../../runtimes/cloudflare/call-allowance.ts";
import { CheckTurns } from "../../../runtimes/cloudflare/checker/check-turns.ts";
import { OutgoingCalls } from "../../../runtimes/cloudflare/outgoing-calls.ts";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { QueuedProbes } from "../../../src/agent/local/queued-probes.ts";
import { boundedSpec } from "../../../src/check/defaults-and-limits.ts";
import { send } from "../../../src/features/alerts/server/send.ts";
import { eventually } from "../../support/eventually.ts";
import { check, recordingLogger, settle, VirtualTime } from "../../agent/local/local-fixture.ts";
import { FakeStorage } from "./fake-storage.ts";

/** The calls of one object, on a network that answers only when it is told to. */
function world(t: TestContext, storage = new FakeStorage()) {
  const { fetch: before } = globalThis;
  t.after(() => (globalThis.fetch = before));
  const open = new Map<string, (response: Response) => void>();
  const network = { left: Infinity, refused: 0 };
  globalThis.fetch = (given) =>
    new Promise((resolve, reject) => {
      const { url, signal } = given as Request;
      const name = new URL(url).hostname;
      if (network.left-- <= 0) {
        network.refused += 1;
        throw new Error("Too many subrequests.");
      }
      open.set(name, (response) => open.delete(name) && resolve(response));
      signal.addEventListener("abort", () => open.delete(name) && reject(signal.reason));
    });
  createTables(storage.sql);
  const calls = new OutgoingCalls(storage.sql, () => {});
  const time = new VirtualTime();
  const { timers } = time;
  const { logger, lines } = recordingLogger();
  const platform = {
    fetch: (request) => calls.fetch(request),
    http: calls.http,
    checkQueue: calls.checks,
    wall: () => 0,
  };
  const probes = new QueuedProbes({ platform, timers, logger });
  const results = new Map<string, string | undefined>();
  const slow = new Set<string>();
  const { signal } = new AbortController();
  return {
    calls,
    time,
    open,
    network,
    results,
    slow,
    lines,
    run(names: string[], isSlow = false): void {
      for (const name of names) {
        const { spec } = boundedSpec(check({ Name: name, HTTP: `http://${name}/`, Interval: "5s" }).spec, 0);
        void probes.run(name, spec, isSlow, signal).then((outcome) => {
          results.set(name, outcome?.status);
          if (outcome?.isSlow) slow.add(name);
        });
      }
    },
    alert: (name: string) => send({ platform, timers }, { url: `http://${name}/`, headers: [], body: "{}" }, signal),
    async answer(...names: string[]): Promise<void> {
      for (const name of names) open.get(name)!(new Response(null));
      await settle();
    },
  };
}

const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

test("Worker: a check's timeout starts when it has a connection, and a late run is logged", async (t) => {
  const it = world(t);
  it.run(names("c", 6));
  await it.time.advance(9000);
  assert.deepEqual([...it.open.keys()], names("c", 5));
  await it.time.advance(10_000);
  await it.answer("c5");
  assert.deepEqual([it.results.get("c0"), it.results.get("c5")], ["critical", "passing"]);
  assert.match(it.lines.join(), /^warn Checks wait for connections and run late.* check=c5 waited=10s$/);
});

test("Worker: slow checks leave a connection to the others, and are never starved by them", async (t) => {
  const it = world(t);
  it.run(names("slow", 6), true);
  it.run(names("quick", 20));
  await settle();
  assert.deepEqual([...it.open.keys()], [...names("slow", 4), "quick0"]);
  await it.answer(...names("slow", 4));
  assert.deepEqual([...it.open.keys()].sort(), [...names("quick", 4), "slow4"]);
});

test("Worker: a second alert takes a check's connection, and that check runs again", async (t) => {
  const it = world(t);
  it.run(names("c", 5));
  void it.alert("first");
  void it.alert("second");
  await settle();
  assert.deepEqual([...it.open.keys()], [...names("c", 4), "first", "second"]);
  await it.answer("second");
  await it.answer("c4");
  assert.deepEqual([...it.results], [["c4", "passing"]]);
});

test("Worker: while other calls hold every connection, a check still runs, but its timeout does not count", async (t) => {
  const it = world(t);
  for (const name of names("query", 6)) void it.calls.fetch(new Request(`http://${name}/`));
  it.run(["queued", "next"]);
  await it.time.advance(10_000);
  await it.answer("next");
  assert.deepEqual([...it.results], [["next", "passing"]]);
  assert.ok(it.open.has("queued"));
});

test("Worker: an alert that meets the limit goes out in the next event, and later checks leave it room", async (t) => {
  const storage = new FakeStorage();
  const first = world(t, storage);
  first.network.left = 1;
  first.run(["c0", "c1"]);
  const sent = first.alert("hook");
  await settle();
  assert.deepEqual([first.calls.alarmInMs, first.results.size], [0, 0]);
  first.network.left = 50;
  first.calls.renew();
  await settle();
  assert.deepEqual([...first.open.keys()], ["c0", "hook", "c1"]);
  await first.answer("hook");
  assert.equal((await sent).outcome, "delivered");

  const woken = world({ after: () => {} } as never, storage);
  woken.network.left = 50;
  woken.run(names("c", 60));
  await settle();
  while (woken.open.size > 0) await woken.answer(...woken.open.keys());
  assert.deepEqual([woken.results.size, woken.network.refused, woken.calls.alarmInMs], [40, 0, 0]);
});

test("Worker: an alert gets its receiver's Retry-After, and a stalled body is dropped at the timeout", async (t) => {
  const it = world(t);
  const sent = it.alert("hook");
  await settle();
  let isDropped = false;
  const body = new ReadableStream({ cancel: () => void (isDropped = true) });
  it.open.get("hook")!(new Response(body, { status: 429, headers: { "Retry-After": "60" } }));
  assert.equal((await sent).pauseMs, 60_000);
  await settle();
  assert.equal(isDropped, false);
  await it.time.advance(10_000);
  await eventually("the body is dropped", async () => isDropped);
});

for (const others of [0, 6])
  test(`Worker: a check whose body never ends passes, but counts as slow, beside ${others} other calls`, async (t) => {
    const it = world(t);
    for (const name of names("other", others)) void it.calls.fetch(new Request(`http://${name}/`));
    it.run(["stream"]);
    await settle();
    it.open.get("stream")!(new Response(new ReadableStream()));
    await settle();
    await it.time.advance(10_000);
    assert.deepEqual([it.results.get("stream"), it.slow.has("stream")], ["passing", true]);
  });

test("Worker: a TCP check closes its socket at the timeout, and opens no other while that one lingers", async () => {
  const sockets: { signal: AbortSignal; opened(): void }[] = [];
  const open = (_host: string, _port: number, signal: AbortSignal) =>
    new Promise<void>((opened) => void sockets.push({ signal, opened }));
  const checkQueue = new CheckTurns(new CallAllowance(new FakeStorage().sql), () => {}, open);
  const time = new VirtualTime();
  const { logger } = recordingLogger();
  const probes = new QueuedProbes({ platform: { fetch, checkQueue }, timers: time.timers, logger });
  const { spec } = boundedSpec(check({ Name: "db", TCP: "db:1", Interval: "10s" }).spec, 0);
  const run = () => probes.run("db", spec, false, new AbortController().signal);
  const first = run();
  await time.advance(10_000);
  assert.deepEqual([(await first)?.status, sockets[0]?.signal.aborted, checkQueue.isBusy], ["critical", true, false]);
  const second = run();
  sockets[0]?.opened();
  assert.deepEqual([(await second)?.status, sockets.length], ["passing", 1]);
});

// Large calls and answers on a stream whose two ends are joined in memory, by a wire that the test drains.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { BodyBudget } from "../../runtimes/peer-body-budget.ts";
import { frameHead, PART } from "../../runtimes/peer-frames.ts";
import { PeerLink } from "../../runtimes/peer-link.ts";
import { serveStream } from "../../runtimes/peer-stream-server.ts";
import { StreamPeers } from "../../runtimes/peer-streams.ts";
import type { CallKind } from "../../src/platform.ts";
import { concat, equal } from "../../src/util/bytes.ts";
import { Random } from "../../src/util/random.ts";
import { tracked } from "./tracked-call.ts";

const KIB = 1024;
const bytesOf = (length: number) => Uint8Array.from({ length }, (_, at) => at + (at >> 8) + length);

/** Opens a stream to a listener that answers each call with its body. */
async function open(t: TestContext, kind: CallKind, { budgetBytes = 64 * KIB * KIB } = {}) {
  const wires: { to: () => PeerLink; bytes: Uint8Array }[] = [];
  const sinkTo = (to: () => PeerLink) => {
    const wire = { to, bytes: new Uint8Array(0) as Uint8Array };
    wires.push(wire);
    return {
      write: (parts: readonly Uint8Array[]) => (wire.bytes = concat([wire.bytes, ...parts])).length > 0,
      close: () => void setImmediate().then(() => to().close("the connection was closed")),
    };
  };
  const arrived: number[] = [];
  const echo = async (_path: string, body: Uint8Array) => (arrived.push(body.length), body);
  let link: PeerLink;
  const caller = { from: "10.0.0.2", budget: new BodyBudget(budgetBytes) };
  const served = serveStream(
    echo,
    caller,
    sinkTo(() => link),
  );
  t.after(() => served.close("the test is over"));
  const peers = new StreamPeers({ call: async (_address, _path, body) => body }, async (_, options) => {
    link = new PeerLink(
      sinkTo(() => served),
      options,
      options.isOrdered,
    );
    return { link, hold() {} };
  });
  const start = (subject?: string) => tracked(peers, "10.0.0.1:8300", kind, subject);
  /** Delivers at most this many bytes in each direction. */
  const step = async (bytes = Infinity) => {
    await setImmediate();
    for (const wire of wires) {
      const chunk = wire.bytes.subarray(0, bytes);
      wire.bytes = wire.bytes.subarray(chunk.length);
      if (chunk.length > 0) wire.to().chunk(chunk);
    }
  };
  const until = async <T>(work: Promise<T>, bytes: () => number = () => Infinity): Promise<T> => {
    const state = { isDone: false };
    work.catch(() => {}).finally(() => (state.isDone = true));
    while (!state.isDone) await step(bytes());
    return work;
  };
  await until(start().call(new Uint8Array(0)));
  await step();
  arrived.length = 0;
  return { start, step, until, arrived, served, budget: caller.budget, waiting: () => wires[1]!.bytes.length };
}

for (const kind of ["request", "bulk"] as const)
  test(`${kind} calls of any size arrive whole in any chunks`, async (t) => {
    const { start, until, arrived } = await open(t, kind);
    const random = new Random(7);
    const sizes = [900 * KIB, 0, 1, 8 * KIB, 8 * KIB + 1, ...Array.from({ length: 20 }, () => random.below(100 * KIB))];
    const bodies = sizes.map(bytesOf);
    const replies = await until(Promise.all(bodies.map((body) => start().call(body))), () => 1 + random.below(30_000));
    assert.ok(replies.every((reply, at) => equal(reply, bodies[at]!)));
    const small = sizes.filter((size) => size <= 8 * KIB);
    const large = sizes.filter((size) => size > 8 * KIB).sort((a, b) => a - b);
    assert.deepEqual(arrived, kind === "bulk" ? sizes : [...small, ...large]);
  });

test("a write overtakes large ones, unless they may be about its key", async (t) => {
  const { start, until, arrived } = await open(t, "request");
  const calls = [
    ["kv a/b", 300_000],
    ["kv c", 200_000],
    ["kv a/b", 1],
    ["kv a/", 2],
    ["kv d", 3],
    ["kv c", 20_000],
    [undefined, 4],
    ["", 5],
  ] as const;
  await until(Promise.all(calls.map(([subject, size]) => start(subject).call(bytesOf(size)))));
  assert.deepEqual(arrived, [3, 4, 200_000, 20_000, 300_000, 1, 2, 5]);
});

test("only one window of a large call leaves before the receiver confirms it", async (t) => {
  const { start, step, until, waiting } = await open(t, "request");
  const { call, seen } = start();
  const reply = call(bytesOf(2000 * KIB));
  for (let turns = 0; turns < 10; turns++) await step(0);
  assert.ok(waiting() > 2 * KIB && waiting() < 6 * KIB, `${waiting()}`);
  assert.deepEqual([seen.isSent, seen.carrier?.isConfirmed], [false, true]);
  await until(reply);
  assert.equal(seen.isSent, true);
});

test("a call that is given up frees its memory at the listener, and the others go on", async (t) => {
  const { start, step, until, arrived, budget } = await open(t, "request");
  const held = new Set<unknown>();
  budget.grow = (call) => void held.add(call);
  budget.release = (call) => void held.delete(call);
  const { call, seen } = start();
  const reply = call(bytesOf(2000 * KIB));
  while (held.size === 0) await step();
  const other = start().call(bytesOf(3000 * KIB));
  seen.carrier!.timeOut();
  await assert.rejects(reply, { code: "timeout" });
  await until(other);
  assert.deepEqual([arrived, held.size], [[3000 * KIB], 0]);
});

test("a write that was still in pieces when its stream closed is known not to have arrived", async (t) => {
  const { start, step, served } = await open(t, "request");
  const outcomes = Promise.allSettled([start().call(bytesOf(2000 * KIB)), start().call(bytesOf(10))]);
  await step(0);
  served.close("it restarts");
  const codes = (await outcomes).map((outcome) => (outcome as PromiseRejectedResult).reason.code);
  assert.deepEqual(codes, ["unreachable", "outcome-unknown"]);
});

for (const [what, idOf, budgetBytes] of [
  ["one call", () => 1, Infinity],
  ["many calls", (at: number) => at, KIB * KIB],
] as const)
  test(`endless tiny pieces of ${what} close the stream`, async (t) => {
    const { served } = await open(t, "request", { budgetBytes });
    for (let at = 0; at < 10_000; at++) served.chunk(concat([frameHead(PART, idOf(at), 1), Uint8Array.of(0)]));
    assert.equal(served.isClosed, true);
  });

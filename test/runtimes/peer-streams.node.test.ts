// The heartbeats of a stream between agents, on a mocked clock, and the connections that a server needs.
// Runner: own process
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect, Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { openCallListener } from "../../runtimes/node/peers/listener.ts";
import { httpPeers, listenPeers } from "../../runtimes/node/peers.ts";
import { BodyBudget } from "../../runtimes/peer-body-budget.ts";
import { PeerLink } from "../../runtimes/peer-link.ts";
import { serveStream } from "../../runtimes/peer-stream-server.ts";
import { StreamPeers } from "../../runtimes/peer-streams.ts";
import type { CallKind } from "../../src/platform.ts";
import { concat } from "../../src/util/bytes.ts";
import { tracked } from "./tracked-call.ts";

/** Opens a stream for this kind of call, whose two ends are joined in memory. */
async function openStream(t: TestContext, kind: CallKind) {
  let nowMs = 0;
  t.mock.timers.enable({ apis: ["setInterval"] });
  t.mock.method(performance, "now", () => nowMs);
  const wire = { writes: 0, isCut: false };
  const sinkTo = (other: () => PeerLink) => ({
    write(parts: readonly Uint8Array[]): boolean {
      wire.writes += 1;
      if (!wire.isCut) other().chunk(concat([...parts]));
      return true;
    },
    close() {},
  });
  const nothing = async () => new Uint8Array(0);
  const peers = new StreamPeers({ call: nothing }, async (_, options) => {
    const link: PeerLink = new PeerLink(
      sinkTo(() => served),
      options,
      false,
    );
    const served = serveStream(
      nothing,
      { from: "10.0.0.2", budget: new BodyBudget(1024) },
      sinkTo(() => link),
    );
    t.after(() => [link, served].forEach((end) => end.close("the test is over")));
    return { link, hold() {} };
  });
  await tracked(peers, "10.0.0.1:8300", kind).call(new Uint8Array(0));
  await setImmediate();
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      nowMs += 1000;
      t.mock.timers.tick(1000);
      for (let turn = 0; turn < 3; turn++) await setImmediate();
    }
  };
  return { peers, wire, pass };
}

for (const [name, kind, beats, closedWithin] of [
  ["requests", "request", 10, 12],
  ["Raft", "control", 30, 4],
] as const)
  test(`an idle stream for ${name} sends ${beats} heartbeats in 30 s, and closes ${closedWithin} s after a partition`, async (t) => {
    const { peers, wire, pass } = await openStream(t, kind);
    await pass(30);
    assert.deepEqual([wire.writes / 2, peers.open], [beats, 1]);
    wire.isCut = true;
    await pass(closedWithin - 1);
    assert.equal(peers.open, 1);
    await pass(1);
    assert.equal(peers.open, 0);
  });

test("twenty watches take two connections, also when their server has just come back", async (t) => {
  const peers = httpPeers();
  const at = { address: "127.0.0.1", port: 0 };
  const first = await listenPeers(async (_, body) => body, at);
  await first.close();
  const call = () => peers.call(`127.0.0.1:${first.port}`, "/rpc/1/forward", new Uint8Array(1), 30_000);
  for (let tries = 0; tries < 3; tries += 1) await assert.rejects(call(), { code: "unreachable" });
  await setImmediate();
  let connections = 0;
  let calls = 0;
  const all = Promise.withResolvers<Uint8Array>();
  const hold = (_: string, body: Uint8Array) => {
    if (++calls === 20) all.resolve(body);
    return all.promise;
  };
  const second = await listenPeers(hold, { ...at, port: first.port, admit: () => ++connections > 0 });
  t.after(() => second.close());
  await Promise.all(Array.from({ length: 20 }, call));
  assert.equal(connections, 2);
});

test("calls that wait for a stream go as requests if it does not open", async () => {
  for (const open of [() => Promise.reject(new Error("no streams")), () => new Promise<never>(() => {})]) {
    const all = Promise.withResolvers<Uint8Array>();
    const timeouts: number[] = [];
    const call = (_: string, __: string, body: Uint8Array, timeoutMs: number) => {
      if (timeouts.push(timeoutMs) === 3) all.resolve(body);
      return all.promise;
    };
    const peers = new StreamPeers({ call }, open);
    await Promise.all([1, 2, 3].map(() => peers.call("10.0.0.1:8300", "/rpc/1/forward", new Uint8Array(1), 40)));
    assert.ok(Math.max(...timeouts) <= 40);
  }
});

test("a port for calls has room for 5,000 agents with two connections each, and their next runs", async () => {
  // Only the limit sees these sockets, which need no descriptors.
  const server = createServer().removeAllListeners("connection");
  const listener = await openCallListener(server, { address: "127.0.0.1", port: 0 });
  // A real connection shows which server owns the port.
  connect(listener.port, "127.0.0.1").on("error", () => {});
  const [{ server: port }] = await once(server, "connection");
  const sockets = Array.from({ length: 32_769 }, () => new Socket());
  for (const socket of sockets) port.emit("connection", socket);
  const firstRefused = sockets.findIndex(({ destroyed }) => destroyed);
  await listener.close();
  assert.ok(firstRefused > 2 * 2 * 5000, `${firstRefused}`);
});

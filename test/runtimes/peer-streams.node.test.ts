// The heartbeats of a stream between agents, on a mocked clock.
// It needs a process of its own.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { PeerLink } from "../../runtimes/peer-link.ts";
import { serveStream } from "../../runtimes/peer-stream-server.ts";
import { StreamPeers } from "../../runtimes/peer-streams.ts";
import { concat } from "../../src/util/bytes.ts";

/** Opens a stream for calls on `path`, whose two ends are joined in memory. */
async function openStream(t: TestContext, path: string) {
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
  const peers = new StreamPeers({ call: nothing }, async (_, { take, ended }) => {
    const link: PeerLink = new PeerLink(
      sinkTo(() => served),
      take,
      ended,
    );
    const served = serveStream(
      nothing,
      "10.0.0.2",
      sinkTo(() => link),
    );
    return { link, hold() {} };
  });
  await peers.call("10.0.0.1:8300", path, new Uint8Array(0), 1000);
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

for (const [kind, path, beats, closedWithin] of [
  ["requests", "/rpc/1/forward", 10, 12],
  ["Raft", "/raft/1/message", 30, 4],
] as const)
  test(`an idle stream for ${kind} sends ${beats} heartbeats in 30 s, and closes ${closedWithin} s after a partition`, async (t) => {
    const { peers, wire, pass } = await openStream(t, path);
    await pass(30);
    assert.deepEqual([wire.writes / 2, peers.open], [beats, 1]);
    wire.isCut = true;
    await pass(closedWithin - 1);
    assert.equal(peers.open, 1);
    await pass(1);
    assert.equal(peers.open, 0);
  });

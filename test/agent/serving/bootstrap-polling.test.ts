// How a server finds out about the others.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BootstrapDirectory, type BootstrapDirectoryOptions } from "../../../src/agent/serving/bootstrap-polling.ts";
import type { Peer } from "../../../src/rpc/wire/peer-calls.ts";
import { VirtualTime } from "../local/local-fixture.ts";

test("a server that appears just as bootstrap polling ends is still polled", async () => {
  const time = new VirtualTime();
  const peers: Peer[] = [];
  const asked: string[] = [];
  const raft = { lastIndex: 5, term: 2, configuration: { servers: [] } };
  const servers: BootstrapDirectory = new BootstrapDirectory({
    server: { hasRaftState: true, leading: false, raft },
    cluster: { value: "" },
    groupFormat: { own: {} },
    bootstrapState: { promisedPeers: [], first: null },
    client: { call: (peer: Peer) => (asked.push(peer.id), Promise.reject(new Error("later"))) },
    timers: time.timers,
    self() {
      if (peers.length === 0)
        queueMicrotask(() => {
          peers.push({ id: "b", address: "b:8300" });
          servers.memberChanged();
        });
      return { id: "a" };
    },
    address: "a:8300",
    expect: 0,
    peers: () => [...peers],
    log: () => {},
  } as unknown as BootstrapDirectoryOptions);
  servers.start();
  servers.memberChanged();
  await time.advance(10_000);
  assert.ok(asked.includes("b"));
  servers.stop();
});

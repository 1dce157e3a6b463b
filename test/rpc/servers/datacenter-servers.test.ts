// For servers in another datacenter, their own replies take precedence over what the WAN pool reports.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { DatacenterServers, type KnownServer } from "../../../src/rpc/servers/datacenter-servers.ts";
import type { Peer } from "../../../src/rpc/wire/peer-calls.ts";
import { Random } from "../../../src/util/random.ts";

const server = (id: string, isAlive: boolean): KnownServer => ({
  peer: { id, address: `10.0.0.${id.slice(1)}:8300`, datacenter: "dc2" },
  name: `${id}.dc2`,
  isAlive,
  distanceMs: null,
});

function makeServers(first: readonly KnownServer[], answers: (peer: Peer) => boolean) {
  const state = { known: first, nowMs: 0 };
  const now = (): number => state.nowMs;
  const servers = new DatacenterServers({
    timers: new Timers({ now, wakeAt: () => {} }),
    random: new Random(1),
    now,
    ping: async (peer) => assert.ok(answers(peer), "no answer in time"),
    known: () => state.known,
  });
  const tell = (known: readonly KnownServer[]): void => {
    state.known = known;
    servers.update();
  };
  return { servers, state, tell };
}

const settled = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

test("a remote datacenter's server stays in use while it responds, even if gossip marks it failed", async () => {
  const { servers, tell } = makeServers([server("s1", true)], () => true);
  const peer = (await servers.choose()) as Peer;
  servers.answered(peer);
  tell([server("s1", false)]);
  assert.equal(servers.lost(peer, 0), null, "nothing but the pool speaks against it");
  await settled();
  assert.equal(servers.lost(peer, 0), null);
  assert.equal(servers.isSilent, false);
  assert.equal((await servers.choose()).id, "s1");
});

test("a remote datacenter's server is abandoned if gossip marks it failed and it does not respond", async () => {
  const { servers, tell } = makeServers([server("s1", true)], () => false);
  const peer = (await servers.choose()) as Peer;
  tell([server("s1", false)]);
  await settled();
  assert.match(servers.lost(peer, 0) ?? "", /no answer in time/);
  assert.ok(servers.isSilent);
  await assert.rejects(async () => servers.choose(), /s1\.dc2 at 10\.0\.0\.1:8300: no answer in time/);
});

test("a remote datacenter's live server is preferred to a responding server that gossip marks failed", async () => {
  const { servers, tell } = makeServers([server("s1", true)], () => true);
  servers.answered((await servers.choose()) as Peer);
  tell([server("s1", false), server("s2", true)]);
  await settled();
  assert.equal((await servers.choose()).id, "s2");
  tell([server("s1", false), server("s2", true), server("s3", false)]);
  servers.failed(server("s2", true).peer, "connection refused");
  assert.equal((await servers.choose()).id, "s1", "its own answer is worth more than the pool's word");
});

test("remote datacenter: a server's earlier failure does not abort a later request", async () => {
  const { servers, state } = makeServers([server("s1", true)], () => false);
  const peer = (await servers.choose()) as Peer;
  servers.failed(peer, "connection refused");
  // Its backoff has expired, so it is tried again.
  state.nowMs = 40_000;
  assert.equal((await servers.choose()).id, "s1");
  assert.equal(servers.lost(peer, 40_000), null);
  assert.match(servers.lost(peer, 0) ?? "", /connection refused/);
  state.nowMs = 40_500;
  assert.ok(servers.doubt(peer), "it is pinged though it was silent before");
  await settled();
  assert.match(servers.lost(peer, 40_000) ?? "", /no answer in time/);
});

test("remote datacenter: one call's timeout ends no other call, unless a ping fails too", async () => {
  let answers = true;
  const { servers, state } = makeServers([server("s1", true)], () => answers);
  const peer = (await servers.choose()) as Peer;
  state.nowMs = 10_000;
  servers.late(peer, "no answer in time");
  assert.equal(servers.lost(peer, 0), null);
  await settled();
  assert.equal(servers.lost(peer, 0), null);
  assert.equal(servers.isSilent, false);
  answers = false;
  servers.late(peer, "no answer in time");
  await settled();
  assert.equal(servers.isSilent, true, "it was asked again, and did not answer");
  assert.notEqual(servers.lost(peer, 0), null);
});

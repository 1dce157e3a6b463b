// A client agent sticks to one server, and switches when it fails. Different client agents spread across the servers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { whileUpstream } from "../../../src/rpc/route/forward-in-datacenter.ts";
import { ServerList } from "../../../src/rpc/servers/server-list.ts";
import type { Peer } from "../../../src/rpc/wire/peer-calls.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";

const peer = (id: string) => ({ id, address: `10.0.0.${id.slice(1)}:8300` });
const three = [peer("s1"), peer("s2"), peer("s3")];

interface Clock {
  ms: number;
  wakeAtMs: number | null;
}

/** @param ping simulates a ping, which may fail. */
function makeList(seed: number, now: Clock = { ms: 0, wakeAtMs: null }, ping: () => Promise<void> = async () => {}) {
  const timers = new Timers({
    now: () => now.ms,
    wakeAt: (at) => {
      now.wakeAtMs = at;
    },
  });
  return { list: new ServerList({ timers, random: new Random(seed), ping }), timers };
}

test("a client agent keeps using the same server while other servers join and leave", () => {
  const { list } = makeList(1);
  assert.deepEqual(list.peers, []);
  list.update(three);
  const used = list.peer as Peer;
  list.update([...three].reverse());
  assert.equal(list.peer?.id, used.id);
  list.update(three.filter(({ id }) => id === used.id));
  assert.equal(list.peer?.id, used.id);
  assert.equal(list.isLost(used), false);
  list.update(three.filter(({ id }) => id !== used.id));
  assert.equal(list.isLost(used), true);
  assert.notEqual(list.peer?.id, used.id);
});

test("a failed server moves to the end of the server list, unless it is the only server", () => {
  const { list } = makeList(1);
  list.update(three);
  const seen = new Set<string>();
  for (let at = 0; at < three.length; at += 1) {
    const { id } = list.peer as { id: string };
    seen.add(id);
    list.failed(peer(id));
  }
  assert.deepEqual([...seen].sort(), ["s1", "s2", "s3"]);
  const used = list.peer as Peer;
  list.failed(peer(used.id === "s1" ? "s2" : "s1"));
  assert.equal(list.peer?.id, used.id, "the failure of another one moves nobody");
  list.update([used]);
  list.failed(used);
  assert.equal(list.peer?.id, used.id);
});

test("the server list abandons a server's old address when the address changes", () => {
  const { list } = makeList(1);
  list.update([peer("s1")]);
  list.update([{ id: "s1", address: "10.9.9.9:8300" }]);
  assert.equal(list.isLost(peer("s1")), true);
  assert.equal(list.peer?.address, "10.9.9.9:8300");
});

test("server list: clients spread across the servers, and pick up a new server after a rebalance", () => {
  const counts = new Map<string, number>();
  const later = new Map<string, number>();
  for (let seed = 0; seed < 300; seed += 1) {
    const now: Clock = { ms: 0, wakeAtMs: null };
    const { list, timers } = makeList(seed, now);
    list.start();
    list.update(three.slice(0, 2));
    const first = (list.peer as { id: string }).id;
    counts.set(first, (counts.get(first) ?? 0) + 1);
    list.update(three);
    now.ms = now.wakeAtMs as number;
    timers.wake();
    const then = (list.peer as { id: string }).id;
    later.set(then, (later.get(then) ?? 0) + 1);
    list.stop();
    assert.equal(now.wakeAtMs, null);
  }
  for (const id of ["s1", "s2"]) assert.ok((counts.get(id) ?? 0) > 110, `${id} has ${counts.get(id)} of 300 clients`);
  for (const { id } of three) assert.ok((later.get(id) ?? 0) > 60, `${id} has ${later.get(id)} of 300 clients`);
});

test("the server list notifies its listeners only when something changes", async () => {
  const { list } = makeList(1);
  let told = 0;
  const forget = list.onChange(() => (told += 1));
  const change = list.untilChange(60_000);
  list.update(three);
  await change;
  list.update([...three]);
  assert.equal(told, 1);
  list.failed(list.peer as Peer);
  assert.equal(told, 2);
  forget();
  list.update([]);
  assert.equal(told, 2);
});

test("the server list treats a suspect server as unreachable until it answers a ping", async () => {
  let isSilent = true;
  let pings = 0;
  const { list } = makeList(1, undefined, async () => {
    pings += 1;
    if (isSilent) throw new Error("no answer");
  });
  list.update(three);
  const used = list.peer as Peer;
  const lost = list.untilChange(60_000);
  list.doubt(used);
  list.doubt(used);
  await lost;
  assert.equal(pings, 1, "one ping at a time");
  assert.equal(list.isLost(used), true);
  assert.notEqual(list.peer?.id, used.id);
  isSilent = false;
  list.doubt(used);
  for (let turn = 0; turn < 10 && list.isLost(used); turn += 1) await Promise.resolve();
  assert.equal(list.isLost(used), false);
});

test("server list: a server that failed to answer once is used again after a rebalance", async () => {
  const used = new Set<string>();
  for (let seed = 0; seed < 20; seed += 1) {
    const now: Clock = { ms: 0, wakeAtMs: null };
    let isSilent = true;
    const { list, timers } = makeList(seed, now, async () => {
      if (isSilent) throw new Error("no answer");
    });
    list.start();
    list.update(three);
    const lost = list.untilChange(1000);
    list.doubt(peer("s1"));
    await lost;
    isSilent = false;
    now.ms = now.wakeAtMs as number;
    timers.wake();
    await new Promise((resolve) => setImmediate(resolve));
    used.add((list.peer as Peer).id);
    list.stop();
  }
  assert.deepEqual([...used].sort(), ["s1", "s2", "s3"]);
});

const turn = () => new Promise((resolve) => setImmediate(resolve));

for (const [kind, reply] of [
  ["an answer", () => Promise.resolve()],
  ["a refusal", () => Promise.reject(new OperationalError("refused", "no", { isAnswer: true }))],
] as const)
  test(`server list: a failed ping loses a server and its calls, and ${kind} shows that it is back`, async () => {
    const now: Clock = { ms: 0, wakeAtMs: null };
    const { list, timers } = makeList(1, now, () => Promise.reject(new Error("no answer")));
    list.update(three);
    const used = list.peer as Peer;
    const call = (reply: Promise<void>) =>
      whileUpstream({ timers, upstream: list }, used, false, reply).catch(() => "lost");
    const held = call(new Promise(() => {}));
    now.ms = 1000;
    timers.wake();
    assert.deepEqual([await held, list.isLost(used)], ["lost", true]);
    await call(Promise.reject(new OperationalError("timeout", "no answer in time")));
    assert.equal(list.isLost(used), true);
    await call(reply());
    assert.equal(list.isLost(used), false);
  });

/** A list of three servers, whose leaders and round trips the test decides. */
function searching(hasLeader: (peer: Peer) => boolean | null, roundTripMs: (peer: Peer) => number = () => 1) {
  const now = { ms: 0 };
  const timers = new Timers({ now: () => now.ms, wakeAt: () => {} });
  const pinged: string[] = [];
  const ping = async (peer: Peer) => (pinged.push(peer.id), hasLeader(peer));
  const measured = (peer: Peer) => (peer.id === first.id || pinged.includes(peer.id) ? roundTripMs(peer) : null);
  const list: ServerList = new ServerList({ timers, random: new Random(1), ping, roundTripMs: measured });
  list.update(three);
  const first = list.peer!;
  const each100Ms = async (ms: number, report: (used: Peer) => void) => {
    for (const endMs = now.ms + ms; now.ms < endMs; now.ms += 100) {
      report(list.peer!);
      timers.wake();
      await turn();
    }
  };
  return { list, timers, pinged, each100Ms, first };
}

test("ten blocking queries a second share one ping", async () => {
  const { list, timers, pinged, each100Ms } = searching(() => true);
  await each100Ms(10_100, (used) => void whileUpstream({ timers, upstream: list }, used, false, new Promise(() => {})));
  assert.equal(pinged.length, 10);
});

test("a client agent leaves a server without a leader for one that has a leader, and takes its reads along", async () => {
  const { list, timers, first } = searching((peer): boolean => peer.id !== first.id);
  const outcomes: string[] = [];
  for (const isWrite of [false, true])
    whileUpstream({ timers, upstream: list }, first, isWrite, new Promise(() => {})).catch(({ code }) =>
      outcomes.push(code),
    );
  list.doubt(first);
  await turn();
  assert.notEqual(list.peer?.id, first.id);
  assert.deepEqual(outcomes, ["unreachable"], "the write awaits its refusal, which makes a retry safe");
});

for (const [what, others] of [
  ["no server has a leader", false],
  ["the others do not say", null],
] as const)
  test(`a client agent stays with its server, and asks others ever less often, if ${what}`, async () => {
    const { list, pinged, each100Ms, first } = searching((peer): boolean | null => peer.id !== first.id && others);
    await each100Ms(60_000, (used) => {
      assert.equal(used.id, first.id);
      list.leaderless(used);
    });
    assert.ok(pinged.length >= 8 && pinged.length <= 16, `${pinged.length}`);
    assert.equal(new Set(pinged).size, 2);
  });

test("a client agent stays with its server if an election has ended during the search", async () => {
  const { list, first } = searching(() => true);
  list.leaderless(first);
  await turn();
  assert.equal(list.peer?.id, first.id);
});

test("a client agent moves to the near server, and stays there through every shuffle", async () => {
  const { list, each100Ms, first } = searching(
    () => true,
    (peer): number => (peer.id === near ? 2 : 150),
  );
  const near = list.peers[2]!.id;
  assert.notEqual(first.id, near);
  list.start();
  await each100Ms(3000, (used) => list.answered(used));
  await each100Ms(1_000_000, (used) => assert.equal(used.id, near));
});

test("a client agent pings nobody while its server is near, and stays if all are about as far", async () => {
  for (const [ownMs, pingsMax] of [
    [20, 0],
    [150, 2],
  ] as const) {
    const { list, pinged, each100Ms, first } = searching(
      () => true,
      (peer): number => (peer.id === first.id ? ownMs : ownMs / 2),
    );
    await each100Ms(60_000, (used) => list.answered(used));
    assert.deepEqual([list.peer?.id, pinged.length <= pingsMax], [first.id, true]);
  }
});

for (const [port, waitsMs] of [
  ["open", 3200],
  ["closed", 200],
  ["lost", 200],
] as const)
  test(`a write waits ${waitsMs} ms more for a server that misses a ping and whose port is ${port}`, async () => {
    let nowMs = 0;
    const timers = new Timers({ now: () => nowMs, wakeAt: () => {} });
    const list = new ServerList({
      timers,
      random: new Random(1),
      ping: () => Promise.reject(new OperationalError("timeout", "no answer in time")),
      probe: (_peer, told) => port === "lost" || told(port === "open"),
    });
    list.update(three);
    const used = list.peer;
    const codes: string[] = [];
    whileUpstream({ timers, upstream: list }, used!, true, new Promise(() => {})).catch((error) =>
      codes.push(error.code),
    );
    while (codes.length === 0 && nowMs < 10_000) {
      nowMs += 100;
      timers.wake();
      await new Promise((resolve) => setImmediate(resolve));
    }
    assert.deepEqual([codes, nowMs], [["outcome-unknown"], 1000 + waitsMs]);
    assert.notEqual(list.peer, used, "new requests go to another server");
  });

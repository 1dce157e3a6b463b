// A client agent sticks to one server, and switches when it fails. Different client agents spread across the servers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pingServer } from "../../src/agent/client-role.ts";
import { Timers } from "../../src/host/timers.ts";
import { whileUpstream } from "../../src/rpc/forward-in-datacenter.ts";
import { ServerList } from "../../src/rpc/server-list.ts";
import type { Peer } from "../../src/rpc/peer-calls.ts";
import { OperationalError } from "../../src/types/error.ts";
import { Random } from "../../src/util/random.ts";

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
  test(`server list: ${kind} keeps a server that misses a ping, and the next silent second loses it`, async () => {
    const now: Clock = { ms: 0, wakeAtMs: null };
    const pings: (() => void)[] = [];
    const { list, timers } = makeList(1, now, () => new Promise((_, reject) => pings.push(reject)));
    list.update(three);
    const used = list.peer as Peer;
    const call = (reply: Promise<void>) =>
      whileUpstream({ timers, upstream: list }, used, false, reply).catch(() => "lost");
    let outcome: unknown = "waiting";
    void call(new Promise(() => {})).then((result) => (outcome = result));
    now.ms = 1000;
    timers.wake();
    await call(reply());
    pings[0]!();
    await turn();
    assert.deepEqual([outcome, list.peer, pings.length], ["waiting", used, 2]);
    await call(Promise.reject(new OperationalError("timeout", "no answer in time")));
    pings[1]!();
    await turn();
    assert.deepEqual([outcome, list.isLost(used), pings.length], ["lost", true, 2]);
    await call(reply());
    assert.equal(list.isLost(used), false, "a late reply shows that it is back");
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

test("a client agent that was stalled itself pings once more", async () => {
  for (const [tookMs, wanted] of [
    [1010, 1],
    [3000, 2],
  ] as const) {
    let nowMs = 0;
    let pings = 0;
    const call = async (): Promise<never> => {
      [nowMs, pings] = [nowMs + tookMs, pings + 1];
      throw new OperationalError("timeout", "no answer in time");
    };
    await assert.rejects(pingServer({ call }, () => nowMs, peer("s1")));
    assert.equal(pings, wanted);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { LAN_TIMINGS } from "../../src/gossip/options.ts";
import type { GossipEffect, GossipOptions, MergeRule } from "../../src/gossip/types.ts";
import { parseCidr } from "../../src/util/ip-address.ts";
import { utf8 } from "../../src/util/bytes.ts";
import type { Host, Network } from "./network.ts";
import { isConverged, Network as Pool, startPool } from "./network.ts";
import { recordOf } from "./transcript.ts";

// Small pools: joining, leaving, being forgotten, names, rules, events.

function settled(count: number, options: Partial<Parameters<typeof startPool>[1]> = {}): Network {
  const network = startPool(count, { seed: 1, ...options });
  assert.ok(
    network.runUntil(30_000, () => network.now > 10 * count && isConverged(network, count)),
    "all know all",
  );
  network.run(5000);
  for (const { effects } of network.hosts) effects.length = 0;
  return network;
}

const join = (network: Network, host: Host, ...addresses: string[]): void =>
  network.step(host, { type: "join", ref: 7, addresses, ignoreOld: false });

/** Member effects of a host, as `event name`. */
function told(host: Host): string[] {
  return host.effects.flatMap((effect) => (effect.type === "member" ? [`${effect.event} ${effect.member.name}`] : []));
}

const status = (host: Host, name: string): string => host.gossip.member(name)?.status ?? "unknown";

function until(network: Network, ms: number, isDone: () => boolean, what: string): void {
  assert.ok(network.runUntil(network.now + ms, isDone), what);
}

test("a gossip member without peers sets no timer", () => {
  const network = new Pool({ seed: 1 });
  const host = network.add("a");
  assert.equal(host.gossip.deadline, null);
  assert.deepEqual(told(host), ["join a"]);
  assert.deepEqual(host.gossip.counts, { alive: 1, leaving: 0, left: 0, failed: 0 });
});

test("gossip: a join reports the outcome for each address, and skips the member's own address", () => {
  const network = new Pool({ seed: 1, refuses: true });
  const a = network.add("a");
  const b = network.add("b");
  join(network, b, "a:8301", "nobody:8301", "b:8301");
  network.run(1000);
  assert.deepEqual(
    b.effects.filter(({ type }) => type === "joined"),
    [{ type: "joined", ref: 7, contacted: 1, failures: [{ address: "nobody:8301", reason: "refused", text: "" }] }],
  );
  assert.deepEqual(told(a), ["join a", "join b"]);
  join(network, a, "a:8301");
  assert.deepEqual(a.effects.at(-1), { type: "joined", ref: 7, contacted: 0, failures: [] });
});

test("a member that leaves is seen as leaving, then as left, and never as failed", () => {
  const network = settled(5);
  const [m0, m1] = network.hosts as [Host, Host];
  const seen = new Set<string>();
  network.onStep = () => seen.add(status(m0, "m1"));
  network.step(m1, { type: "leave" });
  until(network, 20_000, () => m1.gossip.hasLeft, "left");
  network.kill(m1);
  network.run(60_000);
  assert.deepEqual([...seen].sort(), ["alive", "leaving", "left"]);
  for (const host of network.hosts) if (host !== m1) assert.deepEqual(told(host), ["leave m1"], host.name);
  assert.equal(m1.gossip.deadline, null);
});

test("a lone gossip member leaves at once", () => {
  const network = new Pool({ seed: 1 });
  const host = network.add("a");
  network.step(host, { type: "leave" });
  assert.equal(host.effects.at(-1)?.type, "left");
});

test("leaving the gossip pool completes after a timeout if no member responds", () => {
  const network = settled(2);
  const [m0, m1] = network.hosts as [Host, Host];
  network.cut("m0", "m1");
  network.step(m1, { type: "leave" });
  network.run(7900);
  assert.equal(m1.gossip.hasLeft, false);
  network.run(200);
  assert.equal(m1.gossip.hasLeft, true);
  assert.notEqual(status(m0, "m1"), "left");
});

test("gossip: a member that left can rejoin", () => {
  const network = settled(3);
  const [m0, m1] = network.hosts as [Host, Host];
  network.step(m1, { type: "leave" });
  until(network, 20_000, () => m1.gossip.hasLeft, "left");
  network.kill(m1);
  const again = network.add("m1");
  join(network, again, "m0:8301");
  network.run(3000);
  assert.ok(isConverged(network, 3));
  assert.deepEqual(told(m0), ["leave m1", "join m1"]);
  assert.ok(again.gossip.self.incarnation > 1, "it refuted its own leave");
});

test("force-leave: a failed member is marked as left everywhere, and prune removes it", () => {
  const network = settled(4);
  const [m0, m1, m2, m3] = network.hosts as [Host, Host, Host, Host];
  for (const host of [m2, m3]) network.kill(host);
  until(network, 60_000, () => m0.gossip.counts.failed === 2 && m1.gossip.counts.failed === 2, "failed");
  network.step(m0, { type: "force-leave", ref: 1, name: "m2", prune: false });
  network.step(m0, { type: "force-leave", ref: 2, name: "m3", prune: true });
  network.step(m0, { type: "force-leave", ref: 3, name: "nobody", prune: false });
  network.run(2000);
  for (const host of [m0, m1]) {
    assert.equal(status(host, "m2"), "left", host.name);
    assert.equal(status(host, "m3"), "unknown", host.name);
    assert.deepEqual(told(host).slice(-3).sort(), ["leave m2", "leave m3", "reap m3"], host.name);
  }
  assert.deepEqual(
    m0.effects.filter(({ type }) => type === "done" || type === "rejected"),
    [
      { type: "done", ref: 1 },
      { type: "done", ref: 2 },
      { type: "rejected", ref: 3, reason: "unknown-member" },
    ],
  );
});

test("gossip: a live member refutes a force-leave", () => {
  const network = settled(3);
  const [m0, m1] = network.hosts as [Host, Host];
  network.step(m0, { type: "force-leave", ref: 1, name: "m1", prune: true });
  assert.equal(status(m0, "m1"), "leaving");
  network.run(2000);
  for (const host of network.hosts) assert.equal(status(host, "m1"), "alive", host.name);
  assert.deepEqual(told(m1), []);
});

test("a partitioned member that was forced to leave returns when the partition heals", () => {
  const network = settled(6);
  const [m0, , m2, , m4] = network.hosts as [Host, Host, Host, Host, Host];
  const here = ["m0", "m1"] as const;
  const there = ["m2", "m3", "m4", "m5"] as const;
  for (const one of here) for (const other of there) network.cut(one, other);
  until(network, 120_000, () => m0.gossip.counts.failed === 4 && m2.gossip.counts.failed === 2, "both miss the other");
  network.step(m0, { type: "force-leave", ref: 1, name: "m4", prune: false });
  assert.equal(status(m0, "m4"), "left");
  network.cuts.clear();
  until(network, 300_000, () => isConverged(network, 6), "one pool again");
  assert.deepEqual(
    there.flatMap((name) => told(network.host(name)).filter((event) => event.endsWith(m4.name))),
    [],
  );
});

test("gossip: failed and left members are removed after their respective timeouts", () => {
  const timings = { reconnectTimeoutMs: 600_000, tombstoneTimeoutMs: 300_000 };
  const network = new Pool({ seed: 1, timings });
  const change: Partial<GossipOptions> = { reconnectTimeoutTag: "rc_tm" };
  const [a, b, c, d] = ["a", "b", "c", "d"].map((name) =>
    network.add(
      name,
      name === "c"
        ? { ...change, tags: { rc_tm: "2m0s" } }
        : name === "d"
          ? { ...change, tags: { rc_tm: "nonsense" } }
          : change,
    ),
  ) as [Host, Host, Host, Host];
  for (const host of [b, c, d]) join(network, host, "a:8301");
  network.run(2000);
  network.step(b, { type: "leave" });
  network.run(10_000);
  for (const host of [b, c, d]) network.kill(host);
  until(network, 60_000, () => a.gossip.counts.failed === 2, "failed");
  const reaped: [string, number][] = [];
  const start = network.now;
  network.onEffect = (_, effect) => {
    if (effect.type === "member" && effect.event === "reap")
      reaped.push([effect.member.name, Math.round((network.now - start) / 60_000)]);
  };
  network.run(700_000);
  assert.deepEqual(reaped, [
    ["c", 2],
    ["b", 5],
    ["d", 10],
  ]);
  assert.equal(a.gossip.deadline, null, "alone again");
});

test("gossip: a failed member that restarts without joining is found again", () => {
  const network = settled(3);
  network.kill(network.host("m2"));
  until(network, 60_000, () => network.host("m0").gossip.counts.failed === 1, "failed");
  // Wait until the others have stopped gossiping to the dead member.
  network.run(60_000);
  network.add("m2");
  until(network, 120_000, () => isConverged(network, 3), "found");
});

test("gossip: a member can reclaim its name from a new address after being dead long enough", () => {
  const network = settled(3);
  const m0 = network.host("m0");
  network.kill(network.host("m2"));
  until(network, 60_000, () => status(m0, "m2") === "failed", "failed");
  const failedMs = network.now;
  const again = network.add("m2", { address: "elsewhere:8301" });
  const retry = (): void => {
    join(network, again, "m0:8301");
    network.at(network.now + 5000, retry);
  };
  retry();
  until(network, 90_000, () => status(m0, "m2") === "alive", "taken over");
  assert.equal(m0.gossip.member("m2")?.address, "elsewhere:8301");
  assert.ok(network.now - failedMs >= 30_000);
});

test("gossip: all members find a member that restarts on a new address, despite stale address records", () => {
  const network = settled(3);
  network.kill(network.host("m1"));
  // A member that never knew it accepts it immediately.
  const late = network.add("late");
  join(network, network.add("m1", { address: "moved:8301" }), "late:8301");
  network.run(1000);
  join(network, late, "m0:8301");
  const addresses = (): string[] => network.hosts.map(({ gossip }) => gossip.member("m1")?.address ?? "none");
  until(network, 180_000, () => addresses().every((address) => address === "moved:8301"), "all have the new address");
});

test("gossip: a name conflict is reported, and the newer member must leave", () => {
  const network = settled(5);
  const second = network.add("m1", { address: "second:8301" });
  join(network, second, "m0:8301");
  network.run(3000);
  assert.deepEqual(
    network.host("m0").effects.filter(({ type }) => type === "name-conflict"),
    [{ type: "name-conflict", name: "m1", address: "m1:8301", otherAddress: "second:8301" }],
  );
  assert.deepEqual(
    second.effects.filter(({ type }) => type.startsWith("name-")),
    [
      { type: "name-conflict", name: "m1", address: "second:8301", otherAddress: "m1:8301" },
      { type: "name-lost", address: "m1:8301" },
    ],
  );
  assert.equal(network.host("m0").gossip.member("m1")?.address, "m1:8301");
  assert.equal(network.host("m1").effects.filter(({ type }) => type === "name-lost").length, 0);
});

test("gossip: a member can refute a claim about itself at any incarnation number", () => {
  for (const incarnation of [2 ** 47, 2 ** 48 - 1, 2 ** 48]) {
    const network = settled(4);
    const updates = [{ type: "dead", name: "m3", incarnation, from: "m1" }] as const;
    const message = { type: "rumours", from: "m1", updates } as const;
    network.step(network.host("m0"), { type: "request", id: 0, from: "m1:8301", message });
    network.run(60_000);
    assert.ok(isConverged(network, 4), `incarnation ${incarnation}`);
  }
});

test("a gossip message with a huge Lamport time does not block later events or a force-leave", () => {
  const network = settled(4);
  for (const time of [2 ** 48, 2 ** 32]) {
    const updates = [
      { type: "user-event", time, name: "false", payload: utf8(""), coalesce: false },
      { type: "join-intent", time, name: "m3" },
    ] as const;
    const message = { type: "rumours", from: "m1", updates } as const;
    network.step(network.host("m0"), { type: "request", id: 0, from: "m1:8301", message });
    network.run(60_000);
  }
  for (let ref = 0; ref < 40; ref += 1) {
    network.step(network.host("m1"), { type: "user-event", ref, name: `e${ref}`, payload: utf8(""), coalesce: false });
    network.run(1000);
  }
  for (const { name, effects } of network.hosts) {
    const heard = effects.filter((effect) => effect.type === "user-event" && effect.name !== "false");
    assert.equal(heard.length, 40, name);
  }
  network.kill(network.host("m3"));
  until(network, 60_000, () => status(network.host("m0"), "m3") === "failed", "it is gone");
  network.step(network.host("m0"), { type: "force-leave", ref: 99, name: "m3", prune: false });
  assert.equal(status(network.host("m0"), "m3"), "left");
});

test("gossip: a member's new tags reach all members with a new incarnation", () => {
  const network = settled(4);
  const m1 = network.host("m1");
  network.step(m1, { type: "tags", ref: 1, tags: { role: "db" } });
  network.step(m1, { type: "tags", ref: 2, tags: { long: "x".repeat(3000) } });
  network.run(2000);
  assert.deepEqual(
    m1.effects.filter(({ type }) => type === "done" || type === "rejected"),
    [
      { type: "done", ref: 1 },
      { type: "rejected", ref: 2, reason: "too-large" },
    ],
  );
  for (const host of network.hosts) {
    assert.deepEqual(host.gossip.member("m1")?.tags, { role: "db" }, host.name);
    assert.deepEqual(told(host), ["update m1"], host.name);
    assert.equal(host.gossip.member("m1")?.incarnation, 2, host.name);
  }
});

const RULES: MergeRule[] = [
  { type: "one-of", tag: "dc", values: ["dc1"], message: "Member '{name}' part of wrong datacenter '{value}'" },
  { type: "unique", tag: "id", message: "Member '{name}' has the id {value} of '{other}'" },
];

test("gossip: a member that breaks a rule for joining the pool is refused with the reason", () => {
  const rows: [Record<string, string>, string][] = [
    [{ dc: "dc2", id: "2" }, "Member 'b' part of wrong datacenter 'dc2'"],
    [{ id: "2" }, "Member 'b' part of wrong datacenter ''"],
    [{ dc: "dc1", id: "1" }, "Member 'b' has the id 1 of 'a'"],
  ];
  for (const [tags, text] of rows) {
    const network = new Pool({ seed: 1 });
    const a = network.add("a", { tags: { dc: "dc1", id: "1" }, mergeRules: RULES });
    const b = network.add("b", { tags });
    join(network, b, "a:8301");
    network.run(2000);
    assert.deepEqual(b.effects.at(-1), {
      type: "joined",
      ref: 7,
      contacted: 0,
      failures: [{ address: "a:8301", reason: "vetoed", text }],
    });
    assert.equal(a.gossip.counts.alive, 1, text);
    assert.equal(a.gossip.dropped.vetoed, 1, text);
  }
});

test("gossip: joining a large pool does not compare every pair of members", () => {
  const count = 500;
  let reads = 0;
  const members = Array.from({ length: count }, (_, at) => {
    const tags = {
      dc: "dc1",
      get id(): string {
        reads += 1;
        return `id ${at}`;
      },
    };
    return {
      member: { ...recordOf(`m${at}`), tags },
      incarnation: 1,
      state: "alive",
      leaving: false,
      time: 0,
    } as const;
  });
  const host = new Pool({ seed: 1 }).add("a", { tags: { dc: "dc1", id: "a" }, mergeRules: RULES });
  const state = { members, time: 1, eventTime: 1, events: [] };
  host.gossip.step(1, {
    type: "request",
    id: 1,
    from: "m0:8301",
    message: { type: "push-pull", from: "m0", join: true, state },
  });
  assert.equal(host.gossip.counts.alive, count + 1);
  assert.ok(reads < 20 * count, `${reads} looks at ${count} ids`);
});

test("gossip: a member that joins the wrong pool adds none of that pool's members", () => {
  const network = new Pool({ seed: 1 });
  network.add("a", { tags: { dc: "dc2" } });
  const b = network.add("b", { tags: { dc: "dc1" }, mergeRules: RULES });
  join(network, b, "a:8301");
  network.run(50);
  const joined = b.effects.find((effect) => effect.type === "joined");
  assert.equal(joined?.failures[0]?.text, "Member 'a' part of wrong datacenter 'dc2'");
  assert.equal(b.gossip.counts.alive, 1);
});

test("gossip: addresses outside the allowed networks can neither send requests nor be members", () => {
  const network = new Pool({ seed: 1 });
  const allowedNetworks = [parseCidr("10.0.0.0/8")!];
  const a = network.add("a", { address: "10.0.0.1:8301", allowedNetworks });
  for (const [name, address, contacted] of [
    ["b", "10.1.2.3:8301", 1],
    ["c", "192.168.0.1:8301", 0],
    ["d", "host:8301", 0],
    ["e", "[fd00::1]:8301", 0],
  ] as const) {
    const host = network.add(name, { address });
    join(network, host, "10.0.0.1:8301");
    network.run(2000);
    const joined = host.effects.find((effect) => effect.type === "joined");
    assert.equal(joined?.contacted, contacted, address);
    if (contacted === 0) assert.equal(joined?.failures[0]?.reason, "address");
  }
  assert.deepEqual(
    a.gossip.members.map(({ name }) => name),
    ["a", "b"],
  );
});

test("gossip: any request from outside the allowed networks is refused", () => {
  const network = new Pool({ seed: 1 });
  const a = network.add("a", { address: "10.0.0.1:8301", allowedNetworks: [parseCidr("10.0.0.0/8")!] });
  for (const [from, type] of [
    ["10.0.0.2:40000", "ack"],
    ["192.168.0.1:40000", "refused"],
  ] as const) {
    const message = { type: "ping", from: "b", target: "a", updates: [], received: 0 } as const;
    const [effect] = a.gossip.step(0, { type: "request", id: 1, from, message });
    assert.equal(effect?.type === "respond" && effect.message.type, type, from);
  }
  assert.equal(a.gossip.dropped.address, 1);
});

test("gossip members with incompatible versions do not join each other", () => {
  const network = new Pool({ seed: 1 });
  const old = {
    protocolMin: 1,
    protocolMax: 5,
    protocolCurrent: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCurrent: 4,
  };
  const a = network.add("a", { versions: old });
  const b = network.add("b", { versions: { ...old, protocolMin: 6, protocolMax: 7, protocolCurrent: 6 } });
  join(network, b, "a:8301");
  network.run(2000);
  const joined = b.effects.find((effect) => effect.type === "joined");
  assert.equal(joined?.failures[0]?.reason, "protocol");
  assert.equal(a.gossip.counts.alive, 1);
});

test("a user event reaches every member once, except a late joiner that ignores old events", () => {
  const network = settled(6);
  const m1 = network.host("m1");
  network.step(m1, { type: "user-event", ref: 1, name: "deploy", payload: utf8("v2"), coalesce: false });
  network.step(m1, { type: "user-event", ref: 2, name: "deploy", payload: utf8("v2"), coalesce: false });
  network.step(m1, { type: "user-event", ref: 3, name: "big", payload: new Uint8Array(510), coalesce: false });
  network.run(2000);
  assert.deepEqual(m1.effects.at(-1), { type: "rejected", ref: 3, reason: "too-large" });
  for (const { name, effects } of network.hosts) {
    const events = effects.flatMap((effect) => (effect.type === "user-event" ? [effect] : []));
    assert.deepEqual(
      events.map((event) => event.name),
      ["deploy", "deploy"],
      name,
    );
    assert.notEqual(events[0]!.time, events[1]!.time, "two events of the same words are two events");
  }
  const late = network.add("late");
  const early = network.add("early");
  network.step(late, { type: "join", ref: 1, addresses: ["m0:8301"], ignoreOld: true });
  network.step(early, { type: "join", ref: 1, addresses: ["m0:8301"], ignoreOld: false });
  network.run(40_000);
  const count = ({ effects }: Host): number => effects.filter(({ type }) => type === "user-event").length;
  assert.deepEqual([count(late), count(early)], [0, 2]);
  network.step(late, { type: "user-event", ref: 1, name: "after", payload: utf8(""), coalesce: true });
  network.run(2000);
  assert.equal(count(m1), 3, "the Lamport clock of one that came later is not behind");
});

test("a spoke member exchanges membership with the whole pool without accepting incoming calls", () => {
  const network = settled(5);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 6), "known");
  const m0 = network.host("m0");
  assert.equal(m0.gossip.member("spoke")?.hub, "m1");
  network.step(network.host("m3"), { type: "user-event", ref: 1, name: "x", payload: utf8(""), coalesce: false });
  network.step(spoke, { type: "user-event", ref: 1, name: "y", payload: utf8(""), coalesce: false });
  network.step(spoke, { type: "tags", ref: 2, tags: { role: "browser" } });
  network.kill(network.host("m4"));
  network.run(30_000);
  const events = ({ effects }: Host): string =>
    effects
      .flatMap((effect) => (effect.type === "user-event" ? [effect.name] : []))
      .sort()
      .join();
  for (const host of [spoke, m0]) assert.equal(events(host), "x,y", host.name);
  assert.equal(status(spoke, "m4"), "failed");
  assert.deepEqual(m0.gossip.member("spoke")?.tags, { role: "browser" });
  assert.ok(!told(m0).includes("failed spoke"));
  network.kill(spoke);
  until(
    network,
    30_000,
    () => [m0, network.host("m1")].every((host) => status(host, "spoke") === "failed"),
    "seen to be gone",
  );
});

test("a spoke member switches to another hub when its hub dies, and is never declared dead", () => {
  const network = settled(5);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 6), "known");
  network.kill(network.host("m1"));
  network.run(60_000);
  const m0 = network.host("m0");
  assert.equal(status(m0, "spoke"), "alive");
  assert.notEqual(m0.gossip.member("spoke")?.hub, "m1");
  for (const host of network.hosts) if (host.isUp) assert.ok(!told(host).includes("failed spoke"), host.name);
});

test("a spoke member finds a member that changed its address while the spoke was partitioned", () => {
  const network = settled(4);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m0:8301");
  network.run(2000);
  for (const { name } of network.hosts) if (name !== "spoke") network.cut(name, "spoke");
  network.kill(network.host("m1"));
  until(
    network,
    60_000,
    () => network.hosts.every((host) => !host.isUp || host === spoke || status(host, "m1") === "failed"),
    "failed",
  );
  network.run(LAN_TIMINGS.deadNodeReclaimMs);
  const moved = network.add("m1", { address: "moved:8301" });
  join(network, moved, "m0:8301");
  network.run(10_000);
  network.cuts.clear();
  const address = (): string | undefined => spoke.gossip.member("m1")?.address;
  until(network, 120_000, () => address() === "moved:8301", `the spoke has it at ${address()}`);
});

test("a spoke member notifies its host when it has lost all hubs", () => {
  const network = settled(2);
  const [m0, m1] = network.hosts as [Host, Host];
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m0:8301");
  until(network, 5000, () => isConverged(network, 3), "known");
  network.kill(m0);
  network.kill(m1);
  until(network, 60_000, () => spoke.gossip.counts.failed === 2, "both have failed");
  network.add("m1");
  until(network, 60_000, () => status(spoke, "m1") === "alive", "one is back");
});

test("a spoke member that dies together with its hub is declared dead too", () => {
  const network = settled(5);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 6), "known");
  for (const host of [spoke, network.host("m1")]) network.kill(host);
  until(network, 60_000, () => network.hosts.every((host) => !host.isUp || host.gossip.counts.failed === 2), "both");
});

test("gossip: the newer of two spoke members with the same name must leave", () => {
  const network = settled(4);
  const spokes = ["m1", "m2"].map((hub, at) => {
    const spoke = network.add("spoke", { address: "", tags: { id: String(at) } });
    join(network, spoke, `${hub}:8301`);
    network.run(5000);
    return spoke;
  });
  const [first, second] = spokes as [Host, Host];
  const isLost = ({ effects }: Host): boolean => effects.some(({ type }) => type === "name-lost");
  until(network, 300_000, () => isLost(first) || isLost(second), "settled");
  assert.ok(isLost(second));
  network.kill(second);
  network.run(300_000);
  assert.ok(!isLost(first));
  assert.deepEqual(network.host("m0").gossip.member("spoke")?.tags, { id: "0" });
});

test("a spoke member refutes outdated gossip about itself, and keeps its name", () => {
  const network = settled(3);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 4), "known");
  const isLost = (): boolean => spoke.effects.some(({ type }) => type === "name-lost");
  const old = { ...recordOf("spoke"), address: "", hub: "m2", tags: { of: "a former life" } };
  const hear = (incarnation: number): void => {
    const updates = [{ type: "alive", incarnation, member: old }] as const;
    network.step(spoke, { type: "request", id: 0, from: "m1:8301", message: { type: "rumours", from: "m1", updates } });
  };
  // Up to three such claims may be leftovers from a partitioned pool.
  for (let times = 1; times <= 3; times += 1) {
    const incarnation = spoke.gossip.self.incarnation + 1;
    hear(incarnation);
    assert.ok(spoke.gossip.self.incarnation > incarnation, "refuted");
    assert.ok(!isLost(), `${times}`);
  }
  hear(spoke.gossip.self.incarnation + 1);
  assert.ok(isLost());
});

test("a spoke member and its hub with different probe intervals do not suspect each other", () => {
  const often = { ...LAN_TIMINGS, probeIntervalMs: 100, probeTimeoutMs: 50, gossipIntervalMs: 100 };
  const seldom = { ...LAN_TIMINGS, probeIntervalMs: 10_000 };
  // Mix timings, such as those of a development agent, a browser, and an agent configured to gossip rarely.
  for (const [ofHub, ofSpoke] of [
    [often, LAN_TIMINGS],
    [LAN_TIMINGS, seldom],
    [often, seldom],
    [seldom, often],
  ] as const) {
    const network = settled(1, { timings: ofHub });
    const spoke = network.add("spoke", { address: "", timings: ofSpoke });
    join(network, spoke, "m0:8301");
    network.run(60_000);
    const m0 = network.host("m0");
    assert.deepEqual(told(m0), ["join spoke"]);
    network.kill(spoke);
    until(network, 300_000, () => status(m0, "spoke") === "failed", "its end is seen");
  }
});

test("a spoke member can leave the pool", () => {
  const network = settled(3);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 4), "known");
  network.step(spoke, { type: "leave" });
  until(network, 20_000, () => spoke.gossip.hasLeft, "left");
  for (const name of ["m0", "m1", "m2"]) assert.equal(status(network.host(name), "spoke"), "left", name);
});

test("a spoke member stays alive without calls while its hub sees other activity from it", () => {
  const network = settled(3);
  const spoke = network.add("spoke", { address: "" });
  join(network, spoke, "m1:8301");
  until(network, 5000, () => isConverged(network, 4), "known");
  network.freeze(spoke);
  const heard = (): void => {
    network.step(network.host("m1"), { type: "heard", name: "spoke" });
    network.at(network.now + 1000, heard);
  };
  heard();
  network.run(60_000);
  assert.equal(status(network.host("m0"), "spoke"), "alive");
});

test("network coordinates are learned from the round-trip times of gossip probes", () => {
  const network = settled(4, { latencyMs: 5 });
  network.run(60_000);
  const m0 = network.host("m0");
  const other = m0.gossip.coordinateOf("m1");
  assert.ok(other !== null && m0.gossip.coordinate !== null);
  const away = Math.hypot(...m0.gossip.coordinate.Vec.map((x, i) => x - other.Vec[i]!));
  const rtt = away + m0.gossip.coordinate.Height + other.Height;
  assert.ok(rtt > 0.008 && rtt < 0.025, `${rtt} s for a round trip of 15 ms`);
});

for (const seconds of [7, 9, 12])
  test(`gossip: a partition that heals after ${seconds} s fails no member on its own side`, () => {
    const network = settled(20);
    for (const [at, host] of network.hosts.entries()) host.side = at % 2;
    const sides = new Map(network.hosts.map(({ name, side }) => [`failed ${name}`, side]));
    network.run(seconds * 1000);
    assert.ok(network.hosts.some(({ gossip }) => gossip.counts.failed > 0));
    for (const host of network.hosts) host.side = 0;
    until(network, 60_000, () => isConverged(network, 20), "all know all");
    network.run(30_000);
    const wronged = network.hosts.flatMap((host, at) => told(host).filter((line) => sides.get(line) === at % 2));
    assert.deepEqual(wronged, []);
  });

test("gossip: a far pool makes no call that must time out, and still finds a dead member", () => {
  const latencyMs = 255;
  const network = settled(3, { latencyMs });
  network.run(60_000);
  const [helper, target, caller] = network.hosts as [Host, Host, Host];
  const effects: GossipEffect[] = [];
  network.onEffect = (_host, effect) => void effects.push(effect);
  const message = {
    type: "indirect-ping",
    from: caller.name,
    target: target.name,
    timeoutMs: 400,
    updates: [],
  } as const;
  network.step(helper, { type: "request", id: -1, from: caller.address, message });
  assert.deepEqual(
    effects.map((effect) => effect.type === "respond" && effect.message.type),
    ["nack"],
  );
  network.run(60_000);
  const limitsMs = effects.flatMap((effect) => (effect.type === "call" ? [effect.timeoutMs] : []));
  assert.ok(limitsMs.length > 100 && Math.min(...limitsMs) > 2 * latencyMs, limitsMs.join());
  network.kill(target);
  until(network, 60_000, () => status(helper, target.name) === "failed", "the dead member is found");
});

// A member that restarts at a new address, and a copy of a member, which looks the same.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LAN_TIMINGS } from "../../src/gossip/options.ts";
import { type Host, isConverged, Network } from "./network.ts";

const SEEDS = [1, 2, 3, 4, 5];
/** Only the failure detector's time. A stranger would wait for all of `deadNodeReclaimMs` after that. */
const SOON_MS = 15_000;

function start(network: Network, name: string, address = `${name}:8301`, id = name): Host {
  const host = network.add(name, { address, tags: { id }, identityTag: "id" });
  network.step(host, { type: "join", ref: 1, addresses: ["m0:8301"], ignoreOld: false });
  return host;
}

function pool(size: number, seed: number): Network {
  const network = new Network({ seed });
  // An agent stops when it has lost its name.
  network.onEffect = (host, { type }) => void (type === "name-lost" && network.kill(host));
  for (let at = 0; at < size; at++) start(network, `m${at}`);
  assert.ok(network.runUntil(60_000, () => isConverged(network, size)));
  network.run(5000);
  return network;
}

const isAt = (network: Network, address: string): boolean =>
  network.hosts.every(({ isUp, gossip }) => {
    const member = gossip.member("m1");
    return !isUp || (member?.address === address && member.status === "alive");
  });

function arrives(network: Network, address: string, withinMs: number): void {
  assert.ok(
    network.runUntil(network.now + withinMs, () => isAt(network, address)),
    `seed ${network.options.seed}`,
  );
  assert.ok(!network.runUntil(network.now + 90_000, () => !isAt(network, address)), "it stays there");
}

test("gossip: a member that restarts at a new address is accepted once its old one has failed", () => {
  for (const size of [2, 3, 12])
    for (const seed of SEEDS) {
      const network = pool(size, seed);
      network.kill(network.host("m1"));
      start(network, "m1", "moved:8301");
      arrives(network, "moved:8301", SOON_MS);
    }
});

test("gossip: a member that has missed a move does not wait out a suspicion that nobody confirms", () => {
  for (const seed of SEEDS) {
    const network = pool(6, seed);
    const before = network.host("m0").gossip.member("m1")!;
    network.kill(network.host("m1"));
    network.kill(network.host("m5"));
    start(network, "m1", "moved:8301");
    arrives(network, "moved:8301", 2 * SOON_MS);
    // As if the first answer to its join had come from a member that still listed the old address.
    const late = start(network, "m5");
    const { name, address, hub, tags, versions, incarnation } = before;
    const updates = [{ type: "alive", incarnation, member: { name, address, hub, tags, versions } }] as const;
    network.step(late, { type: "request", id: -1, from: "m2", message: { type: "rumours", from: "m2", updates } });
    assert.equal(late.gossip.member("m1")?.address, "m1:8301");
    arrives(network, "moved:8301", 4 * LAN_TIMINGS.probeIntervalMs);
  }
});

test("gossip: a failed member is accepted at a new address at once, but not with another identity", () => {
  for (const id of ["m1", "other"]) {
    const network = pool(3, 1);
    network.kill(network.host("m1"));
    assert.ok(
      network.runUntil(network.now + 60_000, () =>
        network.hosts.every(({ isUp, gossip }) => !isUp || gossip.counts.failed === 1),
      ),
    );
    start(network, "m1", "moved:8301", id);
    network.run(id === "m1" ? 2000 : LAN_TIMINGS.deadNodeReclaimMs / 2);
    assert.equal(isAt(network, "moved:8301"), id === "m1");
  }
});

test("gossip: a copy does not displace a member that runs, even if it cannot reach it", () => {
  for (const seed of SEEDS)
    for (const isCut of [false, true]) {
      const network = pool(4, seed);
      const original = network.host("m1");
      if (isCut) network.cut("m1", "m1");
      const copy = start(network, "m1", "copy:8301");
      const isDisplaced = (): boolean => network.host("m0").gossip.member("m1")?.address !== "m1:8301";
      assert.ok(!network.runUntil(network.now + 120_000, isDisplaced));
      assert.deepEqual([original.isUp, copy.isUp], [true, isCut]);
    }
});

test("gossip: the claim of a copy that has stopped does not revive a member", () => {
  const network = pool(4, 1);
  const original = network.host("m1");
  start(network, "m1", "copy:8301");
  network.run(10_000);
  network.kill(original);
  const seen = () => network.host("m0").gossip.member("m1");
  assert.ok(!network.runUntil(network.now + 60_000, () => seen()?.address !== "m1:8301"));
  assert.equal(seen()?.status, "failed");
});

test("gossip: the original returns after a copy has run in its place", () => {
  for (const seed of SEEDS) {
    const network = pool(4, seed);
    network.kill(network.host("m1"));
    const copy = start(network, "m1", "copy:8301");
    arrives(network, "copy:8301", SOON_MS);
    network.kill(copy);
    start(network, "m1");
    arrives(network, "m1:8301", SOON_MS);
  }
});

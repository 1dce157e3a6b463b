// Which servers an invited Worker lets in. It sleeps between any two of them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { AcceptedClusters, type Applicant } from "../../../src/features/invited-worker/accepted-clusters.ts";

/** A Worker that has accepted the server a1 of cluster A. */
async function worker() {
  const world = { servers: ["a1", "a2"] as string[] | null, nowMs: 0, writes: 0 };
  let kept;
  const woken = () =>
    new AcceptedClusters(
      {
        isPrimary: (name) => name === "dc1",
        serversOf: async () => world.servers,
        datacentersKnownTo: async () => world.servers && ["dc1", "dc2"],
        keep(value) {
          kept = structuredClone(value);
          world.writes += 1;
        },
        wall: () => world.nowMs,
      },
      kept,
    );
  const judge = (id: string, more: Partial<Applicant> = {}, clusters = woken()) =>
    clusters.judge({ datacenter: "dc1", id, node: id, cluster: "", rebuiltMs: 0, ...more });
  assert.equal(await judge("a1", { cluster: "A" }), "accepted");
  return { world, woken, judge };
}

test("a server is accepted by its cluster id, or because its cluster lists it", async () => {
  const { world, judge } = await worker();
  assert.deepEqual([await judge("a2"), await judge("b1")], ["accepted", "refused"]);
  world.servers = null;
  assert.deepEqual([await judge("a2"), await judge("a3", { cluster: "A" })], ["accepted", "accepted"]);
});

test("an outage lets no copy in", async () => {
  const { world, judge } = await worker();
  world.servers = null;
  const verdicts = [await judge("b1", { cluster: "B" }), await judge("b1"), await judge("b1", { datacenter: "dc2" })];
  assert.deepEqual(verdicts, ["refused", "unconfirmed", "unconfirmed"]);
});

test("another datacenter must be known, and only one of two that ask at once is accepted", async () => {
  const { woken, judge } = await worker();
  assert.equal(await judge("s1", { datacenter: "staging" }), "refused");
  const awake = woken();
  const verdicts = await Promise.all(["b1", "c1"].map((id) => judge(id, { datacenter: "dc2" }, awake)));
  assert.deepEqual(verdicts, ["accepted", "refused"]);
});

test("a rebuild replaces a silent cluster, and only a later one replaces it", async () => {
  const { world, judge } = await worker();
  world.servers = null;
  assert.equal(await judge("b1", { cluster: "B", rebuiltMs: 1 }), "replaces");
  assert.equal(await judge("a1", { cluster: "A" }), "refused");
  assert.equal(await judge("c1", { cluster: "C", rebuiltMs: 2 }), "replaces");
  assert.equal(await judge("b1", { cluster: "B", rebuiltMs: 1 }), "refused");
});

test("a rebuild that has met the original does not take over in a later outage", async () => {
  const { world, judge } = await worker();
  assert.equal(await judge("b1", { cluster: "B", rebuiltMs: 1 }), "refused");
  world.servers = null;
  assert.equal(await judge("b1", { cluster: "B", rebuiltMs: 1 }), "refused");
});

test("a copy is reported while it keeps trying, at one written row in five minutes", async () => {
  const { world, woken, judge } = await worker();
  for (world.writes = 0; world.nowMs < 3_600_000; world.nowMs += 60_000) {
    await judge("a1", { cluster: "A" });
    await judge("b1");
    assert.equal(woken().refused?.Node, "b1");
  }
  world.nowMs += 600_000;
  assert.deepEqual([world.writes, woken().refused], [12, null]);
});

test("a new server that its cluster lists late is not reported", async () => {
  const { world, woken, judge } = await worker();
  await judge("a3");
  world.servers = ["a1", "a3"];
  assert.deepEqual([await judge("a3"), woken().refused], ["accepted", null]);
});

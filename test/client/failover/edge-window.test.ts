// The visitors of a Worker share a client, but no lane.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EdgeWindow } from "../../../src/client/failover/edge-window.ts";
import { atTheEdge, FakeCluster, type Fate } from "./fake-cluster.ts";

test("300 visitors wait for a leader on 96 connections, and other calls pass them", async (t) => {
  atTheEdge(t);
  const cluster = new FakeCluster();
  const { clock, requests } = cluster;
  const needsLeader = ({ url }: { url: URL }) => !url.searchParams.has("stale") && !url.searchParams.has("dc");
  const held: Fate = (serve) =>
    needsLeader(requests.at(-1)!) ? clock.sleep(900 - clock.now()).then(() => serve()) : serve();
  cluster.fates["a"] = held;
  const { kv } = cluster.client();
  const visitors = Array.from({ length: 300 }, (_, at) => clock.sleep(at + 1).then(() => kv.put(`${at}`, "v")));
  const others = [{ consistency: "stale" as const }, { datacenter: "dc2" }];
  await cluster.run(clock.sleep(500).then(() => Promise.all(others.map((options) => kv.get("k", options)))));
  assert.deepEqual([clock.now(), requests.filter(needsLeader).length], [500, 96]);

  await cluster.run(Promise.all(visitors));
  assert.deepEqual([cluster.writes.length, requests.length], [300, 302]);
  assert.ok(clock.now() < 2_000);
});

test("the place of a dropped request becomes free, and concurrency widens the window", () => {
  const window = new EdgeWindow(100);
  for (let at = 0; at < 100; at++) assert.ok(window.enter(0));
  assert.equal(window.enter(4_999), undefined);
  assert.ok(window.enter(5_000));
});

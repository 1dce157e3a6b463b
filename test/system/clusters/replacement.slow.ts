// Tests a rolling restart, and the replacement of a permanently lost server, while the cluster is in use.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HUNG_MS } from "../../support/eventually.ts";
import { eventually } from "../../support/process.ts";
import { GroupProcesses } from "./group.ts";
import { History } from "./history.ts";
import { lengthOf, longestGap, SteadyWriter } from "./steady-writer.ts";
import { assertInTime, assertUnlessBusy } from "../../support/time-bounds.ts";

/** How long a request waits for a leader by default (`performance.rpc_hold_timeout`). */
const HOLD_MS = 7000;

test("running servers answer every request during a rolling restart under load", { timeout: HUNG_MS }, async () => {
  const group = await GroupProcesses.start(["node", "bun", "deno"]);
  try {
    let leaders = 0;
    for (const server of group.servers) {
      if ((await group.settled()) === server) leaders += 1;
      const fromMs = performance.now();
      const writers = group.servers
        .filter((other) => other !== server)
        .map((other) => new SteadyWriter(other.name, other).start());
      try {
        await sleep(300);
        await server.signal("SIGTERM");
        server.start();
        await group.settled();
        await sleep(300);
      } finally {
        await Promise.all(writers.map((writer) => writer.stop()));
      }
      for (const writer of writers) {
        assert.equal(writer.errors, 0, `requests at ${writer.server.name} while ${server.name} was restarted`);
        assert.ok(writer.acknowledgedMs.length > 5);
        assertInTime("the longest gap", lengthOf(longestGap([writer], fromMs)), HOLD_MS);
      }
    }
    // The initial leader must have been restarted at some point.
    assert.ok(leaders >= 1);
  } finally {
    await group.stop();
  }
});

test("a permanently lost server is replaced while clients keep working", { timeout: HUNG_MS }, async () => {
  const group = await GroupProcesses.start(["node", "node", "node"]);
  try {
    const leader = await group.settled();
    const lost = group.servers.find((server) => server !== leader);
    assert.ok(lost !== undefined);
    const stay = group.servers.filter((server) => server !== lost);
    const history = new History(1).start(stay);
    await lost.signal("SIGKILL");
    await leader.send("DELETE", `/v1/operator/raft/peer?address=${lost.serverAddress}`);
    (group.servers as unknown[]).splice(group.servers.indexOf(lost), 1);
    const added = await group.add("s4", "node");
    await eventually("the new server has a vote", async () => {
      const { text } = await leader.send("GET", "/v1/operator/raft/configuration");
      const { Servers } = JSON.parse(text) as { Servers: { Address: string; Voter: boolean }[] };
      return Servers.length === 3 && Servers.some(({ Address, Voter }) => Address === added.serverAddress && Voter);
    });
    // The new server is a voter, so the group survives the loss of another old one.
    await (stay.find((server) => server !== leader) as (typeof stay)[number]).signal("SIGKILL");
    const { status } = await added.send("PUT", "/v1/kv/replaced", "yes");
    assert.equal(status, 200);
    await history.stop();
    assert.deepEqual(history.faults(), []);
    assertUnlessBusy(history.answered > 50, `${history.answered} operations were answered`);
  } finally {
    await group.stop();
  }
});

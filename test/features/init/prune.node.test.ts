// What `force-leave -prune` does to the group.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Machine } from "./machines.ts";

test("force-leave -prune takes the vote of a dead server, also in a group of three", async (t) => {
  const s1 = await Machine.create(t, "s1");
  const s2 = await Machine.create(t, "s2");
  const s3 = await Machine.create(t, "s3");
  await s1.setUp();
  const { token } = s1;
  await s1.untilNodes(token, ["s1"]);
  await s1.api("PUT", "operator/autopilot/configuration", token, { ServerStabilizationTime: "1s" });
  const invitation = await s1.invite(token, "-server", "-uses=2");
  await Promise.all([s2.setUp(invitation), s3.setUp(invitation)]);
  const voters = async (): Promise<number> =>
    (await s1.api("GET", "operator/raft/configuration", token)).text.split('"Voter":true').length - 1;
  await s1.until("three servers vote", async () => (await voters()) === 3);
  await s3.kill();
  await s1.untilNodes(token, ["s1", "s2"]);
  assert.equal((await s1.api("PUT", "agent/force-leave/s3?prune", token)).status, 200);
  await s1.until("two servers vote", async () => (await voters()) === 2);
});

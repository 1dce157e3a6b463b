// The leader's syncs hang. Its followers still commit writes, but neither of them may stop.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { Receiver } from "../bad-days/receiver.ts";
import { GroupProcesses } from "./group.ts";
import { runTool } from "./tool.ts";

test("while the leader's disk hangs, autopilot, an alert and doctor say that no server may fail", async (t) => {
  const receiver = await new Receiver().listen(t, "127.0.0.1");
  const alerts = `alerts { receivers = [{ name = "ops", url = "${receiver.url}" }], after = "3s", clear_after = "3s" }`;
  const group = await GroupProcesses.start(["node", "node", "node"], {
    canSicken: true,
    raftMultiplier: 10,
    words: ["-hcl", alerts],
  });
  t.after(() => group.stop());
  const leader = await group.settled();
  const health = async () => JSON.parse((await leader.send("GET", "/v1/operator/autopilot/health")).text);
  const untilWell = () => eventually("one server may fail", async () => (await health()).FailureTolerance === 1);
  await untilWell();

  await leader.sicken({ syncHangs: true });
  const { FailureTolerance } = await eventually("the leader is unhealthy, and takes writes", async () => {
    const wrote = await leader.send("PUT", "/v1/kv/a", String(Date.now()));
    const now = await health();
    return wrote.text === "true" && now.Servers.some(({ Name, Healthy }) => Name === leader.name && !Healthy) && now;
  });
  assert.equal(FailureTolerance, 0);
  const alert = new RegExp(`one more server fails.*${leader.name}`);
  await eventually("an alert names the leader", () => receiver.lines.some((line) => alert.test(line)));
  await eventually("doctor names its disk", async () => {
    const report = await runTool(leader, "doctor").catch(({ stdout }) => stdout);
    return report.includes(`The disk of ${leader.name} is slow: a write of its log has been waiting`);
  });

  await leader.sicken({});
  await untilWell();
  await eventually("the alert closes", () => receiver.open.length === 0);
});

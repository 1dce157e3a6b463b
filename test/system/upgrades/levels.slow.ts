// Level 3 beside servers of version 0.2.0, which must go on applying the same log.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/process.ts";
import { GroupProcesses, type ServerProcess } from "../clusters/group.ts";
import { releasedTool } from "./released.ts";

const AUTOPILOT = "/v1/operator/autopilot/configuration";

const read = async (server: ServerProcess, path: string) => JSON.parse((await server.send("GET", path)).text);

test("autopilot's Enterprise settings are not stored until the last 0.2.0 server is upgraded", async (t) => {
  const group = await GroupProcesses.start(["node", "node", "node"], { tool: releasedTool("0.2.0") });
  t.after(() => group.stop());
  await group.settled();
  const [first, second, last] = group.servers as [ServerProcess, ServerProcess, ServerProcess];
  const upgrade = async (server: ServerProcess) => {
    await server.signal("SIGKILL");
    server.tool = toolFile();
    server.start();
    await group.settled();
  };
  const lead = async (server: ServerProcess) => {
    const { NodeID } = (await read(server, "/v1/agent/self")).Config;
    const ask = () => server.send("POST", `/v1/operator/raft/transfer-leader?id=${NodeID}`);
    await eventually("a new leader", async () => (await group.leader()) === server || (await ask(), false));
  };
  let MaxTrailingLogs = 300;
  /** Returns the tag and the level that each server then has. */
  const write = async () => {
    const body = JSON.stringify({ MaxTrailingLogs: ++MaxTrailingLogs, RedundancyZoneTag: "zone" });
    assert.equal((await first.send("PUT", AUTOPILOT, body)).text.trim(), "true");
    await group.settled();
    const states = new Set<string>();
    for (const server of group.servers) {
      const config = await read(server, `${AUTOPILOT}?stale`);
      assert.equal(config.MaxTrailingLogs, MaxTrailingLogs);
      states.add(`${config.RedundancyZoneTag}@${(await read(server, "/v1/agent/self")).Stats.consul.level}`);
    }
    return [...states];
  };

  await upgrade(first);
  await upgrade(second);
  for (const leader of [last, second]) {
    await lead(leader);
    assert.deepEqual(await write(), ["@1"]);
  }
  await upgrade(last);
  const isKnown = async () => !(await (await group.leader()).send("GET", "/v1/agent/members")).text.includes('"1-2"');
  await eventually("the leader to hear of the upgrade", isKnown);
  assert.equal((await read(first, "/v1/agent/self")).Stats.consul.level, "1");
  assert.deepEqual(await write(), ["zone@3"]);
});

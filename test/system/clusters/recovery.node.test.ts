// Two of three servers are lost. One command turns the survivor into a new group, and the lost servers are refused if
// they return (docs/operating/cluster.md).
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { eventually } from "../../support/process.ts";
import { GroupProcesses, type ServerProcess } from "./group.ts";
import { runTool } from "./tool.ts";

async function valueOf(server: ServerProcess, key: string): Promise<string> {
  return (await server.send("GET", `/v1/kv/${key}?raw`)).text;
}

test(
  "writes resume after a quorum recovery, and an excluded server shuts down when it returns",
  { timeout: HUNG_MS },
  async () => {
    const group = await GroupProcesses.start(["node", "node", "node"]);
    try {
      const leader = await group.settled();
      assert.equal((await leader.send("PUT", "/v1/kv/before", "kept")).text, "true");
      await group.settled();
      const [survivor, ...lost] = [...group.servers].sort((a) => (a === leader ? 1 : -1)) as [
        ServerProcess,
        ...ServerProcess[],
      ];
      for (const server of lost) await server.signal("SIGKILL");
      await eventually("nobody leads", async () => (await survivor.send("GET", "/v1/status/leader")).text === '""');

      const dry = await runTool(survivor, "operator", "raft", "recover", "-dry-run");
      assert.match(dry, /1 voter is left; 2 would be a quorum/);
      assert.match(dry, /This was a dry run: nothing was changed/);
      for (const { name } of lost) assert.match(dry, new RegExp(`^${name} .* gone .* left out$`, "m"));
      assert.match(await runTool(survivor, "operator", "raft", "recover"), /leads/);

      await group.leader([survivor]);
      assert.equal(await valueOf(survivor, "before"), "kept");
      assert.equal((await survivor.send("PUT", "/v1/kv/after", "written")).text, "true");

      // Both come back. Together they would be a majority of the old group.
      for (const server of lost) server.start();
      for (const server of lost) {
        await eventually(`${server.name} stops`, async () => !server.isRunning);
        assert.match(server.log, /was left out of its group/);
        server.log = "";
        server.start();
        await eventually(`${server.name} refuses to start`, async () => !server.isRunning);
        assert.match(server.log, /file join-as-new/);
      }
      assert.equal((await survivor.send("PUT", "/v1/kv/after", "again")).text, "true");
      assert.equal(await valueOf(survivor, "after"), "again");
    } finally {
      await group.stop();
    }
  },
);

// What a data directory records about its agent: `disable_host_node_id` and `server_rejoin_age_max`.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { trackLastSeen } from "../../../../runtimes/node/storage/rejoin-age.ts";
import { withNodeId } from "../../../../runtimes/node/storage/node-id.ts";
import { MemoryBlobs } from "../../../../src/host/memory-store.ts";
import { testConfig } from "../../../support/agent.ts";
import { temporaryDir } from "../../../support/eventually.ts";

test("an agent derives its node ID from the host only if configured, and keeps a stored ID", async (t) => {
  const { path, remove } = temporaryDir();
  t.after(remove);
  writeFileSync(`${path}/id`, `${"ab".repeat(16)}\n`);
  const idOf = async (disable_host_node_id: boolean, blobs = new MemoryBlobs()) => {
    const config = testConfig({ settings: { disable_host_node_id }, config: { nodeId: "" } });
    return (await withNodeId(config, blobs, [`${path}/missing`, `${path}/id`])).nodeId;
  };
  assert.equal(await idOf(false), await idOf(false));
  assert.notEqual(await idOf(true), await idOf(true));
  const blobs = new MemoryBlobs();
  assert.equal(await idOf(true, blobs), await idOf(false, blobs));
});

test("server_rejoin_age_max counts only the time that a server was down", async (t) => {
  t.mock.timers.enable({ apis: ["Date", "setInterval"], now: 1e12 });
  const pass = (hours: number) => t.mock.timers.tick(hours * 3_600_000);
  const blobs = new MemoryBlobs();
  const start = (server_rejoin_age_max?: string) =>
    trackLastSeen(testConfig({ settings: { server_rejoin_age_max } }), blobs, assert.fail);
  const killed = await start("6h");
  pass(20);
  await (await start("6h")).close();
  await killed.close();
  pass(7);
  await assert.rejects(start("6h"), /offline for more than server_rejoin_age_max \(6h0m0s\)/);
  await start();
  await (await start("6h")).close();
});

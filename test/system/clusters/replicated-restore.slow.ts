// Restores in a datacenter that replicates from another. Each command must say what will not hold, and its advice must
// work.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { HUNG_MS } from "../../support/eventually.ts";
import { eventually, temporaryDir } from "../../support/process.ts";
import { freePorts } from "../../support/ports.ts";
import { GroupProcesses, type ServerProcess } from "./group.ts";
import { runTool } from "./tool.ts";

const WARNINGS = [
  /Replication will overwrite part of this restore/,
  /Configuration entries are copied from dc1 again/,
  /The keys under copy\/ are copied from dc1 again/,
  /The keys under both\/ get their newer versions back from dc1/,
];

async function keysOf(server: ServerProcess): Promise<string> {
  const { status, text } = await server.send("GET", "/v1/kv/both/?recurse");
  const entries = status === 200 ? (JSON.parse(text) as { Key: string; Value: string }[]) : [];
  return entries.map(({ Key, Value }) => `${Key.slice(5)}=${atob(Value)}`).join();
}

test(
  "a restore warns about data that replication will overwrite, and explains how to prevent this",
  { timeout: HUNG_MS },
  async (t) => {
    const dir = temporaryDir();
    const ports = await freePorts(2);
    const archive = pathToFileURL(join(dir.path, "archive")).href;
    // A verification is a process of its own, which could write to the archive after the test has removed it.
    const settings = [
      'kv_replication = [{ from = "dc2", prefix = "both/", mode = "two-way" }]',
      `kv_replication = [{ from = "dc1", prefix = "both/", mode = "two-way" }, { from = "dc1", prefix = "copy/" }]
     backup { to = "${archive}", every = "1s", verify = "off" }`,
    ];
    const groups: GroupProcesses[] = [];
    t.after(async () => {
      for (const group of groups) await group.stop();
      dir.remove();
    });
    for (const [at, hcl] of settings.entries()) {
      const words = [`-datacenter=dc${at + 1}`, `-serf-wan-port=${ports[at]}`, `-retry-join-wan=127.0.0.1:${ports[0]}`];
      groups.push(
        await GroupProcesses.start(["node"], { words: [...words, "-hcl", `primary_datacenter = "dc1"\n${hcl}`] }),
      );
    }
    const [dc1, dc2] = groups.map(({ servers }) => servers[0]) as [ServerProcess, ServerProcess];
    const everywhere = (keys: string): Promise<unknown> =>
      eventually(`both have ${keys}`, async () => (await keysOf(dc1)) === keys && (await keysOf(dc2)) === keys);
    const OLD = "changed=old,deleted=old";
    const NEW = "added=new,changed=new";
    const damage = async (): Promise<void> => {
      await dc2.send("PUT", "/v1/kv/both/changed", "new");
      await dc1.send("PUT", "/v1/kv/both/added", "new");
      await dc1.send("DELETE", "/v1/kv/both/deleted");
      await everywhere(NEW);
    };
    /** Sees replication bring back `undone`, and then runs the command that the restore printed. */
    const follow = async (output: string, undone: string, restored: string): Promise<void> => {
      for (const warning of WARNINGS) assert.match(output, warning);
      await everywhere(undone);
      const [, command] = /^ {2}proconsul undo (-at=\d+ .*)$/m.exec(output) ?? assert.fail(output);
      await runTool(dc2, "undo", "-yes", ...command!.split(" "));
      await everywhere(restored);
    };
    for (const key of ["changed", "deleted"]) await dc1.send("PUT", `/v1/kv/both/${key}`, "old");
    await everywhere(OLD);
    const file = join(dir.path, "dc2.snap");
    const [, index] = /index (\d+)/.exec(await runTool(dc2, "snapshot", "save", file))!;
    await damage();

    const preview = await runTool(dc2, "snapshot", "restore", "-dry-run", file);
    for (const warning of WARNINGS) assert.match(preview, warning);
    assert.match((await dc2.send("GET", "/v1/history?kind=restore")).text, /"Rows":\[\]/);

    const stored = async () => JSON.parse((await dc2.send("GET", "/v1/operator/backup")).text).StoredIndex;
    await eventually("the archive has the moment", async () => (await stored()) >= Number(index));
    await follow(await runTool(dc2, "backup", "restore", "-yes", `-at=${index}`, archive), NEW, OLD);
    await damage();
    await follow(await runTool(dc2, "snapshot", "restore", file), NEW, OLD);
    await follow(await runTool(dc2, "undo", "-yes", "restore"), OLD, NEW);
    assert.match(dc2.log, /part of this restore will not hold.*dc1/);
  },
);

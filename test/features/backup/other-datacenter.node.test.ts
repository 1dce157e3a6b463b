// The backup commands with a `-datacenter` that is not the agent's.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { FakeIo } from "../../cli/fake-io.ts";
import { Cluster } from "../../server/cluster.ts";
import { runCli } from "../../support/commands.ts";
import { BACKUP, keysOf, MemoryObjects } from "./support.ts";

/** Each datacenter has its name in a key. Commands run at the last one. */
async function start(t: TestContext, storage: MemoryObjects, ...names: string[]) {
  const wall = () => Date.UTC(2030, 0, 1) + cluster.nowMs;
  const cluster = new Cluster({
    seed: names[0]!.length,
    config: { backup: BACKUP },
    archiveOf: () => storage.place(wall),
  });
  t.after(() => Promise.all(cluster.nodes.map((node) => node.crash())));
  for (const name of names) await cluster.start(name, 1);
  await cluster.untilLeaders();
  await cluster.untilFederated();
  for (const node of cluster.nodes) await cluster.run(node.fetch("PUT", "/v1/kv/a", node.datacenter));
  await cluster.advance(5000);
  return {
    cluster,
    keys: () => cluster.nodes.map(({ server }) => keysOf({ store: server.state })),
    async cli(line: string) {
      const io = new FakeIo(`backup ${line}`.split(" "));
      const confirm = async (question: string) => (io.stdout(`${question}\n`), true);
      Object.assign(io, {
        archive: async () => storage.access(storage.keys),
        wall,
        confirm,
        sleep: async () => io.advance(60_000),
      });
      Object.defineProperty(io, "fetch", {
        value: (url: string, init: RequestInit) =>
          cluster.nodes.at(-1)!.running!.fetch(new Request(url, init), "127.0.0.1"),
      });
      return `${await cluster.run(runCli(io))}: ${io.err}${io.out}`;
    },
  };
}

test("the backup of an unknown datacenter is read, and restored into the agent's own", async (t) => {
  const storage = new MemoryObjects();
  await start(t, storage, "main");
  const { cli, keys, cluster } = await start(t, storage, "staging");
  for (const command of ["list", "verify"]) {
    const said = await cli(`${command} -datacenter=main`);
    assert.match(said, /^0: /);
    assert.doesNotMatch(said, /No path|this datacenter/);
  }
  const ofMain = () => [...storage.objects].filter(([name]) => name.startsWith("main/"));
  const before = ofMain();
  assert.match(await cli("restore -datacenter=mian"), /^1: [^]*no backup of datacenter mian/);
  assert.match(
    await cli("restore -datacenter=main"),
    /^0: [^]*Replace the state of staging with the backup of main\?\n[^]*Restored staging with the backup of main/,
  );
  await cluster.advance(5000);
  assert.deepEqual(keys(), ["a=main"]);
  assert.deepEqual(ofMain(), before);
  assert.match(await cli("verify"), /^0: /);
});

test("a linked datacenter is itself restored only with -into", async (t) => {
  const { cli, keys, cluster } = await start(t, new MemoryObjects(), "main", "staging");
  const main = cluster.nodes[0]!;
  const at = main.server.state.lastIndex;
  await cluster.run(main.fetch("PUT", "/v1/kv/a", "later"));
  await cluster.advance(5000);
  for (const flags of ["", " -yes", " -into=staging"])
    assert.match(await cli(`restore -datacenter=main -at=${at}${flags}`), /^1: .*Nothing was restored/);
  assert.deepEqual(keys(), ["a=later", "a=staging"]);
  assert.match(
    await cli(`restore -datacenter=main -into=main -at=${at}`),
    /^0: .*linked datacenter main, and not .* staging[^]*Replace the state of main\?[^]*Restored main to/,
  );
  assert.deepEqual(keys(), ["a=main", "a=staging"]);

  // The command relies on this list to keep waiting for a datacenter that is down.
  await main.crash();
  await cluster.advance(300_000);
  assert.deepEqual((await cluster.run(cluster.nodes[1]!.fetch("GET", "/v1/catalog/datacenters"))).json(), [
    "staging",
    "main",
  ]);
});

test("a secondary that has not found its primary yet is not replaced in its place", async (t) => {
  const storage = new MemoryObjects();
  await start(t, storage, "main");
  const { cli, keys, cluster } = await start(t, storage, "staging");
  await cluster.nodes[0]!.crash();
  cluster.options.configOf = () => ({ primaryDatacenter: "main" });
  await cluster.nodes[0]!.restart();
  await cluster.untilLeaders();
  assert.match(await cli("restore -yes -datacenter=main"), /^1: [^]*Gave up waiting/);
  assert.deepEqual(keys(), ["a=staging"]);
});

// The data of a development agent outlasts a power cut, and an adoption that fails at any step.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { relative } from "node:path";
import { test, type TestContext } from "node:test";
import { nodeInstaller } from "../../../../runtimes/node/cli/init-installer.ts";
import { openBlobs } from "../../../../runtimes/node/storage/blobs.ts";
import { openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import { anonymousToken } from "../../../../src/acl/builtin-records.ts";
import { adopt } from "../../../../src/features/init/adopt/adopt.ts";
import { replayStored } from "../../../../src/features/init/adopt/replay-stored.ts";
import { checkUnused } from "../../../../src/features/init/machine/initialize.ts";
import { MemoryLogStore } from "../../../../src/host/memory-store.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { FaultDisk } from "../../../runtimes/node/storage/fault-disk.ts";
import { startTestAgent, type TestBody, testConfig } from "../../../support/agent.ts";
import { temporaryDir } from "../../../support/eventually.ts";
import { datacenter } from "../secured.ts";

const clock = { wall: Date.now, random: (length: number) => crypto.getRandomValues(new Uint8Array(length)) };

async function agentOn(fileSystem: FaultDisk, settings = {}) {
  const [log, blobs] = await Promise.all([
    openLogStore("/data/raft", { fileSystem }),
    openBlobs("/data", { fileSystem }),
  ]);
  await blobs.write("node-id", utf8(testConfig({}).nodeId));
  return startTestAgent({ flags: ["-dev", "-data-dir=/data"], settings, log, blobs });
}

/** The disk of a development agent that lost its power just after its last reply. Its log has a restore. */
async function afterPowerCut(settings = {}): Promise<FaultDisk> {
  const disk = new FaultDisk();
  const agent = await agentOn(disk, settings);
  await agent.fetch("PUT", "/v1/snapshot", (await agent.fetch("GET", "/v1/snapshot")).bytes);
  await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Check: { TTL: "1h" } });
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "external", Address: "10.0.0.9" });
  for (const colour of ["red", "green"]) await agent.fetch("PUT", "/v1/kv/colour", colour);
  const left = disk.powerCut([]);
  await agent.stop();
  return left;
}

async function stored(t: TestContext, disk: FaultDisk) {
  const { path, remove } = temporaryDir();
  t.after(remove);
  mkdirSync(`${path}/data/raft`, { recursive: true });
  for (const name of disk.paths()) writeFileSync(path + name, disk.file(name)!);
  const config = { ...testConfig({}), nodeName: "host-name", dataDir: `${path}/data` };
  const request = { config, configDir: `${path}/etc`, ports: {}, invitation: null };
  return {
    request,
    read: (name: string): Buffer => readFileSync(path + name),
    adopt: (host = nodeInstaller(), given = {}) => adopt(request, { node: "", datacenter: "", ...given }, host, clock),
  };
}

test("-dev with -data-dir keeps keys, their history and services through a power cut", async (t) => {
  const agent = await agentOn(await afterPowerCut());
  t.after(() => agent.stop());
  const [{ CreateIndex, Value }] = (await agent.fetch("GET", "/v1/kv/colour")).json();
  assert.deepEqual(
    [atob(Value), (await agent.fetch("GET", `/v1/kv/colour?raw&at=${CreateIndex}`)).text],
    ["green", "red"],
  );
  assert.deepEqual(Object.keys((await agent.fetch("GET", "/v1/agent/checks")).json()), ["service:web"]);
});

test("an adoption that fails at any write leaves the data, and a repeat finishes it", async (t) => {
  const disk = await afterPowerCut();
  let failures = 0;
  for (; ; failures++) {
    const server = await stored(t, disk);
    const real = nodeInstaller();
    let left = failures;
    const failing =
      (act) =>
      (...args) =>
        left-- <= 0 ? Promise.reject(new Error("the disk is full")) : act(...args);
    const host = { ...real, write: failing(real.write), remove: failing(real.remove), makeDir: failing(real.makeDir) };
    const error = await server.adopt(host).then(() => null, String);
    if (error === null) break;
    assert.match(error, /the disk is full/);
    await assert.rejects(checkUnused(server.request, real), /init -adopt/);
    assert.equal((await server.adopt()).machine.config.nodeName, "n1");
    const token = server.read("/data/may-found").toString();
    assert.ok(server.read("/data/init-settings.json").includes(token));
    for (const name of disk.paths()) {
      if (/(?:services|checks)%2F\w+$/.test(name)) assert.ok(server.read(name).includes(`"Token":"${token}"`), name);
      else assert.ok(server.read(name).equals(disk.file(name)!), name);
    }
  }
  assert.ok(failures > 10, `${failures} steps`);
});

for (const hasSnapshot of [false, true])
  test(`an adoption's replay reaches the server's state hash, ${hasSnapshot ? "from a snapshot" : "from the log alone"}`, async (t) => {
    const disk = new FaultDisk();
    const often = { raft_snapshot_threshold: 1, raft_snapshot_interval: "10s", raft_trailing_logs: 1 };
    const agent = await agentOn(disk, hasSnapshot ? often : {});
    t.after(() => agent.stop());
    const put = async (path: string, body?: TestBody) => {
      const reply = await agent.fetch("PUT", `/v1/${path}`, body);
      assert.equal(reply.status, 200, reply.text);
      return reply;
    };
    const compare = async (): Promise<void> => {
      await agent.settle();
      const fileSystem = disk.powerCut([]);
      const blobs = await openBlobs("/data", { fileSystem });
      // The server takes a snapshot after a restore, which would spare the replay that part of the log.
      if (!hasSnapshot) for (const name of await blobs.list("snapshots/")) await blobs.delete(name);
      const log = await (await openLogStore("/data/raft", { fileSystem })).load();
      const { store } = await replayStored({ blobs, log, close: async () => {} });
      const { state } = agent.agent.server;
      assert.deepEqual([store.lastIndex, store.hash()], [state.lastIndex, state.hash()]);
    };
    for (const round of [1, 2]) {
      await put("kv/colour?ttl=1h", `red ${round}`);
      const saved = (await agent.fetch("GET", "/v1/snapshot")).bytes;
      await put("kv/colour?cas=1", "refused");
      await put(`kv/lock?acquire=${(await put("session/create")).json().ID}`);
      await compare();
      await put("snapshot", saved);
      await put("catalog/register", { Node: `external-${round}`, Address: "10.0.0.9" });
      await compare();
      await agent.advance(30_000);
    }
    assert.ok(disk.paths().some((path) => path.includes("snapshots")));
  });

test("an adoption names the checks and queries that would not go on, until a file keeps them", async (t) => {
  const disk = new FaultDisk();
  const checks = [{ name: "disk", ttl: "1h" }];
  const agent = await agentOn(disk, { enable_script_checks: true, checks });
  await agent.fetch("PUT", "/v1/agent/check/register", { Name: "load", Args: ["true"], Interval: "1h" });
  await agent.fetch("PUT", "/v1/agent/check/register", { Name: "beat", TTL: "1h" });
  await agent.fetch("POST", "/v1/query", { Name: "near", Token: "old", Service: { Service: "web" } });
  await agent.advance(10_000);
  const left = disk.powerCut([]);
  await agent.stop();
  const notesWith = async (settings: object): Promise<string> => {
    const server = await stored(t, left);
    mkdirSync(server.request.configDir);
    writeFileSync(`${server.request.configDir}/own.json`, JSON.stringify(settings));
    return (await server.adopt()).notes.join("\n");
  };
  const watches = [{ type: "key", key: "a", token: "old", args: ["true"] }];
  const lacking = await notesWith({ watches, services: [{ name: "db", token: "old" }] });
  assert.match(lacking, /the start deletes them.*set enable_script_checks there: load\.$/m);
  assert.match(lacking, /These checks stay only if .*: disk\.$/m);
  assert.match(lacking, /These watches may fail.*: key a\.$/m);
  assert.match(lacking, /name a token that does not exist.*: db\.$/m);
  assert.match(lacking, /prepared queries .*: near\.$/m);
  assert.match(lacking, /-dev turns them on: ui_config.enabled, ports.grpc, enable_debug\.$/m);
  assert.doesNotMatch(lacking, /backups/);
  assert.doesNotMatch(await notesWith({ enable_script_checks: true, checks }), /These (?:checks|watches)/);
});

test("an adoption refuses other names, and data with ACLs", async (t) => {
  const open = await stored(t, await afterPowerCut());
  await assert.rejects(open.adopt(undefined, { node: "other" }), /Its node is named n1/);
  await assert.rejects(open.adopt(undefined, { datacenter: "other" }), /Its datacenter is named dc1/);
  assert.throws(() => open.read("/data/adoption-unfinished"), /ENOENT/);
  const closed = await stored(t, await afterPowerCut({ acl: { enabled: true } }));
  await assert.rejects(closed.adopt(), /It has ACL records/);
});

test("an adoption names old settings that conflict, and then what changes for apps", async (t) => {
  const server = await stored(t, await afterPowerCut());
  const { configDir, config } = server.request;
  config.bindAddress = config.advertiseAddress = "127.0.0.2";
  mkdirSync(configDir);
  for (const [old, refusal] of [
    ["bootstrap_expect = 1", /consul.hcl.*would not start: bootstrap/],
    ['data_dir = "/old", bind_addr = "127.0.0.1"', /Remove data_dir, bind_addr from .*consul.hcl/],
    [`data_dir = "${relative(".", config.dataDir)}"`, /Remove data_dir/],
    ['acl { default_policy = "allow" }', /Remove acl.default_policy/],
    [`encrypt = "${btoa("sixteen byte key")}"`, /Remove encrypt/],
  ] as const) {
    writeFileSync(`${configDir}/consul.hcl`, old);
    await assert.rejects(server.adopt(), refusal);
  }
  writeFileSync(`${configDir}/consul.hcl`, '\ufeffservice { name = "db" }');
  writeFileSync(
    `${config.dataDir}/serf%2Fremote.snapshot`,
    "alive: n2.dc1 10.0.0.2:8302\nalive: m.dc2 10.0.1.1:8302\n",
  );
  const notes = (await server.adopt()).notes.join("\n");
  assert.match(notes, /announced at 127.0.0.2.*: web\.\n.*new keys: dc2\.\n.*no intention allows/);
  assert.doesNotMatch(notes, /agents are cut off/);
});

test("under a strict umask, the agent's user can read the lock file of an adoption", async (t) => {
  const server = await stored(t, await afterPowerCut());
  const umask = process.umask(0o077);
  await server.adopt().finally(() => process.umask(umask));
  assert.equal(statSync(`${server.request.config.dataDir}/agent.lock.1`).mode & 0o044, 0o044);
});

test("a first server makes its tokens although an open Consul's data has the anonymous one", async (t) => {
  const log = new MemoryLogStore();
  const open = await startTestAgent({ log });
  const { server } = open.running.agent;
  await server.write({ type: "acl.initialize", policies: [], anonymous: anonymousToken(1), management: null });
  await open.stop();
  const dc = await datacenter(t, "init", { log });
  assert.deepEqual(await dc.valid(dc.owner, dc.agentToken), [true, true]);
});

import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ANONYMOUS_ACCESSOR_ID } from "../../../../src/acl/builtin.ts";
import { ConsulDataDir } from "../../../../runtimes/node/storage/consul-data-dir.ts";
import { nodeServiceShape } from "../../../../src/endpoint/api-format.ts";
import { readConsulSnapshotFile } from "../../../../src/features/migration/consul-snapshot.ts";
import { TYPE } from "../../../../src/features/migration/consul/state-bin-layout.ts";
import { takeOver } from "../../../../src/features/migration/take-over.ts";
import { MemoryBlobs } from "../../../../src/host/memory-store.ts";
import { packSnapshotFile, unpackSnapshotFile } from "../../../../src/server/snapshots/pack-snapshot-file.ts";
import { text, utf8 } from "../../../../src/util/bytes.ts";
import { aclOn, as } from "../../../agent/acl/fixture.ts";
import { type FakeIo, run } from "../../../cli/fake-io.ts";
import { Cluster } from "../../../server/cluster.ts";
import { temporaryDir } from "../../../support/eventually.ts";
import { snapshotTrial } from "../../../system/fuzz/consul-snapshots.ts";
import { agentAtRecording, recorded, recordedFile, stateOf } from "./recorded.ts";
import { answersOf, APP_TOKEN, differences } from "./sample.ts";

const withFile = (io: FakeIo) => void io.files.set("c.snap", recordedFile);
const LeftOut = [{ What: "Connect CA records", Count: 3, Names: [] }];

test("a restored Consul snapshot gives the same answers as Consul, and can be exported back", async (t) => {
  const { agent, ask, send } = await agentAtRecording();
  t.after(() => agent.stop());
  assert.equal((await send("PUT", "/v1/snapshot", recordedFile, "")).status, 403);
  assert.deepEqual(await ask("PUT", "/v1/snapshot", recordedFile), { LeftOut });
  // Consul 1.7 stores no node indexes, and our intentions share the indexes of their entry.
  const expected = /(?:\.Node\.\w+Index|^connect\/intentions\[\d\]\.(?:\w+Index|Hash)):/;
  assert.deepEqual(
    differences(recorded.answers, await answersOf(ask)).filter((line) => !expected.test(line)),
    [],
  );
  // The tombstone has come along. `X-Consul-Index` is that of all keys.
  assert.equal((await send("GET", "/v1/kv/gone/key?held")).header("x-proconsul-wait-index"), "25");
  assert.equal(await ask("PUT", "/v1/kv/app/color?cas=26", "new", APP_TOKEN), true);
  assert.equal((await send("PUT", "/v1/kv/other", "", APP_TOKEN)).status, 403);
  await send("PUT", "/v1/catalog/deregister", { Node: "Node-0", CheckID: "disk" });
  assert.equal((await send("GET", "/v1/kv/lock/checked")).status, 404, "a session is still bound to its check");

  const ours = { "GET /v1/snapshot": { body: (await send("GET", "/v1/snapshot")).bytes } };
  const saved = await run("snapshot save -format=consul -base=c.snap back.snap", ours, withFile);
  const back = await readConsulSnapshotFile(saved.io.files.get("back.snap")!);
  assert.deepEqual([saved.err, saved.out], ["", `Saved and verified snapshot to index ${back.index}\n`]);
  assert.deepEqual([text(back.rows.of("kv").get("app/color")!.Value), back.leftOut], ["new", LeftOut]);
  assert.match((await run("snapshot save -format=consul b", ours)).err, /needs Consul 1\.9 or later/);
  assert.match((await run("migrate check", ours)).err, /not written by Consul/);
});

test("restoring a damaged Consul snapshot changes nothing", async (t) => {
  const { agent, send } = await agentAtRecording();
  t.after(() => agent.stop());
  await send("PUT", "/v1/kv/mine", "1");
  const { state } = await unpackSnapshotFile(recordedFile);
  const fileOf = (...records: [number, unknown][]) => packSnapshotFile(stateOf(records), 9, 0);
  const cases: [Uint8Array, RegExp][] = [
    [recordedFile.subarray(0, -30), /failed to read snapshot file/],
    [recordedFile.with(2000, recordedFile[2000]! ^ 1), /failed to read snapshot file/],
    [await packSnapshotFile(state.subarray(0, -3), 9, 0), /ChunkingState record at byte \d+ .* ends too early/],
    [await fileOf([TYPE.KVS, { Key: "a" }], [TYPE.KVS, { Key: "a" }]), /appears twice/],
    [await fileOf([TYPE.KVS, { Key: "a", ModifyIndex: 2 ** 53 - 1 }]), /ModifyIndex is out of range/],
    [await fileOf([TYPE.Session, { ID: "s", TTL: "soon" }]), /invalid duration/],
  ];
  for (const [file, why] of cases) {
    const reply = await send("PUT", "/v1/snapshot", file);
    assert.equal(reply.status, 500);
    assert.match(reply.text, why);
    assert.deepEqual((await send("GET", "/v1/kv/?keys")).json(), ["mine"]);
  }
});

test("a randomly damaged Consul snapshot is either refused or restores to a usable state", async () => {
  const { findings, refused } = await snapshotTrial(1, 300);
  assert.deepEqual(findings, []);
  assert.ok(refused > 50 && refused < 250, `${refused} were refused`);
});

test("the snapshot commands accept Consul's snapshot files", async () => {
  const report = JSON.parse(
    (await run("snapshot inspect -format=json -kvdetails -kvdepth=1 c.snap", {}, withFile)).out,
  );
  const row = (rows: { Name: string; Count: number; Sum: number }[], name: string) =>
    rows.find(({ Name }) => Name === name)!;
  assert.deepEqual([row(report.Stats, "KVS").Count, row(report.StatsKV, "lock").Count], [9, 2]);
  assert.equal(report.TotalSizeKV, row(report.Stats, "KVS").Sum);
  assert.match((await run("snapshot decode c.snap", {}, withFile)).out, /"Key":"empty","Flags":18446744073709551615/);
  const restored = await run("snapshot restore c.snap", { "PUT /v1/snapshot": { body: { LeftOut } } }, withFile);
  assert.deepEqual([restored.out, restored.err], ["Restored snapshot\n", "Left out:\n  Connect CA records: 3\n"]);
  assert.match((await run("snapshot save -format=etcd s")).err, /-format must be/);
  assert.match((await run("snapshot save -base=c.snap s")).err, /-base needs -format=consul/);
});

test("`migrate check` reports which data can and cannot be migrated", async () => {
  const { out } = await run("migrate check", { "GET /v1/snapshot": { body: recordedFile } });
  assert.match(out, /^Consul 1\.7\.3, datacenter dc1.*Keys +9\n.*Will not move:\n {2}Connect CA records: 3\n/s);
  const survey = JSON.parse((await run("migrate check -format=json -file=c.snap", {}, withFile)).out);
  assert.deepEqual([survey.Counts.Locks, survey.LockHolders, survey.MeshInstances], [2, ["Node-0"], 2]);
  const denied = await run("migrate check", { "GET /v1/snapshot": { status: 403, body: "Permission denied" } });
  assert.deepEqual([denied.code, /management token/.test(denied.err)], [1, true]);
});

test("ACLs can be turned on after a move from a Consul that has only the anonymous token", async (t) => {
  let settings = {};
  const cluster = await Cluster.start(1, { configOf: () => settings });
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const anonymous = { AccessorID: ANONYMOUS_ACCESSOR_ID, SecretID: "anonymous", CreateIndex: 5, ModifyIndex: 5 };
  const file = await packSnapshotFile(stateOf([[TYPE.ACLToken, anonymous]]), 9, 0);
  assert.equal((await cluster.run(server.fetch("PUT", "/v1/snapshot", file))).status, 200);
  settings = { acl: aclOn({}, { initialManagement: "", agent: "" }) };
  await server.crash();
  await server.restart();
  await cluster.untilLeader();
  const { SecretID } = (await cluster.run(server.fetch("PUT", "/v1/acl/bootstrap"))).json();
  assert.equal((await cluster.run(server.fetch("PUT", "/v1/acl/token", {}, as(SecretID)))).status, 200);
});

test("`migrate check` names the config entries that would work differently", async (t) => {
  const { agent, ask, send } = await agentAtRecording();
  t.after(() => agent.stop());
  await ask("PUT", "/v1/config", { Kind: "service-defaults", Name: "plain", Protocol: "http" });
  await ask("PUT", "/v1/config", { Kind: "service-defaults", Name: "web", Mode: "transparent" });
  await ask("PUT", "/v1/config", { Kind: "terminating-gateway", Name: "out" });
  const { bytes: body } = await send("GET", "/v1/snapshot");
  const { io } = await run("snapshot save -format=consul c.snap", { "GET /v1/snapshot": { body } });
  const { out } = await run("migrate check", { "GET /v1/snapshot": { body: io.files.get("c.snap") } });
  assert.match(out, /will not work as in Consul:\n {2}service-defaults web: Mode.*\n {2}terminating-gateway out: /);
  assert.doesNotMatch(out, /plain/);
});

test("`migrate check` reports settings that differ from Consul's and would change answers", async () => {
  const DebugConfig = {
    Datacenter: "dc1",
    ConnectEnabled: true,
    DNSOnlyPassing: true,
    KVMaxValueSize: 1_000_000,
    ACLResolverSettings: { ACLsEnabled: true, ACLDefaultPolicy: "deny" },
    // These are other spellings of the defaults.
    SessionTTLMin: "0s",
    RPCRateLimit: Number.MAX_VALUE,
    PrimaryDatacenter: "",
    DNSServiceTTL: null,
  };
  const routes = { "GET /v1/snapshot": { body: recordedFile }, "GET /v1/agent/self": { body: { DebugConfig } } };
  const names = (out: string) => JSON.parse(out).Settings.map(({ Name }: { Name: string }) => Name);
  const { out } = await run("migrate check", routes);
  assert.match(out, /connect\.enabled is false here and true in Consul.*overwritten values for 90 days/s);
  assert.deepEqual(names((await run("migrate check -format=json", routes)).out), [
    "acl.enabled",
    "acl.default_policy",
    "connect.enabled",
    "default_intention_policy",
    "dns_config.only_passing",
    "limits.kv_max_value_size",
  ]);
  const own = `connect { enabled = true } acl { enabled = true, default_policy = "deny" } journal { keep = "0" }
    dns_config { only_passing = true } limits { kv_max_value_size = 1000000 }`;
  const same = await run("migrate check -config=new.hcl", routes, (io) => void io.files.set("new.hcl", utf8(own)));
  assert.match(same.out, /are the same in the files in -config\.\n$/);
  // Consul's sidecars deny here, although ACLs are off.
  DebugConfig.ACLResolverSettings.ACLsEnabled = false;
  const differsWith = async (more: string): Promise<boolean> => {
    const text = utf8(`connect { enabled = true } ${more}`);
    const result = await run(
      "migrate check -format=json -config=a.hcl",
      routes,
      (io) => void io.files.set("a.hcl", text),
    );
    return names(result.out).includes("default_intention_policy");
  };
  assert.equal(await differsWith(""), true);
  assert.equal(await differsWith('acl { default_policy = "deny" } default_intention_policy = "allow"'), true);
  assert.equal(await differsWith('acl { default_policy = "deny" }'), false);
  assert.equal(await differsWith('default_intention_policy = "deny"'), false);
  const file = await run("migrate check -file=c.snap", {}, withFile);
  assert.match(file.out, /connect\.enabled is false here.*Not checked: Consul's settings/s);
  const denied = await run("migrate check", { ...routes, "GET /v1/agent/self": { status: 403, body: "denied" } });
  assert.match(denied.out, /Not checked: Consul's settings \(.*denied/);
});

test("a migration dry run lists the required -ignore flags, and passes once they are given", async () => {
  const body = { Phase: "done", Obstacles: ["one", "two"], Checks: ["machines", "records"] };
  const routes = { "PUT /v1/operator/migration/switch": { body } };
  const some = await run("migrate switch -dry-run -ignore=machines", routes);
  assert.match(some.out, /Ignored: one.\nBlocked: two.\n.*needs -ignore=machines,records/);
  const all = await run("migrate switch -dry-run -ignore=machines -ignore=records", routes);
  assert.deepEqual([some.code, all.code], [1, 0]);
});

test("a service with named ports reports its default port, even if stored without a Port field", async (t) => {
  const { agent, ask, send } = await agentAtRecording();
  t.after(() => agent.stop());
  const Ports = [
    { Name: "admin", Port: 82, Default: false },
    { Name: "http", Port: 81, Default: true },
  ];
  const Service = { ID: "web", Service: "web", Port: 0, Ports };
  const file = await packSnapshotFile(stateOf([[TYPE.Register, { Node: "n", Address: "192.0.2.1", Service }]]), 9, 0);
  const [row] = (await readConsulSnapshotFile(file)).rows.of("services").values();
  assert.deepEqual([row!.Port, nodeServiceShape({ ...row!, Port: 0 })["Port"]], [81, 81]);
  assert.equal((await send("PUT", "/v1/snapshot", file)).status, 200);
  assert.equal((await ask("GET", "/v1/health/service/web"))[0].Service.Port, 81);
  assert.equal((await ask("GET", "/v1/catalog/service/web"))[0].ServicePort, 81);
});

const consulFiles = () => new Map(Object.entries(recorded.dataDir).map(([path, content]) => [path, utf8(content)]));
const pathOf = (service: string) =>
  Object.keys(recorded.dataDir).find((path) => recorded.dataDir[path]!.includes(`{"ID":"${service}"`))!;

test("-take-over imports a Consul agent's local state, and later runs import only Consul's changes", async (t) => {
  const dir = temporaryDir();
  t.after(dir.remove);
  for (const [path, content] of consulFiles().set("services/unfinished.tmp", utf8("{"))) {
    mkdirSync(dirname(join(dir.path, path)), { recursive: true });
    writeFileSync(join(dir.path, path), content);
  }
  const blobs = new MemoryBlobs();
  const [summary] = await new ConsulDataDir(dir.path, `${dir.path}-new`).copyTo(blobs);
  assert.match(summary!, /services=4 checks=5 check_states=2 removed=0 node-id acl-tokens.json$/);
  assert.equal(text((await blobs.read("node-id"))!), recorded.dataDir["node-id"]);

  const options = {
    blobs,
    flags: ["-dev", "-take-over=old"],
    config: { dataDir: "data" },
    platform: { fetch: () => Promise.resolve(new Response("ok")) },
  };
  const first = await agentAtRecording(options);
  const api = await first.ask("GET", "/v1/agent/service/api-1");
  assert.deepEqual([api.Port, api.Tags, api.Meta.team, api.Weights.Passing], [80, ["a"], "x", 5]);
  const { beat, cron, page, ...others } = await first.ask("GET", "/v1/agent/checks");
  assert.deepEqual([beat.Status, beat.Output, cron.Status, page.Interval], ["passing", "fine", "warning", "30s"]);
  assert.equal(others["_service_maintenance:cache"].Notes, "repairs");
  assert.equal(first.agent.agent.tokens.default, APP_TOKEN);
  await first.agent.advance(10);
  assert.equal((await first.ask("GET", "/v1/agent/checks")).page.Status, "passing");
  await first.send("PUT", "/v1/agent/service/deregister/api-1");
  await first.send("PUT", "/v1/agent/service/register", { Name: "own" });
  await first.agent.stop();

  assert.equal(await takeOver(consulFiles(), blobs), null);
  assert.equal(await takeOver(new Map(), blobs), null, "Consul's directory may be deleted afterwards");
  const changed = consulFiles();
  changed.delete(pathOf("cache"));
  changed.set(pathOf("db"), utf8(recorded.dataDir[pathOf("db")]!.replace('"Port":83', '"Port":84')));
  await takeOver(changed, blobs);
  const second = await agentAtRecording(options);
  t.after(() => second.agent.stop());
  const services = await second.ask("GET", "/v1/agent/services");
  assert.deepEqual([Object.keys(services).sort(), services.db.Port], [["db", "db-sidecar-proxy", "own"], 84]);
});

test("migrating an agent again after a rollback replaces its registrations with Consul's", async (t) => {
  const blobs = new MemoryBlobs();
  const after = async (log: string) => {
    await takeOver(consulFiles().set("serf/local.snapshot", utf8(log)), blobs);
    const started = await agentAtRecording({ blobs, flags: ["-dev"], config: { dataDir: "data" } });
    t.after(() => started.agent.stop());
    return { ...started, names: Object.keys(await started.ask("GET", "/v1/agent/services")) };
  };
  const run1 = "alive: m 192.0.2.1:8301\nclock: 4\n";
  const first = await after(run1);
  await first.send("PUT", "/v1/agent/service/deregister/api-1");
  await first.send("PUT", "/v1/agent/service/register", { Name: "own", Check: { TTL: "1h" } });
  await first.agent.stop();
  const restarted = await after(`${run1}leave\nclock: 5\n`);
  assert.deepEqual([restarted.names.includes("own"), restarted.names.includes("api-1")], [true, false]);
  await restarted.agent.stop();
  const again = await after(`${run1}leave\nclock: 5\n${run1}leave\n`);
  assert.deepEqual(again.names, first.names);
  assert.equal((await again.ask("GET", "/v1/agent/checks"))["service:own"], undefined);
});

test("taking over from Consul refuses a wrong directory or a damaged file before writing anything", async (t) => {
  const dir = temporaryDir();
  t.after(dir.remove);
  const consul = join(dir.path, "consul");
  const link = join(dir.path, "link");
  mkdirSync(consul);
  symlinkSync(consul, link);
  for (const own of [consul, join(link, "new")]) assert.throws(() => new ConsulDataDir(consul, own), /add -data-dir/);
  const blobs = new MemoryBlobs();
  await assert.rejects(new ConsulDataDir(consul, "").copyTo(blobs), /no files of a Consul agent/);
  for (const path of ["node-id", "acl-tokens.json", pathOf("db")])
    await assert.rejects(takeOver(consulFiles().set(path, utf8('{"Token":"a')), blobs), {
      message: new RegExp(`^cannot use ${path}: it is not`),
    });
  assert.deepEqual(await blobs.list(""), []);
});

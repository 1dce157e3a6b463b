// Backups and the journal during a migration, whose entries make the index jump.
import assert from "node:assert/strict";
import { test } from "node:test";
import { verify } from "../../../../src/features/backup/archive/proof.ts";
import { replay } from "../../../../src/features/backup/archive/rebuild-at-moment.ts";
import { survey } from "../../../../src/features/backup/archive/list-contents.ts";
import { FakeIo } from "../../../cli/fake-io.ts";
import { keysOf, MemoryObjects } from "../../backup/support.ts";
import { World } from "./world.ts";
import { runCli } from "../../../support/commands.ts";

test("the archive and the journal record a migration in both directions", async (t) => {
  const storage = new MemoryObjects();
  const archive = storage.archive();
  const w = await World.start(t, { acl: true, archive: storage });
  const put = async (value: string): Promise<number> => {
    await w.ok(w.client, "PUT", "/v1/kv/a", value);
    return (await w.ok(w.client, "GET", "/v1/kv/a")).json()[0].ModifyIndex;
  };
  const read = (index: number) => w.ask(w.client, "GET", `/v1/kv/a?raw&at=${index}`);
  const copied = w.leader.server.state.lastIndex;
  for (let n = 0; n < 40; n++) await w.ok(w.consul, "PUT", "/v1/kv/a", `${n}`);
  const inConsul = w.consul.server.state.lastIndex - 10;
  await put("front");
  await t.test("a historical read during a migration never returns Consul's current data", async () => {
    assert.notEqual((await read(copied)).status, 200);
  });
  await w.step("switch");
  const led = await put("lead");
  await w.step("back");
  await put("front again");
  await w.step("switch");
  await put("lead again");
  await w.cluster.advance(300);

  assert.equal((await read(led)).text, "lead");
  assert.equal(keysOf(await replay(archive, { at: { index: led } })), "a=lead");
  assert.equal(keysOf(await replay(archive)), "a=lead again");
  const found = await survey(archive);
  assert.deepEqual((await verify(archive, found, found.runs, 0)).damage, []);
  await t.test("the journal refuses an index that existed only in Consul", async () => {
    assert.equal((await read(inConsul)).status, 410);
  });
  await t.test("the archive refuses an index that existed only in Consul", async () => {
    await assert.rejects(replay(archive, { at: { index: inConsul } }), /not in the archive/);
  });
  await t.test("`backup verify` warns if the backup holds only a migration's copy of Consul's data", async () => {
    const io = new FakeIo(["backup", "verify", `-at=${copied}`, "s3://bucket"]);
    assert.equal(await runCli(Object.assign(io, { archive: async () => storage.access() })), 0);
    assert.match(io.err, /only a copy of Consul/);
  });
});

test("a new leader backs up the previous leader's log entries with the correct indexes", async (t) => {
  const storage = new MemoryObjects();
  const w = await World.start(t, { archive: storage });
  await w.cluster.advance(300);
  storage.before = () => Promise.reject(new Error("down"));
  await w.step("switch");
  const switched = w.leader.server.state.lastIndex;
  for (let n = 0; n < 4; n++) await w.ok(w.leader, "PUT", "/v1/kv/a", "x".repeat(400_000));
  await w.leader.crash();
  // Only the first piece of the backlog arrives.
  storage.before = (verb, name) => assert.ok(verb === "get" || !name.endsWith("log-000001"));
  await w.cluster.untilLeader();
  await w.cluster.advance(300);
  const { store } = await replay(storage.archive());
  assert.ok(store.lastIndex > switched && store.lastIndex < w.leader.server.state.lastIndex);
  assert.equal((await w.ask(w.leader, "GET", "/v1/operator/backup")).json().StoredIndex, store.lastIndex);
});

test("migrated services keep their virtual IPs from Consul, unless the IPs are already taken", async (t) => {
  const w = await World.start(t);
  const register = (Service: string, Address: string) =>
    w.ok(w.consul, "PUT", "/v1/catalog/register", {
      Node: "external",
      Address: "127.0.0.1",
      Service: { Service, Port: 80, Connect: { Native: true }, TaggedAddresses: { "consul-virtual": { Address } } },
    });
  const addresses = (...names: string[]) => names.map((name) => w.leader.server.state.virtualIp(name).value?.Address);
  await register("web", "240.0.0.1");
  await register("db", "240.0.0.2");
  await register("api", "10.0.0.1");
  await w.step("switch");
  await w.cluster.run(w.leader.server.write({ type: "virtual-ip.start", cidr: "240.0.0.0/4" }));
  assert.deepEqual(addresses("web", "db", "api"), ["240.0.0.1", "240.0.0.2", "240.0.0.3"]);
  await w.step("back");
  await register("cache", "240.0.0.3");
  await register("queue", "240.0.0.9");
  await w.step("switch");
  assert.deepEqual(addresses("api", "cache", "queue"), ["240.0.0.3", "240.0.0.4", "240.0.0.9"]);
});

// The phases of a migration, and the races between them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "dns-packet";
import { migrationRead, migrationWrite } from "../../../../src/features/migration/actions.ts";
import { writeConsulSnapshotFile } from "../../../../src/features/migration/consul-snapshot.ts";
import { askedBy, newRequest } from "../../../../src/rpc/request.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import type { TestReply } from "../../../support/agent.ts";
import { ROOT, World } from "./world.ts";

const indexOf = (reply: TestReply): number => Number(reply.header("x-consul-index"));
const AGENT = { Node: "old", Address: "10.9.0.1", Check: { CheckID: "serfHealth", Name: "serf", Status: "passing" } };

test("live migration: the copy of Consul's data is read-only and protected from expiry and mass deletion", async (t) => {
  const w = await World.start(t, { steps: [] });
  const { cluster, consul, client } = w;
  await w.refused("switch", /needs the phase front/);
  await w.ok(client, "PUT", "/v1/kv/own", "x");
  await w.refused("copy", /data of its own/);
  for (let i = 0; i < 20; i++) await w.ok(consul, "PUT", `/v1/kv/many/${i}`, "x");
  await w.ok(consul, "PUT", "/v1/catalog/register", AGENT);
  await w.ok(consul, "PUT", "/v1/session/create", { Node: "old", TTL: "10s" });
  await w.step("copy?force");
  const keys = (await w.ok(consul, "GET", "/v1/kv/?recurse")).text;
  assert.match((await w.ask(client, "PUT", "/v1/kv/a", "new")).text, /read-only copy/);
  await w.ok(consul, "DELETE", "/v1/kv/many?recurse");
  await cluster.advance(22_000);
  assert.equal((await w.ok(client, "GET", "/v1/kv/?recurse")).text, keys);
  assert.equal((await w.ok(client, "GET", "/v1/session/list")).json().length, 1);
  assert.match((await w.ok(client, "GET", "/v1/operator/migration")).json().Errors[0], /no longer has 20 of the 21/);
  await assert.rejects(
    cluster.run(w.leader.server.write({ type: "catalog.deregister", node: "old", serviceId: "", checkId: "" })),
    { code: "migrating" },
  );
  await w.step("copy?force");
  assert.deepEqual((await w.ok(client, "GET", "/v1/kv/?keys")).json(), ["a"]);
  await w.step("front");
  await w.refused("switch", /still run a Consul agent: old/);
  await w.refused("finish", /would be lost/);
  await cluster.untilEqual();
});

test("services, locks, indexes and blocking queries survive a migration's cutover and rollback", async (t) => {
  const w = await World.start(t);
  const { cluster, consul, client } = w;
  await w.ok(client, "PUT", "/v1/agent/service/register", { Name: "web", Port: 80 });
  await cluster.until(() => consul.server.state.services().value.has("web"), "web is in Consul");
  const { ID } = (await w.ok(client, "PUT", "/v1/session/create", { TTL: "10s" })).json();
  assert.deepEqual(consul.server.state.session(ID).value?.NodeChecks, ["proconsul"]);
  await w.ok(client, "PUT", `/v1/kv/lock?acquire=${ID}`);
  const paths = ["kv/a", "kv/lock?recurse", "kv/none", "health/service/web", "catalog/services", "session/list"];
  const seen = new Map<string, number>();
  // Unlike the fake, Consul derives a prefix's index from its keys, also after a restore.
  const headers = { "x-consul-index": String(consul.server.state.kvGet("lock").index) };
  w.override = (line) => (line === "GET /v1/kv/lock?recurse" ? { status: 200, headers, body: utf8("[]") } : null);
  for (const step of ["front", "switch", "back", "switch", "finish"]) {
    const index = indexOf(await w.ok(client, "GET", "/v1/kv/a"));
    const blocked = w.send(client, "GET", `/v1/kv/a?raw&index=${index}`);
    await w.step(step);
    for (const path of paths) {
      const now = indexOf(await w.ask(client, "GET", `/v1/${path}`));
      assert.ok(now >= (seen.get(path) ?? 1), `the index of ${path} after ${step}`);
      seen.set(path, now);
    }
    assert.equal((await w.ok(client, "PUT", `/v1/kv/a?cas=${index}`, step)).json(), true);
    assert.equal((await cluster.run(blocked, 100)).status, 200);
    assert.equal((await w.value(consul, "a")) === step, w.phase === "front");
    assert.equal((await w.ok(w.follower, "GET", "/v1/kv/lock")).json()[0].Session, ID);
    await w.ok(client, "PUT", `/v1/session/renew/${ID}`);
    const question = encode({ type: "query", id: 1, questions: [{ type: "A", name: "web.service.consul" }] });
    const answer = await cluster.run(Promise.resolve(client.running!.dns(question, "udp", "127.0.0.1")));
    assert.equal(decode(Buffer.from(answer!)).answers?.length, 1, step);
  }
  await cluster.until(() => w.leader.server.state.session(ID).value === null, "the session expires");
  const { follower } = w;
  await follower.crash();
  await follower.restart();
  await cluster.untilEqual();
  assert.equal(follower.server.state.lastIndex, w.leader.server.state.lastIndex);
});

test("live migration: identical blocking queries share one request, and a dead node's sessions end", async (t) => {
  const w = await World.start(t);
  const path = `/v1/kv/a?raw&index=${indexOf(await w.ok(w.client, "GET", "/v1/kv/a"))}`;
  const blocked = Array.from({ length: 5 }, () => w.send(w.client, "GET", path));
  await w.cluster.advance(50);
  assert.equal((await w.cluster.run(w.send(w.client, "GET", `${path}&wait=100ms`), 200)).text, "old");
  assert.equal(w.calls.filter(({ line }) => line.includes(path)).length, 1);
  await w.ok(w.consul, "PUT", "/v1/kv/a", "new");
  for (const reply of blocked) assert.equal((await w.cluster.run(reply, 100)).text, "new");
  await w.ok(w.client, "PUT", "/v1/session/create");
  await w.client.crash();
  await w.cluster.until(() => w.consul.server.state.sessions().value.length === 0, "the session ends");
});

test("live migration: a leader that cannot reach Consul transfers leadership", async (t) => {
  const w = await World.start(t);
  const { name } = w.leader;
  w.override = (_line, server) => {
    if (server === name) throw new OperationalError("unreachable", "connection refused");
    return null;
  };
  await w.ok(w.client, "PUT", "/v1/kv/a", "new");
  assert.equal(await w.value(w.client, "a"), "new");
});

test("live migration: the switch waits for in-flight writes and queues new writes", async (t) => {
  const w = await World.start(t);
  const write = w.stall("PUT /v1/kv/a", "request");
  const snapshot = w.stall("GET /v1/snapshot", "reply", "switching");
  const early = w.send(w.client, "PUT", "/v1/kv/a", "early");
  await write.reached();
  const switched = w.begin("switch");
  await w.cluster.advance(500);
  write.release();
  await snapshot.reached();
  const late = w.send(w.client, "PUT", "/v1/kv/b", "late");
  assert.equal((await w.ok(w.client, "GET", "/v1/kv/a?stale&raw")).text, "early");
  await w.cluster.advance(2500);
  const status = await w.cluster.run(w.send(w.client, "GET", "/v1/operator/migration"), 100);
  assert.equal(status.json().Phase, "switching");
  snapshot.release();
  for (const reply of [early, switched, late]) assert.equal((await w.cluster.run(reply)).status, 200);
  assert.deepEqual([await w.value(w.client, "a"), await w.value(w.client, "b")], ["early", "late"]);
  assert.equal(await w.value(w.consul, "b"), "");
});

test("live migration: a deposed leader neither acknowledges a late write nor serves Consul's old value", async (t) => {
  const w = await World.start(t);
  const { cluster, leader: old } = w;
  const stall = w.stall("PUT /v1/kv/late", "request");
  const write = w.send(old, "PUT", "/v1/kv/late", "x");
  await stall.reached();
  cluster.cut([old]);
  await cluster.untilLeader(cluster.servers.filter((node) => node !== old));
  await w.step("switch");
  await w.ok(w.leader, "PUT", "/v1/kv/a", "new");
  const reads = ["", "&max_stale=1ms"].map((mode) => w.send(old, "GET", `/v1/kv/a?raw${mode}`));
  stall.release();
  await cluster.advance(100);
  cluster.heal();
  assert.match((await cluster.run(write)).text, /outcome is unknown/);
  for (const read of reads) assert.equal((await cluster.run(read)).text, "new");
  await w.refused("back", /would be lost: key late/);
});

test("live migration: a leader crash during a step does not change the source of truth", async (t) => {
  const w = await World.start(t);
  for (const [step, during, phase] of [
    ["switch", "switching", "front"],
    ["back", "returning", "lead"],
  ] as const) {
    const { leader, follower } = w;
    const stall = w.stall("GET /v1/snapshot", "reply", during);
    void w.begin(step);
    await stall.reached();
    await leader.crash();
    await w.ok(follower, "PUT", "/v1/kv/a", step);
    assert.equal(w.phase, phase);
    if (step === "back") await w.refused(step, /may still send an earlier snapshot/);
    await leader.restart();
    await w.step(step);
    assert.equal(await w.value(follower, "a"), step);
  }
});

test("live migration: switching back fails safely if Consul's restore is slow or has no effect", async (t) => {
  const w = await World.start(t, { steps: ["copy", "front", "switch"] });
  w.override = (line) => (line === "PUT /v1/snapshot" ? { status: 200, headers: {}, body: utf8("") } : null);
  await w.refused("back", /did not restore/);
  const { file } = await writeConsulSnapshotFile({ index: 2_000_000, records: () => [] }, { wallMs: 0 });
  w.override = (line) =>
    w.phase === "returning" && line.endsWith("/snapshot") ? { status: 200, headers: {}, body: file } : null;
  await w.refused("back", /differs after the restore: kv a/);
  w.override = () => null;
  const stall = w.stall("PUT /v1/snapshot", "request");
  const back = w.begin("back?timeout=1s");
  await stall.reached();
  await w.ok(w.client, "PUT", "/v1/kv/a", "held");
  assert.match((await w.cluster.run(back)).text, /-timeout.*phase is lead/);
  await w.refused("back?force", /still sending an earlier snapshot/);
  stall.release();
  await w.cluster.advance(100);
  // Writes that race with the hold must all arrive.
  const again = w.begin("back");
  const writes: Promise<TestReply>[] = [];
  for (; w.phase !== "front" && writes.length < 200; await w.cluster.advance(1))
    writes.push(w.send(w.leader, "PUT", `/v1/kv/race/${writes.length}?cas=0`, "x"));
  assert.equal((await w.cluster.run(again)).status, 200);
  for (const write of writes) assert.equal((await w.cluster.run(write)).json(), true);
  assert.equal(w.consul.server.state.kvList("race/").value.length, writes.length);
  assert.equal(await w.value(w.consul, "a"), "held");
});

test("live migration: after the switch, services still sync to Consul, and direct Consul writes are reported", async (t) => {
  const w = await World.start(t, { steps: ["copy", "front", "switch"] });
  const hasWeb = (): boolean => w.consul.server.state.services().value.has("web");
  await w.ok(w.client, "PUT", "/v1/agent/service/register", { Name: "web" });
  await w.cluster.until(hasWeb, "web is in Consul");
  await w.ok(w.consul, "DELETE", "/v1/kv/a");
  await w.cluster.until(() => w.leader.logs.some(({ fields }) => fields?.["writes"] === "deleted key a"), "a warning");
  await w.ok(w.client, "PUT", "/v1/agent/service/deregister/web");
  await w.cluster.until(() => !hasWeb(), "web is gone");
  await w.refused("finish", /deleted key a/);
  // A client that keeps writing to Consul must not block the way back.
  const readBack = w.stall("GET /v1/snapshot", "request", "returning");
  const back = w.begin("back?force");
  await readBack.reached();
  await w.ok(w.consul, "PUT", "/v1/kv/b", "stray");
  readBack.release();
  assert.equal((await w.cluster.run(back)).status, 200);
  assert.equal(await w.value(w.consul, "a"), "old");
});

test("live migration: a client keeps exactly its own permissions in every phase", async (t) => {
  const w = await World.start(t, { acl: true, steps: [] });
  const { client, consul } = w;
  const Rules = 'key "a" { policy = "read" } service "web" { policy = "write" } operator = "write"';
  await w.ok(consul, "PUT", "/v1/acl/policy", { Name: "app", Rules });
  const grant = { Policies: [{ Name: "app" }] };
  const { SecretID } = (await w.ok(consul, "PUT", "/v1/acl/token", grant)).json();
  for (const step of ["copy", "front", "switch", "back"]) {
    assert.equal((await w.ask(client, "PUT", `/v1/operator/migration/${step}`, "", SecretID)).status, 403);
    await w.step(step);
    await w.ok(client, "GET", "/v1/kv/a", undefined, SecretID);
    // The fake's default token is a management token.
    for (const token of ["", " ", "unknown"])
      assert.equal((await w.ask(client, "GET", "/v1/kv/a", undefined, token)).status, 403, step);
    assert.equal((await w.ask(client, "PUT", "/v1/kv/a", "x", SecretID)).status, step === "copy" ? 503 : 403);
  }
  const fresh = (await w.ok(client, "PUT", "/v1/acl/token", grant)).json();
  await w.ok(client, "PUT", "/v1/agent/service/register", { Name: "web" }, fresh.SecretID);
  await w.ok(consul, "DELETE", `/v1/acl/token/${fresh.AccessorID}`);
  await w.cluster.until(() => w.leader.server.state.aclToken(fresh.AccessorID).value === null, "it is revoked", 3000);
  for (const [action, method, target] of [
    [migrationRead, "PUT", "/v1/kv/a"],
    [migrationRead, "GET", "/v1/snapshot"],
    [migrationRead, "GET", "/v1/internal/ui/%6detrics-proxy/x"],
    [migrationRead, "GET", "http://other.test/v1/kv/a"],
    [migrationWrite, "PUT", "/v1/kv/%2e%2e/agent/leave"],
  ] as const) {
    const call = client.running!.agent.route.act(newRequest(action, { method, target }, askedBy("")));
    await assert.rejects(w.cluster.run(Promise.resolve(call)), { code: "invalid-request" });
  }
  // An old Consul guesses the type of a raw value.
  const page = { status: 200, headers: { "content-type": "text/html" }, body: utf8("<script></script>") };
  w.override = (line) => (line.includes("?raw") ? page : null);
  const raw = await w.ok(client, "GET", "/v1/kv/a?raw");
  assert.deepEqual(
    ["content-type", "content-security-policy", "x-content-type-options"].map((name) => raw.header(name)),
    ["text/plain; charset=utf-8", "sandbox", "nosniff"],
  );
  const shown = [(await w.ok(w.leader, "GET", "/v1/agent/self")).text, JSON.stringify(w.leader.logs)];
  assert.ok(!shown.join().includes(ROOT));
});

test("a datacenter without ACLs refuses to copy a Consul datacenter that has ACLs", async (t) => {
  const w = await World.start(t, { consulAcl: true, steps: [] });
  await w.refused("copy?force", /acl.enabled is false here and true in Consul/);
});

test("a migration refuses to copy if enable_key_list_policy is on in Consul but off in Proconsul", async (t) => {
  const w = await World.start(t, { acl: true, steps: [] });
  const self = (await w.ok(w.consul, "GET", "/v1/agent/self")).json();
  self.DebugConfig.ACLEnableKeyListPolicy = true;
  w.override = (line) =>
    line === "GET /v1/agent/self" ? { status: 200, headers: {}, body: utf8(JSON.stringify(self)) } : null;
  await w.refused("copy?force", /enable_key_list_policy is false here and true in Consul/);
});

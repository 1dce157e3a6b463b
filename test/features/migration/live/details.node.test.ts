// What a migration carries over, notices and refuses, apart from its phases.
import assert from "node:assert/strict";
import { test } from "node:test";
import { newToken } from "../../../../src/features/init/tokens/machine-tokens.ts";
import { TABLE_BY_NAME } from "../../../../src/state/schema.ts";
import { packEntry } from "../../../../src/features/migration/consul/config-entries.ts";
import { TYPE } from "../../../../src/features/migration/consul/state-bin-layout.ts";
import { register } from "../../../../src/features/migration/live/catalog-json.ts";
import { packSnapshotFile } from "../../../../src/server/snapshots/pack-snapshot-file.ts";
import { text, utf8 } from "../../../../src/util/bytes.ts";
import { stateOf } from "../consul/recorded.ts";
import { World } from "./world.ts";

const AGENT = { Node: "old", Address: "10.9.0.1", Check: { CheckID: "serfHealth", Name: "serf", Status: "passing" } };
const MANAGER = { Policies: [{ Name: "global-management" }] };
const AUTOPILOT = "/v1/operator/autopilot/configuration";

test("token changes apply immediately during a live migration, and a slow snapshot does not revert them", async (t) => {
  const w = await World.start(t, { acl: true });
  const { cluster, client, consul } = w;
  const has = ({ AccessorID }: { AccessorID: string }) => w.leader.server.state.aclToken(AccessorID).value !== null;
  const old = (await w.ok(client, "PUT", "/v1/acl/token", MANAGER)).json();
  await w.ok(consul, "PUT", "/v1/kv/b", "x");
  const direct = (await w.ok(consul, "PUT", "/v1/acl/token", MANAGER)).json();
  const snapshot = w.stall("GET /v1/snapshot", "reply");
  const copy = w.begin("copy");
  await snapshot.reached();
  await cluster.advance(50);
  const soon = async (...request: Parameters<World["send"]>) => cluster.run(w.send(...request), 200);
  await soon(client, "PUT", "/v1/acl/policy", { Name: "self", Rules: 'agent_prefix "" { policy = "read" }' });
  await soon(client, "PUT", "/v1/acl/role", { Name: "team", Policies: [{ Name: "self" }] });
  const fresh = (await soon(client, "PUT", "/v1/acl/token", { Roles: [{ Name: "team" }], ExpirationTTL: "1h" })).json();
  assert.equal((await soon(client, "GET", "/v1/agent/self", undefined, fresh.SecretID)).status, 200);
  const [ours, theirs] = [w.leader, consul].map(({ server }) => server.state.aclToken(fresh.AccessorID).value);
  assert.deepEqual(ours, { ...theirs, CreateTime: Math.floor(theirs!.CreateTime) });
  await soon(client, "DELETE", `/v1/acl/token/${old.AccessorID}`);
  await soon(consul, "DELETE", `/v1/acl/token/${direct.AccessorID}`);
  await cluster.until(() => !has(direct), "it is revoked", 500);
  snapshot.release();
  assert.equal((await cluster.run(copy)).status, 200);
  assert.deepEqual([old, direct, fresh].map(has), [false, false, true]);
  assert.notEqual(w.leader.server.state.kvGet("b").value, null);
  // If Consul's lists of ACLs fail, its snapshot brings a new token.
  w.override = (line) => (line.startsWith("GET /v1/acl/") ? { status: 500, headers: {}, body: utf8("") } : null);
  const { SecretID } = (await w.ok(w.client, "PUT", "/v1/acl/token", MANAGER)).json();
  await w.ok(w.client, "GET", "/v1/agent/self", undefined, SecretID);
});

test("a live migration keeps the tokens of machines from init, and the record of the bootstrap", async (t) => {
  const w = await World.start(t, { acl: true });
  const { server, serverRole, platform } = w.leader.running!.agent;
  serverRole.isFromInit = true;
  const machine = newToken("agent", { node: "n", datacenter: "dc1", origin: "init" }, platform);
  // A DNS token from the same moment would count as the machine's own, whatever its description.
  const dns = newToken("dns", { node: "n", datacenter: "dc1", origin: "init" }, platform);
  const other = { ...dns, Description: "", CreateTime: machine.CreateTime - 60_000 };
  // The store takes no writes of its own any more, so they come in by a first copy, and then Consul loses them.
  const consul = w.consul.server;
  for (const token of [machine, other])
    await w.cluster.run(consul.write({ type: "acl.token-set", token, isNew: true }));
  await w.step("copy");
  // A copy does not record what a token is for, as `init` does.
  for (const [key, row] of consul.state.rowsOf("tokenPurposes"))
    for (const node of w.cluster.serversOf(w.leader.datacenter))
      if (node !== w.consul) node.server.state["tables"].writeRow(TABLE_BY_NAME.get("tokenPurposes")!, key, null, row);
  for (const { AccessorID: id } of [machine, other])
    await w.cluster.run(consul.write({ type: "acl.token-delete", id }));
  // A Consul that has tokens, but no record of a bootstrap.
  const theirs = consul.state;
  const row = [...theirs.rowsOf("aclBootstrap")][0]![1];
  theirs["tables"].writeRow(TABLE_BY_NAME.get("aclBootstrap")!, "", row, null);
  await w.step("copy");
  await w.ok(w.client, "PUT", "/v1/acl/token", MANAGER);
  await w.step("switch");
  const has = ({ AccessorID }: { AccessorID: string }) => server.state.aclToken(AccessorID).value !== null;
  assert.deepEqual([machine, other].map(has), [true, false]);
  assert.notEqual(server.state.aclResetIndex(), 0);
});

test("a live migration detects node writes, check writes and deletions sent directly to Consul", async (t) => {
  const w = await World.start(t);
  const { client, consul, cluster } = w;
  const put = (node: typeof client, Node: string, more: object = {}) =>
    w.ok(node, "PUT", "/v1/catalog/register", { Node, Address: "10.9.0.2", ...more });
  const strays = async () => (await w.step("finish?dry-run")).json().StrayWrites.sort();
  for (const name of ["db", "gone", "ours"]) await put(consul, name, { Check: { Name: "up", Status: "passing" } });
  await w.ok(consul, "PUT", "/v1/config", { Kind: "service-defaults", Name: "db" });
  await w.step("switch");
  await w.ok(client, "PUT", "/v1/catalog/deregister", { Node: "ours" });
  await put(client, "new");
  await w.ok(client, "PUT", "/v1/agent/service/register", { Name: "web", Check: { TTL: "1h" } });
  await cluster.until(() => consul.server.state.services().value.has("web"), "web is in Consul");
  await cluster.advance(500);
  assert.deepEqual(await strays(), []);
  await put(consul, "bare");
  await put(consul, "db", { Check: { Name: "up", Status: "critical" } });
  await put(consul, client.name, { SkipNodeUpdate: true, Check: { Name: "extra" }, Service: { Service: "side" } });
  await w.ok(consul, "PUT", "/v1/catalog/deregister", { Node: "gone" });
  await w.ok(consul, "DELETE", "/v1/config/service-defaults/db");
  await w.ok(consul, "PUT", AUTOPILOT, { MaxTrailingLogs: 9 });
  assert.deepEqual(await strays(), [
    "autopilot configuration",
    `check extra on ${client.name}`,
    "check up on db",
    "deleted check up on gone",
    "deleted config entry service-defaults/db",
    "deleted node gone",
    "node bare",
    `service side on ${client.name}`,
  ]);
  await w.refused("back", /Use -ignore=stray-writes/);
});

test("a live migration detects migrated records changed directly in Consul, but ignores expiry", async (t) => {
  const w = await World.start(t, { acl: true });
  const { client, consul, cluster } = w;
  const put = async (path: string, body?: object | string) => (await w.ok(consul, "PUT", `/v1/${path}`, body)).json();
  const strays = async () => (await w.step("finish?dry-run")).json().StrayWrites.sort();
  await put("catalog/register", { Node: "db", Address: "10.9.0.2" });
  const session = async (Name: string, more: object = {}): Promise<string> => {
    const { ID } = await put("session/create", { Name, Node: "db", Checks: [], NodeChecks: [], ...more });
    await put(`kv/${Name}?acquire=${ID}`, "held");
    return ID;
  };
  const ended = await session("ended");
  const released = await session("released");
  const expiring = [await session("freed", { TTL: "1h" }), await session("gone", { TTL: "1h", Behavior: "delete" })];
  const query = { Name: "q", Session: released, Service: { Service: "db" } };
  const { ID: queryId } = (await w.ok(consul, "POST", "/v1/query", query)).json();
  const { AccessorID } = await put("acl/token", { ExpirationTTL: "10h" });
  await w.step("switch");
  for (const Name of ["web", "api"]) await w.ok(client, "PUT", "/v1/agent/service/register", { Name, Port: 1 });
  await cluster.until(() => consul.server.state.services().value.has("api"), "api is in Consul");
  await cluster.advance(500);
  for (const id of expiring) await put(`session/destroy/${id}`);
  assert.deepEqual(await strays(), []);

  await put("catalog/register", { Node: consul.name, SkipNodeUpdate: true, Service: { Service: "late" } });
  assert.deepEqual(await strays(), [`service late on ${consul.name}`]);
  assert.deepEqual((await w.step("back?dry-run")).json().Checks, []);

  await put("catalog/register", { Node: client.name, Address: "10.9.9.9", Service: { Service: "web", Port: 2 } });
  await put("catalog/deregister", { Node: client.name, ServiceID: "api" });
  await put(`session/destroy/${ended}`);
  await put(`kv/released?release=${released}`, "held");
  await put("kv/freed", "new");
  await w.ok(consul, "DELETE", `/v1/query/${queryId}`);
  await w.ok(consul, "DELETE", `/v1/acl/token/${AccessorID}`);
  const builtin = "acl/policy/00000000-0000-0000-0000-000000000001";
  await put(builtin, { Name: "root", Rules: (await w.ok(consul, "GET", `/v1/${builtin}`)).json().Rules });
  assert.deepEqual(await strays(), [
    'deleted query "q"',
    `deleted service api on ${client.name}`,
    'deleted session "ended" on db',
    `deleted token ${AccessorID}`,
    "key freed",
    "key released",
    `node ${client.name}`,
    "policy root",
    `service late on ${consul.name}`,
    `service web on ${client.name}`,
  ]);
});

test("a live migration detects a CA change, peering or restore made directly in Consul", async (t) => {
  const w = await World.start(t, { steps: ["copy", "front", "switch"] });
  const newer = { CreateIndex: 900, ModifyIndex: 900 };
  const state = stateOf([
    [TYPE.KVS, { Key: "a", CreateIndex: 1, ModifyIndex: 1 }],
    [TYPE.ConnectCAConfig, newer],
    [TYPE.ConnectCA, newer],
    [TYPE.Index, { Key: "peering", Value: 900 }],
    [TYPE.ServiceVirtualIP, { ManualIPs: null, ...newer }],
  ]);
  const body = await packSnapshotFile(state, 900, 0);
  w.override = (line) => (line === "GET /v1/snapshot" ? { status: 200, headers: {}, body } : null);
  const { StrayWrites } = (await w.step("finish?dry-run")).json();
  assert.deepEqual(
    StrayWrites.filter((write: string) => !write.startsWith("deleted node ")),
    ["key a", "CA configuration", "peerings"],
  );
});

test("the migration status suggests force-leave if Consul removes a migrated machine's node", async (t) => {
  const w = await World.start(t);
  const { client, consul, cluster } = w;
  const errors = async () => (await w.ok(w.leader, "GET", "/v1/operator/migration")).json().Errors;
  const isListed = () => consul.server.state.nodeChecks(client.name).value.length > 0;
  await cluster.until(isListed, "the machine is in Consul");
  await cluster.advance(500);
  assert.deepEqual(await errors(), []);
  await w.ok(consul, "PUT", "/v1/catalog/deregister", { Node: client.name });
  await cluster.until(isListed, "the machine is in Consul again");
  assert.match((await errors()).join(), new RegExp(`consul force-leave -prune ${client.name}"`));
});

test("live migration: autopilot settings are copied both ways, unless Consul has only its defaults", async (t) => {
  const w = await World.start(t, { steps: [] });
  const logs = async (node = w.client) => (await w.ok(node, "GET", AUTOPILOT)).json().MaxTrailingLogs;
  await w.ok(w.client, "PUT", AUTOPILOT, { MaxTrailingLogs: 11 });
  for (const step of ["copy", "front"]) await w.step(step);
  assert.equal(await logs(), 11);
  await w.ok(w.consul, "PUT", AUTOPILOT, { MaxTrailingLogs: 22 });
  await w.step("switch");
  assert.equal(await logs(), 22);
  await w.ok(w.client, "PUT", AUTOPILOT, { MaxTrailingLogs: 33 });
  await w.step("back");
  assert.equal(await logs(w.consul), 33);
});

test("live migration: autopilot's Enterprise settings migrate both ways", async (t) => {
  const w = await World.start(t, { steps: [] });
  const tag = async (node = w.client) => (await w.ok(node, "GET", AUTOPILOT)).json().RedundancyZoneTag;
  await w.ok(w.consul, "PUT", AUTOPILOT, { RedundancyZoneTag: "zone" });
  await w.step("copy");
  assert.equal(await tag(), "zone");
  for (const step of ["front", "switch"]) await w.step(step);
  await w.ok(w.client, "PUT", AUTOPILOT, { RedundancyZoneTag: "rack" });
  await w.step("back");
  assert.equal(await tag(w.consul), "rack");
});

test("live migration: -ignore skips only the named safety checks, and -force skips all checks", async (t) => {
  const w = await World.start(t);
  await w.ok(w.consul, "PUT", "/v1/catalog/register", AGENT);
  const datacenters = { status: 200, headers: {}, body: utf8('["dc1","dc2"]') };
  w.override = (line) => (line === "GET /v1/catalog/datacenters" ? datacenters : null);
  await w.refused("switch?ignore=machines", /^these datacenters .* dc2\. Use -ignore=machines,datacenters/);
  assert.deepEqual((await w.step("switch?dry-run")).json().Checks, ["machines", "datacenters"]);
  assert.match((await w.cluster.run(w.begin("switch?ignore=all"))).text, /the checks are own-data, /);
  await w.step("switch?ignore=machines,datacenters");
  await w.step("back");
  assert.equal((await w.step("switch?force")).json().Obstacles.length, 2);
});

test("a migration refuses to switch if intentions would stop working, but ignores bound-api-gateway entries", async (t) => {
  const w = await World.start(t, { hasMesh: false });
  const indexes = { CreateIndex: 900, ModifyIndex: 900 };
  const checksWith = async (Kind: string) => {
    const body = await packSnapshotFile(
      stateOf([
        [TYPE.KVS, { Key: "a", ...indexes }],
        [TYPE.ConfigEntry, packEntry({ Kind, Name: "x", ...indexes })],
      ]),
      900,
      0,
    );
    w.override = (line) => (line === "GET /v1/snapshot" ? { status: 200, headers: {}, body } : null);
    return (await w.step("switch?dry-run")).json().Checks;
  };
  assert.deepEqual(await checksWith("bound-api-gateway"), []);
  assert.deepEqual(await checksWith("sameness-group-of-the-future"), ["records"]);
  assert.deepEqual(await checksWith("service-intentions"), ["settings"]);
  await w.refused("switch", /connect.enabled is false here/);
});

test("a migration sends named ports to Consul, and falls back to the default port if Consul refuses them", async () => {
  const Ports = [{ Name: "http", Port: 81, Default: true }];
  const sent: unknown[] = [];
  const registration = { node: { Node: "n" }, service: { Service: "web", Port: 81, Ports }, checks: [] };
  await register(registration as never, ({ body }) => {
    sent.push(JSON.parse(text(body!)).Service);
    return Promise.resolve({ status: 400, headers: {}, body: utf8("") });
  });
  assert.deepEqual(sent, [
    { Service: "web", Ports },
    { Service: "web", Port: 81 },
  ]);
});

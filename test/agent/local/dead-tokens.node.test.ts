// The catalog follows a client agent whose registrations have lost their token, or that has no token of its own.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { text } from "../../../src/util/bytes.ts";
import { Cluster } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";

const ROOT = "aaaaaaaa-0000-4000-8000-000000000001";
const AGENT = "aaaaaaaa-0000-4000-8000-000000000002";
const FILED = "aaaaaaaa-0000-4000-8000-000000000003";
const WEB = { ServiceIdentities: [{ ServiceName: "web" }] };
const BEATING = { Name: "web", Port: 1, Check: { CheckID: "beat", TTL: "10s" } };
const PROBE = { CheckID: "probe", HTTP: "http://127.0.0.1:1/", Interval: "30s" };
const FULL_SYNC_MS = 125_000;

async function datacenter(t: TestContext, hasAgentToken: boolean, inFile: object[] = []) {
  const app = { status: 200 };
  const cluster = await Cluster.start(1, {
    platformOf: () => ({ fetch: async () => new Response(null, { status: app.status }) }),
    configOf: ({ kind }) => {
      const own = hasAgentToken ? { agent: AGENT } : {};
      const tokens = kind === "server" ? { initial_management: ROOT, agent: ROOT } : own;
      const settings = { acl: { enabled: true, default_policy: "deny", tokens }, services: inFile };
      const { acl, services } = testConfig({ settings });
      return { acl, dataDir: "data", services: kind === "server" ? [] : services };
    },
  });
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const manage = async (method: string, path: string, body?: object) => {
    const reply = await cluster.run(server.fetch(method, `/v1/${path}`, body, { "X-Consul-Token": ROOT }));
    assert.equal(reply.status, 200, reply.text);
    return reply.json();
  };
  const token = async (grants: object = WEB) => {
    const { SecretID, AccessorID } = await manage("PUT", "acl/token", grants);
    return {
      secret: SecretID as string,
      delete: () => manage("DELETE", `acl/token/${AccessorID}`),
      strip: () => manage("PUT", `acl/token/${AccessorID}`, {}),
    };
  };
  await token({ SecretID: AGENT, NodeIdentities: [{ NodeName: "c2", Datacenter: "dc1" }] });
  const filed = await token({ SecretID: FILED, ...WEB });
  const client = await cluster.join("client");
  assert.equal(client.name, "c2");
  await cluster.advance(10_000);
  const send = (secret: string, path: string, body?: object) =>
    cluster.run(client.fetch("PUT", `/v1/agent/${path}`, body, { "X-Consul-Token": secret }));
  const put = async (secret: string, path: string, body?: object) => {
    const reply = await send(secret, path, body);
    assert.equal(reply.status, 200, reply.text);
  };
  /** An instance's checks in the catalog, or the node's. */
  const shown = (id = "web"): string => {
    const { state } = server.server;
    if (id !== "" && state.instance("c2", id) === null) return "absent";
    const checks = state
      .nodeChecks("c2")
      .value.filter((each) => each.ServiceID === id && each.CheckID !== "serfHealth");
    return checks.map(({ CheckID, Status }) => `${CheckID}=${Status}`).join(" ");
  };
  return {
    app,
    cluster,
    server,
    client,
    filed,
    token,
    send,
    put,
    shown,
    shows: (wanted: string, withinMs = 1000, id = "web") =>
      cluster.until(() => shown(id) === wanted, `the catalog shows "${wanted}", not "${shown(id)}"`, withinMs),
    async stays(wanted: string, forMs: number, id = "web") {
      const endMs = cluster.nowMs + forMs;
      await cluster.until(() => shown(id) !== wanted || cluster.nowMs >= endMs, "the end", 2 * forMs);
      assert.equal(shown(id), wanted);
    },
    async restart() {
      await client.crash();
      await client.restart();
    },
    async isOnDisk(secret: string) {
      for (const name of await client.blobs.list(""))
        if (text((await client.blobs.read(name))!).includes(secret)) return true;
      return false;
    },
  };
}

for (const hasAgentToken of [true, false]) {
  const agent = hasAgentToken ? "with an agent token" : "without an agent token";

  test(`${agent}, the health of an app and its sidecar stays right when its token is rotated`, async (t) => {
    const dc = await datacenter(t, hasAgentToken);
    const old = await dc.token();
    const fresh = await dc.token();
    const Checks = [{ CheckID: "alias", AliasService: "web" }];
    await dc.put(old.secret, "service/register", { ...BEATING, Connect: { SidecarService: { Checks } } });
    await dc.put(fresh.secret, "check/pass/beat");
    await dc.shows("beat=passing");
    await dc.shows("alias=passing", 1000, "web-sidecar-proxy");
    await old.delete();
    await dc.shows("beat=critical", 11_000);
    await dc.shows("alias=critical", 1000, "web-sidecar-proxy");
    await dc.cluster.advance(30_000);
    for (let beat = 0; beat < 2; beat += 1) {
      await dc.put(fresh.secret, "check/pass/beat");
      await dc.shows("beat=passing");
    }
    // The app dies while its agent restarts.
    await dc.restart();
    await dc.stays("beat=passing", 5000);
    await dc.shows("beat=critical", 10_000);
  });

  test(`${agent}, an instance whose agent left returns with the next heartbeat`, async (t) => {
    const dc = await datacenter(t, hasAgentToken);
    const old = await dc.token();
    const fresh = await dc.token();
    await dc.put(old.secret, "service/register", { ...BEATING, Check: { CheckID: "beat", TTL: "1h" } });
    await dc.put(old.secret, "check/pass/beat");
    await dc.shows("beat=passing");
    assert.equal(await dc.cluster.run(dc.client.running!.agent.local.tokens.mayLeave()), true);
    await old.delete();
    assert.equal(await dc.cluster.run(dc.client.running!.agent.local.tokens.mayLeave()), false);
    await dc.cluster.run(dc.client.running!.leave());
    await dc.shows("absent", 10_000);
    await dc.restart();
    await dc.stays("absent", 10_000);
    await dc.put(fresh.secret, "check/pass/beat");
    await dc.shows("beat=passing");
    assert.equal(await dc.cluster.run(dc.client.running!.agent.local.tokens.mayLeave()), true);
  });
}

test("an agent does not leave once a service's token has lost its rights, but does in an outage", async (t) => {
  const dc = await datacenter(t, true);
  const mayLeave = () => dc.cluster.run(dc.client.running!.agent.local.tokens.mayLeave());
  const own = await dc.token();
  await dc.put(own.secret, "service/register", BEATING);
  dc.cluster.cut([dc.client]);
  await dc.cluster.advance(40_000);
  assert.equal(await mayLeave(), true);
  dc.cluster.heal();
  await own.strip();
  await dc.cluster.advance(90_000);
  assert.equal(await mayLeave(), false);
});

test("a failing instance without a valid token leaves the catalog, and returns whole with one", async (t) => {
  const dc = await datacenter(t, true);
  const old = await dc.token();
  await dc.put(old.secret, "service/register", { Name: "web", Checks: [{ CheckID: "beat", TTL: "1h" }, PROBE] });
  await dc.put(old.secret, "check/pass/beat");
  await dc.shows("beat=passing probe=passing", 31_000);
  await old.delete();
  await dc.stays("beat=passing probe=passing", FULL_SYNC_MS);
  dc.app.status = 500;
  await dc.shows("absent", 31_000);
  await dc.stays("absent", FULL_SYNC_MS);
  assert.equal(dc.client.logs.filter(({ message }) => message.startsWith("Removed a failing")).length, 1);
  assert.ok(dc.client.running!.agent.local.state.services.has("web"));

  const other = await dc.token({ ServiceIdentities: [{ ServiceName: "db" }] });
  for (const { secret } of [old, other]) assert.equal((await dc.send(secret, "check/pass/beat")).status, 403);
  await dc.put((await dc.token()).secret, "check/pass/beat");
  await dc.stays("absent", 0);
  await dc.cluster.until(() => dc.shown() !== "absent", "it returns", 1000);
  assert.equal(dc.shown(), "beat=passing probe=critical");
  dc.app.status = 200;
  await dc.shows("beat=passing probe=passing", 31_000);
});

test("maintenance does not bring back a removed instance without its failing check", async (t) => {
  const dc = await datacenter(t, true);
  const old = await dc.token();
  await dc.put(old.secret, "service/register", { ...BEATING, Check: { ...BEATING.Check, Status: "passing" } });
  await dc.shows("beat=passing");
  await old.delete();
  await dc.shows("absent", 11_000);
  await dc.put(ROOT, "service/maintenance/web?enable=true");
  await dc.shows("_service_maintenance:web=critical beat=critical");
  await dc.put(ROOT, "service/maintenance/web?enable=false");
  await dc.shows("beat=critical");
});

test("a restart removes no instance whose checks are critical only because they have not run", async (t) => {
  const sidecar_service = { checks: [{ id: "alias", alias_service: "web" }] };
  const service = { name: "web", port: 1, token: FILED, check: PROBE, connect: { sidecar_service } };
  const dc = await datacenter(t, true, [service]);
  await dc.shows("alias=passing", 31_000, "web-sidecar-proxy");
  await dc.filed.delete();
  for (const [id, wanted] of Object.entries({ web: "probe=passing", "web-sidecar-proxy": "alias=passing" })) {
    await dc.restart();
    await dc.stays(wanted, FULL_SYNC_MS, id);
  }
  dc.app.status = 500;
  await dc.restart();
  await dc.shows("absent", 35_000);
  await dc.shows("absent", 1000, "web-sidecar-proxy");
});

test("a check whose token is deleted is synced with the token of its service", async (t) => {
  const dc = await datacenter(t, false);
  const old = await dc.token();
  await dc.put(FILED, "service/register", { Name: "web" });
  await dc.put(old.secret, "check/register", { ...PROBE, ID: "probe", Name: "probe", ServiceID: "web" });
  await dc.shows("probe=passing", 31_000);
  await old.delete();
  dc.app.status = 500;
  await dc.shows("probe=critical", 31_000);
});

test("an admin's heartbeat lends its token to no other service or later registration, and is not stored", async (t) => {
  const dc = await datacenter(t, false);
  const web = await dc.token();
  const db = await dc.token({ ServiceIdentities: [{ ServiceName: "db" }] });
  await dc.put(web.secret, "service/register", BEATING);
  await dc.put(db.secret, "service/register", { Name: "db" });
  await dc.put(ROOT, "check/pass/beat");
  await dc.shows("beat=passing");
  assert.equal(await dc.isOnDisk(web.secret), true);
  assert.equal(await dc.isOnDisk(ROOT), false);
  // The agent still has both tokens in its cache.
  for (const each of [web, db]) await each.delete();
  await dc.put(web.secret, "service/register", { ...BEATING, Port: 2 });
  await dc.put(db.secret, "service/register", { Name: "db", Port: 2 });
  await dc.cluster.advance(FULL_SYNC_MS);
  assert.deepEqual(
    ["web", "db"].map((id) => dc.server.server.state.instance("c2", id)?.Port),
    [1, 0],
  );
});

const REMOVALS: [what: string, set: string, body: object | undefined, remove: string, id: string, after: string][] = [
  ["a service", "service/register", { Name: "db" }, "service/deregister/db", "db", "absent"],
  ["a check", "check/register", { Name: "c", TTL: "1h", ServiceID: "web" }, "check/deregister/c", "web", ""],
  ["a node's check", "check/register", { Name: "c", TTL: "1h" }, "check/deregister/c", "", ""],
  ["a node's maintenance", "maintenance?enable=true", undefined, "maintenance?enable=false", "", ""],
  ["maintenance", "service/maintenance/web?enable=true", undefined, "service/maintenance/web?enable=false", "web", ""],
];

for (const day of ["at once", "after an outage", "after an outage and a restart"])
  test(`without an agent token, a removal reaches the catalog ${day}, and its token is then forgotten`, async (t) => {
    const dc = await datacenter(t, false);
    const policy = { Policies: [{ Name: "global-management" }] };
    const maker = await dc.token(policy);
    const admin = await dc.token(policy);
    await dc.put(FILED, "service/register", { Name: "web" });
    for (const [what, set, body, remove, id, after] of REMOVALS) {
      await dc.put(maker.secret, set, body);
      await dc.cluster.until(() => dc.shown(id) !== after, what);
      // The agent must know the token before it is cut off.
      await dc.put(admin.secret, "service/maintenance/web?enable=" + String(what === "maintenance"));
      await dc.cluster.advance(1000);
      if (day !== "at once") dc.cluster.cut([dc.client]);
      await dc.put(admin.secret, remove);
      if (day !== "at once") await dc.cluster.advance(20_000);
      if (day.endsWith("restart")) await dc.restart();
      dc.cluster.heal();
      await dc.shows(after, day === "at once" ? 1000 : 90_000, id);
      await dc.cluster.advance(1000);
      assert.equal(await dc.isOnDisk(admin.secret), false, what);
    }
  });

test("without an agent token, a service's own token removes what a reload, a timeout or a replacement ends", async (t) => {
  const dc = await datacenter(t, false, [{ name: "web", id: "filed", token: FILED }]);
  await dc.shows("", 1000, "filed");
  const { running } = dc.client;
  running!.reload({ ...running!.agent.config, services: [] });
  await dc.shows("absent", 1000, "filed");
  await dc.put(FILED, "service/register", { Name: "web", Check: PROBE, Port: 1, Connect: { SidecarService: {} } });
  await dc.shows("probe=passing", 31_000);
  const Check = { ...BEATING.Check, DeregisterCriticalServiceAfter: "1m" };
  await dc.put(FILED, "service/register?replace-existing-checks", { ...BEATING, Check });
  await dc.shows("beat=critical");
  await dc.shows("absent", 105_000);
  await dc.shows("absent", 1000, "web-sidecar-proxy");
});

test("with an agent token, the token of a removal is never stored", async (t) => {
  const dc = await datacenter(t, true);
  await dc.put(FILED, "service/register", { Name: "web" });
  await dc.put(ROOT, "maintenance?enable=false");
  await dc.shows("");
  dc.cluster.cut([dc.client]);
  await dc.put(ROOT, "service/deregister/web");
  assert.equal(await dc.isOnDisk(ROOT), false);
  await dc.restart();
  dc.cluster.heal();
  await dc.shows("absent", 90_000);
});

test("without an agent token, ending maintenance again removes what only the catalog still has", async (t) => {
  const dc = await datacenter(t, false);
  const admin = await dc.token({ Policies: [{ Name: "global-management" }] });
  await dc.put(admin.secret, "maintenance?enable=true");
  await dc.shows("_node_maintenance=critical", 1000, "");
  await admin.delete();
  await dc.put(admin.secret, "maintenance?enable=false");
  await dc.stays("_node_maintenance=critical", 5000, "");
  await dc.put(ROOT, "maintenance?enable=false");
  await dc.shows("", 1000, "");
});

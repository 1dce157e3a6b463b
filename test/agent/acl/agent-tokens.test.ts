// The agent's own tokens, and the tokens that its services and checks are registered and synced with.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { aclOn, type Api, as, manage, newToken, ROOT, statusOf, withServer } from "./fixture.ts";

const writes = (...names: string[]): string => names.map((name) => `service "${name}" { policy = "write" }`).join("\n");
const inCatalog = async (api: Api): Promise<string> =>
  Object.keys((await manage(api, "GET", "catalog/services")).json()).join();

for (const isPersisted of [true, false])
  test(`an agent token set through the API ${isPersisted ? "survives" : "ends with"} a reload and a restart`, async () => {
    const options = {
      blobs: new MemoryBlobs(),
      config: { acl: aclOn({ enableTokenPersistence: isPersisted }, { default: "wrong" }) },
    };
    const wanted = isPersisted ? 200 : 403;
    await withServer(async (agent) => {
      await manage(agent, "PUT", "agent/token/acl_token", { Token: ROOT });
      assert.equal(await statusOf(agent, "agent/self", ""), 200);
      agent.running.reload(agent.agent.config);
      assert.equal(await statusOf(agent, "agent/self", ""), wanted);
    }, options);
    await withServer(async (agent) => assert.equal(await statusOf(agent, "agent/self", ""), wanted), options);
  });

test("a damaged token file fails startup without leaking its contents in the error", async () => {
  const blobs = new MemoryBlobs();
  await blobs.write("acl-tokens.json", utf8(`{"agent": ${ROOT}`));
  const started = withServer(async () => {}, { blobs, config: { acl: aclOn({ enableTokenPersistence: true }) } });
  await assert.rejects(started, /^OperationalError: acl-tokens.json in the data directory\D*$/);
});

for (const own of ["", "deleted"])
  test(`services, checks and maintenance sync with the token that registered them (agent token "${own}")`, () =>
    withServer(
      async (agent) => {
        const headers = as((await newToken(agent, writes("web"))).secret);
        await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web" }, headers);
        await agent.fetch("PUT", "/v1/agent/check/register", { Name: "c", TTL: "1m", ServiceID: "web" }, headers);
        await agent.fetch("PUT", "/v1/agent/service/maintenance/web?enable=true", undefined, headers);
        await agent.settle();
        assert.equal(await inCatalog(agent), "consul,web");
        assert.equal((await manage(agent, "GET", "health/checks/web")).json().length, 2);
        await manage(agent, "PUT", "agent/token/agent", { Token: ROOT });
        await agent.settle();
        assert.equal(await inCatalog(agent), "consul,web");
        await manage(agent, "PUT", "agent/token/config_file_service_registration", { Token: ROOT });
        await agent.settle();
        assert.equal(await inCatalog(agent), "consul,file,web");
      },
      { config: { acl: aclOn({}, { agent: own }) }, settings: { service: { name: "file" } } },
    ));

test("an alias check reads with its own token, not the agent token", () =>
  withServer(async (agent) => {
    const Check = { Name: "c", ServiceID: "db", Status: "warning", Output: "private" };
    await manage(agent, "PUT", "catalog/register", {
      Node: "m",
      Address: "10.0.0.1",
      Service: { Service: "db" },
      Check,
    });
    const token = await newToken(agent, writes("web"));
    const service = { Name: "web", Check: { AliasNode: "m", AliasService: "db" } };
    await agent.fetch("PUT", "/v1/agent/service/register", service, as(token.secret));
    await agent.advance(1000);
    assert.doesNotMatch((await manage(agent, "GET", "agent/checks")).text, /private/);
    await token.setRules(`${writes("web", "db")}\nnode "m" { policy = "read" }`);
    await agent.advance(1000);
    assert.match((await manage(agent, "GET", "agent/checks")).text, /private/);
  }));

test("an alias check shows a local service's status but hides output that the check's token cannot read", () =>
  withServer(async (agent) => {
    const token = await newToken(agent, writes("web"));
    await agent.fetch(
      "PUT",
      "/v1/agent/service/register",
      { Name: "web", Check: { AliasService: "db" } },
      as(token.secret),
    );
    const seenAfter = async (path: string, body?: object): Promise<string> => {
      await manage(agent, "PUT", path, body);
      await agent.advance(1000);
      return (await agent.fetch("GET", "/v1/agent/health/service/id/web", undefined, as(token.secret))).text;
    };
    await seenAfter("agent/service/register", { Name: "db", Check: { Name: "private name", TTL: "1m" } });
    const hidden = await seenAfter("agent/check/warn/service:db?note=private");
    assert.match(hidden, /"warning"/);
    assert.doesNotMatch(hidden, /private/);
    await token.setRules(writes("web", "db"));
    assert.match(await seenAfter("agent/check/fail/service:db?note=private"), /failing: private/);
    await seenAfter("agent/check/pass/service:db");
    const ofNode = await seenAfter("agent/maintenance?enable=true&reason=private");
    assert.match(ofNode, /may not read it/);
  }));

test("a registration needs write access to every service or check that it replaces or proxies", () =>
  withServer(async (agent) => {
    await manage(agent, "PUT", "agent/service/register", { Name: "db", Check: { CheckID: "db-up", TTL: "1m" } });
    const { secret } = await newToken(agent, writes("web"));
    const withCheck = (CheckID: string) => ({ Check: { CheckID, TTL: "1m" } });
    for (const [fields, wanted] of [
      [{ ID: "db" }, /on "db"/],
      [{ ID: "DB" }, /on "db"/],
      [withCheck("db-up"), /on "db"/],
      [withCheck("_service_maintenance:db"), /on "db"/],
      [withCheck("serfHealth"), /node:write/],
      [{ Kind: "connect-proxy", Proxy: { DestinationServiceName: "db" } }, /on "db"/],
      [{ Connect: { SidecarService: {} } }, /on "web-sidecar-proxy"/],
      [{ Connect: { SidecarService: { Token: secret } } }, /on "web-sidecar-proxy"/],
      [{ Connect: { SidecarService: { Token: ROOT } } }, /^$/],
    ] as const) {
      const reply = await agent.fetch(
        "PUT",
        "/v1/agent/service/register",
        { Name: "web", Port: 1, ...fields },
        as(secret),
      );
      assert.match(reply.text, wanted);
    }
    await agent.settle();
    assert.equal(await inCatalog(agent), "consul,db,web,web-sidecar-proxy");
  }));

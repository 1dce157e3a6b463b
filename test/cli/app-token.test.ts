import assert from "node:assert/strict";
import { test } from "node:test";
import { as, manage, ROOT, withServer } from "../agent/acl/fixture.ts";
import { FakeIo } from "./fake-io.ts";
import { runCli } from "../support/commands.ts";

async function createApp({ running }, ...words) {
  const io = new FakeIo(["acl", "token", "create-app", `-token=${ROOT}`, "-format=json", ...words]);
  Object.defineProperty(io, "fetch", { value: (url, init) => running.fetch(new Request(url, init)) });
  const code = await runCli(io);
  return { code, err: io.err, secret: code === 0 ? JSON.parse(io.out).SecretID : "" };
}

const read = async (agent, path) => (await manage(agent, "GET", path)).json();

const asking = (agent, secret) => async (method, path, body) =>
  (await agent.fetch(method, `/v1/${path}`, body, as(secret))).status;

test("an app token grants only discovery, registration, KV writes and locks", () =>
  withServer(async (agent) => {
    await manage(agent, "PUT", "catalog/register", { Node: "n", Address: "10.0.0.1", Service: { Service: "api" } });
    await manage(agent, "PUT", "kv/flags/on", "1");
    const { secret } = await createApp(agent, "shop", "-read-keys=flags/", "-read-keys=shop/a", '-write-keys=${"}/');
    const ask = asking(agent, secret);
    assert.equal((await agent.fetch("GET", "/v1/health/service/api", undefined, as(secret))).json().length, 1);
    assert.equal(await ask("PUT", "agent/service/register", { Name: "shop" }), 200);
    assert.equal(await ask("PUT", "agent/service/register", { Name: "api" }), 403);
    assert.equal(await ask("PUT", "session/create", { Node: "n", Checks: [] }), 200);
    assert.equal(await ask("GET", "kv/flags/on"), 200);
    for (const key of ["shop/a", encodeURIComponent('${"}/b')]) assert.equal(await ask("PUT", `kv/${key}`, "1"), 200);
    for (const key of ["flags/on", "shopping"]) assert.equal(await ask("PUT", `kv/${key}`, "1"), 403);
  }));

test("an app token made with -no-locks has no rights to sessions", () =>
  withServer(async (agent) => {
    const { secret } = await createApp(agent, "shop", "-no-locks");
    assert.equal(await asking(agent, secret)("PUT", "session/create", {}), 403);
  }));

test("a second token for an app reuses the app's policy, and must request the same rules", () =>
  withServer(async (agent) => {
    const first = await createApp(agent, "shop");
    const second = await createApp(agent, "shop");
    assert.deepEqual([first.code, second.code], [0, 0]);
    assert.notEqual(first.secret, second.secret);
    assert.match((await createApp(agent, "shop", "-write-keys=other/")).err, /app-shop exists with other rules/);
    assert.equal(await asking(agent, first.secret)("PUT", "kv/other/a", "1"), 403);
  }));

test("an app token with an empty prefix or an invalid name is refused", () =>
  withServer(async (agent) => {
    assert.match((await createApp(agent, "shop", "-write-keys=")).err, /-write-keys is empty/);
    assert.match((await createApp(agent, "my shop")).err, /NAME takes up to 124 letters/);
  }));

test("-add gives rights to the token that an app has, keeps its others, and makes no token", () =>
  withServer(async (agent) => {
    const first = ["-no-locks", "-read-keys=orders/old/", "-read-keys=flags/", '-write-keys=${"}\\/'];
    const ask = asking(agent, (await createApp(agent, "shop", ...first)).secret);
    const policy = () => read(agent, "acl/policy/name/app-shop");
    const { ID, Name, Rules } = await policy();
    await manage(agent, "PUT", `acl/policy/${ID}`, { Name, Rules, Description: "ours", Datacenters: ["dc1"] });
    const tokens = await read(agent, "acl/tokens");
    assert.equal(await ask("PUT", "kv/orders/a", "1"), 403);

    const more = ["-write-keys=orders/", "-register=cart"];
    assert.equal((await createApp(agent, "shop", "-add", ...more)).code, 0);
    for (const key of ["orders/a", "orders/old/a", "shop/a", encodeURIComponent('${"}\\/b')])
      assert.equal(await ask("PUT", `kv/${key}`, "1"), 200, key);
    assert.equal(await ask("PUT", "agent/service/register", { Name: "cart" }), 200);
    assert.deepEqual([await ask("GET", "kv/flags/on"), await ask("PUT", "kv/flags/on", "1")], [404, 403]);
    assert.equal(await ask("PUT", "session/create", {}), 403);
    assert.deepEqual(await read(agent, "acl/tokens"), tokens);

    const added = await policy();
    assert.deepEqual([added.Description, added.Datacenters], ["ours", ["dc1"]]);
    assert.equal((await createApp(agent, "shop", "-add", ...more)).code, 0);
    assert.deepEqual(await policy(), added);
    assert.equal((await createApp(agent, "shop", ...first, ...more)).code, 0);

    await manage(agent, "PUT", "catalog/register", { Node: "n", Address: "10.0.0.1" });
    await createApp(agent, "shop", "-add", "-locks");
    await createApp(agent, "shop", "-add", "-read-keys=more/");
    assert.equal(await ask("PUT", "session/create", { Node: "n", Checks: [] }), 200);
  }));

test("-add refuses an unknown app, a policy of another origin, and a call that adds nothing", () =>
  withServer(async (agent) => {
    const refusal = async (...words) => (await createApp(agent, "shop", "-add", ...words)).err;
    assert.match(await refusal("-read-keys=a/"), /no policy app-shop. Leave out -add/);
    await createApp(agent, "shop");
    assert.match(await refusal(), /-add needs -read-keys/);
    assert.match(await refusal("-no-locks"), /never removes a right/);
    const { ID, Name, Rules } = await read(agent, "acl/policy/name/app-shop");
    const edited = `key_prefix "a/" { policy = "deny" }\n${Rules}`;
    await manage(agent, "PUT", `acl/policy/${ID}`, { Name, Rules: edited });
    assert.match(await refusal("-read-keys=a/"), /rules that this command did not write/);
    assert.equal((await read(agent, `acl/policy/${ID}`)).Rules, edited);
  }));

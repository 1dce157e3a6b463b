// An invitation joins a Worker to machines that open no port for it.
// Runner: 1 core
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { KEY_HEADER, parseWorkerInvitation, TUNNEL_PATH } from "../../../src/features/invited-worker/invitation.ts";
import type { RuntimeName } from "../../support/process.ts";
import { type Edge, startEdge } from "./edge.ts";
import { firstServer, type Machine } from "../init/machines.ts";

async function setUp(t: TestContext, runtime: RuntimeName, bindings = {}) {
  const [s1, edge] = await Promise.all([firstServer(t, runtime), startEdge(t, bindings)]);
  /** Repeats a request until it has this status. */
  const ask = async (
    side: Machine | Edge,
    line: string,
    { token = s1.token, status = 200, body }: { token?: string; status?: number; body?: object } = {},
  ) => {
    const [method, path] = line.split(" ") as [string, string];
    let reply;
    await s1
      .until(
        `${line} gives ${status}`,
        async () => (reply = await side.api(method, path, token, body)).status === status,
      )
      .catch((error) => assert.fail(`${reply?.text}\n${error.message}`));
    return reply.json;
  };
  const cli = (side: Machine | Edge, line: string) =>
    s1.run(line.split(" "), {
      env:
        side === s1
          ? { CONSUL_HTTP_TOKEN: s1.token }
          : { CONSUL_HTTP_TOKEN: edge.secret, CONSUL_HTTP_ADDR: edge.address },
    });
  return {
    s1,
    edge,
    ask,
    cli,
    invite: (address = edge.address) => s1.invite(s1.token, "-datacenter=edge", `-worker=${address}`),
    doctorSays: (side: Machine | Edge, words: RegExp) =>
      s1.until(`doctor says ${words}`, async () => words.test((await cli(side, "doctor -format=json")).out)),
  };
}

for (const runtime of ["node", "bun", "deno"] as const)
  test(`a new Worker and a server on ${runtime} share tokens, and answer for each other`, async (t) => {
    const { s1, edge, ask, invite } = await setUp(t, runtime);
    await edge.deploy({ PROCONSUL_INVITATION: await invite() });
    const body = { text: "é".repeat(200_000) };
    for (const [side, other, name] of [
      [edge, s1, "dc1"],
      [s1, edge, "edge"],
    ] as const) {
      await ask(side, `PUT kv/large?dc=${name}`, { body });
      assert.deepEqual(await ask(other, "GET kv/large?raw"), body);
      assert.deepEqual(await ask(side, `GET kv/large?raw&dc=${name}`), body);
    }
    const { AccessorID, SecretID: token } = await ask(s1, "PUT acl/token", { body: {} });
    await ask(edge, "GET acl/token/self", { token });
    await edge.worker.letSleep("edge");
    await ask(s1, `DELETE acl/token/${AccessorID}`);
    await ask(edge, "GET acl/token/self", { token, status: 403 });
    assert.equal((await edge.api("GET", "catalog/nodes?dc=dc1", "")).status, 403);
    assert.equal((await edge.api("GET", "kv/large?dc=dc1", edge.secret)).status, 403);
  });

test("a Worker that is in use", async (t) => {
  const { s1, edge, ask, cli, invite, doctorSays } = await setUp(t, "node", {
    PROCONSUL_GATEWAY_TOKEN: "gateway-0123456789",
  });
  const app = await ask(edge, "PUT acl/token", { token: edge.secret, body: { Description: "the app" } });
  await ask(edge, "PUT config", { token: edge.secret, body: { Kind: "service-defaults", Name: "web" } });
  const asS1 = `${TUNNEL_PATH}?from=dc1&id=${(await ask(s1, "GET agent/self")).Config.NodeID}`;
  const opens = async (key: string) =>
    (await edge.worker.fetch(asS1, { headers: { Authorization: `Bearer ${key}`, [KEY_HEADER]: key } })).ok;

  await t.test("a mistyped address gets no token, and its key opens nothing", async () => {
    const paths = new Set<string>();
    const stranger = createServer(({ url }, reply) => paths.add(url!.split("?")[0]!) && reply.writeHead(204).end());
    await once(stranger.listen(0, "127.0.0.2"), "listening");
    t.after(() => stranger.close());
    const invitation = await invite(`http://127.0.0.2:${(stranger.address() as AddressInfo).port}`);
    await edge.deploy({ PROCONSUL_INVITATION: invitation });
    await s1.until("it has tried", () => s1.log.includes("failed to connect to an invited Worker"));
    await ask(s1, "GET catalog/nodes?dc=edge", { status: 500 });
    // The ping asks for its version, with the same key.
    assert.deepEqual([...paths], [TUNNEL_PATH, "/rpc/1/ping"]);
    assert.equal(await opens(parseWorkerInvitation(invitation)!.key), false);
  });

  await t.test("doctor says why it does not take an invitation", async () => {
    const PROCONSUL_INVITATION = await invite();
    await doctorSays(s1, /lacks this invitation/);
    await edge.deploy({ PROCONSUL_INVITATION, DATACENTERS: "other" });
    await doctorSays(s1, /data is in the datacenter edge/);
    await edge.deploy({ DATACENTERS: "edge,other" });
    await doctorSays(s1, /its DATACENTERS is/);
    await edge.deploy({ DATACENTERS: "edge" });
    const keys = [parseWorkerInvitation(PROCONSUL_INVITATION)!.key, edge.secret, "gateway-0123456789"];
    assert.deepEqual(await Promise.all(keys.map(opens)), [true, false, false]);
    await s1.until("the earlier invitation ends", async () => (await ask(s1, "GET operator/invitations")).length === 1);
  });

  await t.test("it loses nothing until the operator has seen the list, and has a copy", async () => {
    await doctorSays(edge, /operator primary follow/);
    await edge.worker.letSleep("edge");
    await doctorSays(s1, /The Worker edge has not copied.*operator primary follow -http-addr=http:/s);
    const refused = await cli(edge, "operator primary follow");
    assert.equal(refused.code, 1);
    assert.match(refused.out, /records:\n {2}token \S+ the app\n {2}config entry service-defaults\/web\nLocal/);
    assert.equal((await edge.api("PUT", "operator/primary/follow?digest=1", edge.secret)).status, 409);
    assert.equal((await cli(edge, "operator primary follow -yes -save=no/such/folder")).code, 1);
    assert.equal((await edge.api("GET", "acl/token/self", app.SecretID)).status, 200);
    const { code, err } = await cli(edge, "operator primary follow -yes -save=copy.snap");
    assert.equal(code, 0, err);
    assert.ok(gunzipSync(readFileSync(join(s1.dir, "copy.snap"))).includes(app.SecretID));
    await ask(edge, "GET acl/token/self", { token: app.SecretID, status: 403 });
    await ask(edge, "GET config/service-defaults/web", { status: 404 });
  });

  await t.test("the link outlasts a new authority", async () => {
    const { code, out, err } = await cli(s1, "authority replace");
    assert.equal(code, 0, out + err);
    await ask(edge, "GET catalog/nodes?dc=dc1");
    await ask(s1, "GET catalog/nodes?dc=edge");
  });

  await t.test("without the machines it serves, says so, and can replace its secret", async () => {
    const old = edge.secret;
    await s1.kill();
    await edge.deploy({ PROCONSUL_TOKEN: "the-second-secret-0123" });
    const statuses = [old, edge.secret, s1.token].map(
      async (token) => (await edge.api("PUT", "kv/a", token, {})).status,
    );
    assert.deepEqual(await Promise.all(statuses), [403, 200, 200]);
    await doctorSays(edge, /primary datacenter dc1 cannot be reached.*Its servers connect/s);
    s1.start();
    await ask(edge, "GET catalog/nodes?dc=dc1");
  });

  await t.test("deleting the invitation cuts it off", async () => {
    const id = /^(\S+) +Worker edge/m.exec((await cli(s1, "invite list")).out)![1];
    assert.equal((await cli(s1, `invite delete ${id}`)).code, 0);
    await ask(edge, "GET catalog/nodes?dc=dc1", { status: 500 });
    assert.deepEqual(await ask(s1, "GET catalog/datacenters"), ["dc1"]);
  });

  await t.test("a damaged invitation does not make it a primary", async () => {
    await edge.deploy({ PROCONSUL_INVITATION: "" });
    assert.equal((await ask(edge, "GET operator/replication")).PrimaryDatacenter, "dc1");
  });

  await t.test("without the secret it is a primary, and asks again before it joins again", async () => {
    await edge.deploy({}, "PROCONSUL_INVITATION");
    const { SecretID } = await ask(edge, "PUT acl/token", { token: edge.secret, body: {} });
    await edge.deploy({ PROCONSUL_INVITATION: await invite() });
    await doctorSays(edge, /operator primary follow/);
    await ask(edge, "GET acl/token/self", { token: SecretID });
  });
});

test("a Worker that gets its ACLs and its invitation at once keeps its config entries", async (t) => {
  const { edge, ask, invite, doctorSays } = await setUp(t, "node", { CONFIG: "" });
  await ask(edge, "PUT config", { token: edge.secret, body: { Kind: "service-defaults", Name: "web" } });
  await edge.deploy({ CONFIG: "acl { enabled = true }", PROCONSUL_INVITATION: await invite() });
  await doctorSays(edge, /operator primary follow/);
  await ask(edge, "GET config/service-defaults/web", { token: edge.secret });
});

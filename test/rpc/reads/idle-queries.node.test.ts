// Idle watches across a link to a Worker are cheap, and still hear of everything.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { testConfig } from "../../support/agent.ts";
import { billedLink, releasedIn, WAYS } from "./billed-link.ts";

async function setUp(t: TestContext, options: Parameters<typeof billedLink>[0] = {}) {
  const link = await billedLink(options);
  t.after(() => link.cluster.stop());
  const atEdge = async (method: string, path: string, body?: string | Uint8Array<ArrayBuffer>, headers = {}) => {
    const reply = await link.cluster.run(link.edge.fetch(method, `/v1/${path}`, body, headers));
    assert.equal(reply.status, 200, reply.text);
    return reply;
  };
  const idleWatch = async (query = "") => {
    const seen = link.watch(link.servers[0]!, `kv/a?raw&dc=edge${query}`);
    await link.untilIdle(seen);
    return seen;
  };
  return { ...link, atEdge, idleWatch };
}

for (const [name, way] of Object.entries(WAYS))
  test(`fifty idle watches at ${name} take a tenth of the free plan at most, and a change arrives at once`, async (t) => {
    const link = await setUp(t, { size: name.includes("three") ? 3 : 1 });
    const { cluster } = link;
    const [agents, datacenter] = await way(link);
    const seen = link.watch(agents[0]!, `kv/a?raw&dc=${datacenter}`);
    const calls = await link.callsADay(agents, datacenter, 8);
    assert.ok(calls <= 10_000, `${calls} calls a day`);
    await cluster.run(cluster.leaderOf(datacenter)!.fetch("PUT", "/v1/kv/a", "new"));
    await cluster.until(() => seen.text === "new", "the change", 200);
  });

test("a server finds out that a gateway without sleeps is a Worker", async (t) => {
  const { servers, callsADay } = await setUp(t, { sleeps: false });
  const calls = await callsADay(servers, "edge", 8);
  assert.ok(calls <= 10_000, `${calls} calls a day`);
});

test("an idle watch fails within a minute if the Worker goes silent", async (t) => {
  const { cluster, idleWatch } = await setUp(t);
  const seen = await idleWatch();
  cluster.cutLink("dc1", "edge");
  await cluster.until(() => seen.status === 500, "the error", 60_000);
});

test("calls stop when nobody watches, and a change in that time is not missed", async (t) => {
  const { cluster, servers, atEdge, calls } = await setUp(t);
  await atEdge("PUT", "kv/a", "old");
  const index = (await atEdge("GET", "kv/a")).header("X-Consul-Index");
  const read = (wait: string) => servers[0]!.fetch("GET", `/v1/kv/a?raw&dc=edge&index=${index}&wait=${wait}`);
  await cluster.run(read("50s"));
  await cluster.advance(60_000);
  const before = calls();
  await cluster.advance(120_000);
  assert.equal(calls(), before);
  await atEdge("PUT", "kv/a", "new");
  for (const wait of ["10ms", "2s", "50s"]) assert.equal((await cluster.run(read(wait), 200)).text, "new");
});

test("an idle watch sees a restore", async (t) => {
  const { cluster, atEdge, idleWatch } = await setUp(t);
  await atEdge("PUT", "kv/a", "old");
  const { bytes } = await atEdge("GET", "snapshot");
  await atEdge("PUT", "kv/a", "new");
  const seen = await idleWatch();
  await atEdge("PUT", "snapshot", bytes.slice());
  await cluster.until(() => seen.text === "old", "the restored value", 2000);
});

test("an idle watch ends with its token, and no other token gets its answer", async (t) => {
  const acl = { ...testConfig({ flags: ["-dev"] }).acl, enabled: true, defaultPolicy: "deny" as const };
  const { cluster, servers, atEdge, idleWatch } = await setUp(t, { config: { acl } });
  const root = { "x-consul-token": (await atEdge("PUT", "acl/bootstrap")).json().SecretID };
  const token = (await atEdge("PUT", "acl/token", '{"Policies":[{"Name":"global-management"}]}', root)).json();
  await atEdge("PUT", "kv/a", "secret", root);
  const index = (await atEdge("GET", "kv/a", undefined, root)).header("X-Consul-Index");
  const seen = await idleWatch(`&token=${token.SecretID}`);
  assert.equal((await cluster.run(servers[0]!.fetch("GET", `/v1/kv/a?dc=edge&index=${index}&wait=2s`))).status, 403);
  await atEdge("DELETE", `acl/token/${token.AccessorID}`, undefined, root);
  await cluster.until(() => seen.status === 403, "the refusal", 200);
});

for (const old of ["dc1", "edge"])
  test(`watches work in both directions if ${old} runs 0.8.0`, async (t) => {
    const { cluster, servers, edge, watch, untilIdle } = await setUp(t, await releasedIn(old));
    const watches = [watch(servers[0]!, "kv/a?raw&dc=edge"), watch(edge, "kv/a?raw&dc=dc1")];
    await untilIdle(...watches);
    for (const node of [edge, servers[0]!]) await cluster.run(node.fetch("PUT", "/v1/kv/a", "new"));
    await cluster.until(() => watches.every(({ text }) => text === "new"), "the changes", 200);
  });

// Reads that take many turns. With tiny turns, a small store is enough to take every path.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { aclOn, as, manage, newToken, ROOT } from "../agent/acl/fixture.ts";
import { startTestAgent } from "../support/agent.ts";

const NODES = 60;
const RULES = `key_prefix "app/1" { policy = "read" } key "app/12/key-1" { policy = "deny" }
node_prefix "node-1" { policy = "read" } service_prefix "" { policy = "read" } service "svc-2" { policy = "deny" }
operator = "read"`;
const filter = (expression) => `filter=${encodeURIComponent(expression)}`;
const PATHS = [
  "kv/?recurse",
  "kv/app/?recurse&pretty",
  "kv/app/1?recurse&stale",
  "kv/?keys",
  "kv/app/?keys&separator=/",
  "kv/?keys&separator=/",
  "catalog/nodes",
  "catalog/nodes?near=node-13",
  `catalog/nodes?${filter('Meta.zone == "z1"')}`,
  `catalog/nodes?${filter("Nothing == 1")}`,
  "catalog/services",
  "catalog/services?node-meta=zone:z1",
  `catalog/services?${filter("ServicePort == 8001")}`,
  "catalog/service/svc-1?pretty",
  "health/service/svc-1",
  `health/service/svc-1?passing&${filter("Service.Port == 8001")}`,
  `catalog/service/svc-1?tag=t1&${filter("ServicePort == 8001")}`,
  "health/service/svc-1?cached",
  "health/state/any",
  "health/state/critical?node-meta=zone:z2",
  `health/state/any?near=node-13&${filter('Node matches "1"')}`,
  "internal/ui/nodes",
  `internal/ui/nodes?${filter('"svc-2" in Services.Service')}`,
  "internal/ui/services",
  `internal/ui/services?${filter("Service.Port == 8001")}`,
  "internal/ui/catalog-overview",
  "internal/ui/key-counts",
  "coordinate/nodes",
];

async function filled(turnRows) {
  const agent = await startTestAgent({ config: { acl: aclOn() }, platform: { turnRows } });
  await agent.advance(2000);
  for (let at = 0; at < NODES * 2; at++) {
    const node = at >> 1;
    const ID = `svc-${at % 3}`;
    await manage(agent, "PUT", "catalog/register", {
      Node: `node-${node}`,
      Address: `10.0.0.${node}`,
      NodeMeta: { zone: `z${node % 3}` },
      Service: { ID, Service: ID, Port: 8000 + (at % 2), Tags: [`t${at % 5}`] },
      Checks: [{ Name: ID, ServiceID: ID, Status: at % 4 === 0 ? "critical" : "passing" }, { Name: "disk" }],
    });
    await manage(agent, "PUT", `kv/app/${at % 20}/key-${Math.floor(at / 20)}`, `<é${at}>`);
    const Coord = { Vec: [(node * 7) % 11, 0, 0, 0, 0, 0, 0, 0], Error: 1, Height: 1 };
    if (at % 3 === 0) await manage(agent, "PUT", "coordinate/update", { Node: `node-${node}`, Coord });
  }
  await agent.advance(10_000);
  return { agent, limited: (await newToken(agent, RULES)).secret };
}

const seen = async (agent, path, token) => {
  const { status, text, header } = await agent.fetch("GET", `/v1/${path}`, undefined, as(token));
  return [status, header("x-consul-index"), header("x-consul-results-filtered-by-acls"), header("x-cache"), text];
};

for (const [turnRows, how] of [
  [16, "streamed"],
  [256, "built in turns"],
])
  describe(`long answers that are ${how}`, () => {
    let atOnce;
    let inTurns;
    before(async () => {
      [atOnce, inTurns] = [await filled(1_000_000), await filled(turnRows)];
    });
    after(() => Promise.all([atOnce.agent.stop(), inTurns.agent.stop()]));

    test(`a long answer that is ${how} equals the answer built in one step, for every token`, async () => {
      for (const path of PATHS)
        for (const tokenOf of [() => ROOT, ({ limited }) => limited, () => "", () => ROOT]) {
          const expected = await seen(atOnce.agent, path, tokenOf(atOnce));
          assert.deepEqual(await seen(inTurns.agent, path, tokenOf(inTurns)), expected, path);
        }
    });

    test(`an answer that is ${how} is compressed on request`, async () => {
      const headers = { ...as(ROOT), "accept-encoding": "gzip" };
      const { bytes, header } = await inTurns.agent.fetch("GET", "/v1/kv/?recurse", undefined, headers);
      assert.equal(header("content-encoding"), "gzip");
      const text = await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).text();
      assert.equal(text, (await seen(atOnce.agent, "kv/?recurse", ROOT)).at(-1));
    });
  });

test("a long answer is consistent with its index, despite concurrent writes", async (t) => {
  const { agent } = await filled(16);
  t.after(() => agent.stop());
  for (const [path, write] of [
    ["kv/?recurse", (at) => manage(agent, "DELETE", `kv/app/${19 - at}?recurse`)],
    ["health/state/any", (at) => manage(agent, "PUT", "catalog/deregister", { Node: `node-${59 - at}` })],
    ["internal/ui/nodes", (at) => manage(agent, "PUT", "catalog/deregister", { Node: `node-${39 - at}` })],
  ]) {
    // The first read has another form of the path, so that nothing is cached for the second.
    const expected = await seen(agent, `${path}${path.includes("?") ? "&" : "?"}at=0s`, ROOT);
    let isDone = false;
    const reading = seen(agent, path, ROOT).finally(() => (isDone = true));
    await write(0);
    assert.equal(isDone, false, "the read takes longer than a write");
    for (let at = 1; at < 5; at++) await write(at);
    assert.equal((await reading).at(-1), expected.at(-1), path);
  }
});

test("a blocking query on a long list returns the updated list", async (t) => {
  const { agent, limited } = await filled(16);
  t.after(() => agent.stop());
  const [, index] = await seen(agent, "kv/?recurse", limited);
  const waiting = seen(agent, `kv/?recurse&index=${index}`, limited);
  await manage(agent, "PUT", "kv/app/1/new", "x");
  assert.match((await waiting).at(-1), /app\/1\/new/);
});

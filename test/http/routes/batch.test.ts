// Several reads in one request: each is answered as it would be alone.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BatchAnswer } from "../../../src/types/read-batch.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

const ROOT = { "X-Consul-Token": "11111111-2222-3333-4444-555555555555" };

function withAgent(name: string, settings: Record<string, unknown>, body: (agent: TestAgent) => Promise<void>): void {
  test(name, async () => {
    const agent = await startTestAgent({ settings });
    await body(agent).finally(() => agent.stop());
  });
}

const pathOf = (reads: string[], tags: string[] = []): string =>
  `/v1/batch?${new URLSearchParams([...reads.map((read) => ["read", read]), ...tags.map((tag) => ["tag", tag])])}`;
const batch = async (agent: TestAgent, path: string, headers = {}): Promise<BatchAnswer[]> =>
  (await agent.fetch("GET", path, undefined, headers)).json();
const statuses = (answers: BatchAnswer[]): number[] => answers.map(({ Status }) => Status);

withAgent(
  "a batch gives each read its own status, index and body, and follows a change of rights",
  { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT["X-Consul-Token"] } } },
  async (agent) => {
    for (const key of ["a/1", "a/2", "b"]) await agent.fetch("PUT", `/v1/kv/${key}`, key, ROOT);
    const policy = { Name: "p", Rules: 'key "a/1" { policy = "read" } key "none" { policy = "read" }' };
    const { ID } = (await agent.fetch("PUT", "/v1/acl/policy", policy, ROOT)).json();
    const { SecretID } = (await agent.fetch("PUT", "/v1/acl/token", { Policies: [{ ID }] }, ROOT)).json();
    const headers = { "X-Consul-Token": SecretID };
    const reads = ["kv/a/1", "kv/a/?recurse&stale", "kv/b", "kv/none", "catalog/nodes?filter=(", "kv/a/1?dc=far"];
    const answers = await batch(agent, pathOf(reads), headers);
    assert.deepEqual(statuses(answers).slice(0, 4), [200, 200, 403, 404]);
    assert.equal(answers[1]?.Headers["x-consul-results-filtered-by-acls"], "true");
    for (const [at, { Status, Body, Headers }] of answers.entries()) {
      const alone = await agent.fetch("GET", `/v1/${reads[at]}`, undefined, headers);
      assert.deepEqual([Status, Body], [alone.status, alone.text]);
      assert.equal(Headers["x-consul-index"] ?? null, alone.header("x-consul-index"));
    }
    assert.deepEqual(await batch(agent, `${pathOf(reads)}&token=${SecretID}`), answers);

    const tags = answers.map(({ Tag }) => Tag);
    const changed = async () =>
      (await batch(agent, pathOf(reads, tags), headers)).flatMap(({ Body }, at) => (Body === undefined ? [] : [at]));
    assert.deepEqual(await changed(), []);
    const Rules = `${policy.Rules} key "a/2" { policy = "read" }`;
    await agent.fetch("PUT", `/v1/acl/policy/${ID}`, { ...policy, Rules }, ROOT);
    assert.deepEqual(await changed(), [1]);
  },
);

withAgent(
  "a batch reaches no blocked path, no other route and no other token, and never waits",
  { http_config: { block_endpoints: ["/v1/kv/closed"] } },
  async (agent) => {
    const refused = ["agent/self", "kv/../agent/self", "kv/%2e%2e/batch", "kv/a?index=9", "kv/a?token=x", "kv/a?raw"];
    const answers = await batch(agent, pathOf(["kv/closed", "kv/a", ...refused]));
    assert.deepEqual(statuses(answers), [403, 404, ...refused.map(() => 400)]);
    for (const count of [0, 33])
      assert.equal((await agent.fetch("GET", pathOf(Array(count).fill("kv/a")))).status, 400);
  },
);

withAgent("answers that do not fit in a batch are left out, and are never compressed", {}, async (agent) => {
  for (const key of "abc") await agent.fetch("PUT", `/v1/kv/${key}`, key.repeat(300_000));
  const reads = ["kv/?recurse", "kv/a", "kv/b", "kv/c"];
  const reply = await agent.running.fetch(
    new Request(`http://127.0.0.1${pathOf(["kv/a"])}`, { headers: { "Accept-Encoding": "gzip" } }),
  );
  const isPacked = reply.headers.has("content-encoding");
  const body = isPacked ? reply.body?.pipeThrough(new DecompressionStream("gzip")) : reply.body;
  assert.equal(JSON.parse(((await new Response(body).json()) as BatchAnswer[])[0]?.Body ?? "")[0].Key, "a");
  const answers = await batch(agent, pathOf(reads));
  assert.deepEqual(statuses(answers), [413, 200, 200, 413]);
  const tags = answers.map(({ Tag }) => Tag);
  assert.deepEqual(statuses(await batch(agent, pathOf(reads, tags))), [413, 200, 200, 200]);
});

withAgent("the datacenter and the consistency of a batch apply to the reads that name none", {}, async (agent) => {
  await agent.fetch("PUT", "/v1/kv/a", "1");
  const far = await batch(agent, `${pathOf(["kv/a", "kv/a?recurse", "kv/a?dc=dc1"])}&dc=far`);
  assert.deepEqual(statuses(far), [500, 500, 200]);
  assert.match(far[0]?.Body ?? "", /No path to datacenter/);
  assert.deepEqual(statuses(await batch(agent, `${pathOf(["kv/a", "kv/a?stale"])}&stale&consistent`)), [400, 200]);
});

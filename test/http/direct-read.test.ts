// The direct path for reads of one row. A server takes it only while its cache is crowded, so each test asks two equal
// agents, of which one has such a cache.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { features } from "../../src/features/all.ts";
import type { Feature } from "../../src/http/feature.ts";
import { OperationalError } from "../../src/types/error.ts";
import { aclOn, as, manage, readKeys, ROOT } from "../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";

const CROWD = 1030;

async function putCrowd(agent: TestAgent): Promise<void> {
  for (let first = 0; first < CROWD; first += 103) {
    const steps = Array.from({ length: 103 }, (_, n) => ({ KV: { Verb: "set", Key: `c${first + n}` } }));
    await manage(agent, "PUT", "txn", steps);
  }
}

/** Fills the cache, and returns the keys that are answered directly from then on. */
async function crowd(agent: TestAgent): Promise<unknown[]> {
  for (let n = 0; n < CROWD; n++) await agent.running.handle(agent.request("GET", `/v1/kv/c${n}`, undefined, as(ROOT)));
  const { reads } = agent.agent.server;
  const oneRow = reads.oneRow.bind(reads);
  const direct: unknown[] = [];
  reads.oneRow = (request) => {
    const answer = oneRow(request);
    if (answer !== null) direct.push(request.args);
    return answer;
  };
  return direct;
}

/** Gets a key, and notes the whole reply. Returns the status. */
type Get = (key: string, token?: string, headers?: Record<string, string>) => Promise<number>;

/** Runs the steps on both agents, and compares all replies. Returns the keys that were answered directly. */
async function onBothPaths(
  options: TestAgentOptions,
  steps: (get: Get, agent: TestAgent) => Promise<void>,
): Promise<unknown[]> {
  const seen: unknown[][] = [];
  let direct: unknown[] = [];
  for (const isCrowded of [false, true]) {
    const agent = await startTestAgent({ ...options, config: { acl: aclOn(), ...options.config } });
    const replies: unknown[] = [];
    seen.push(replies);
    try {
      await putCrowd(agent);
      if (isCrowded) direct = await crowd(agent);
      await steps(async (key, token = ROOT, more = {}) => {
        const request = agent.request("GET", `/v1/kv/${key}`, undefined, { ...as(token), ...more });
        const { status, headers, body } = await agent.running.handle(request);
        replies.push({ key, status, headers, body: await new Response(body).bytes() });
        return status;
      }, agent);
    } finally {
      await agent.stop();
    }
  }
  assert.deepEqual(seen[1], seen[0]);
  return direct;
}

async function allSortsOfRows(get: Get, agent: TestAgent): Promise<void> {
  const rows = { "plain?flags=18446744073709551615": "1", empty: "", "%C3%A9%3C": "é", large: "x".repeat(100_000) };
  for (const [path, value] of Object.entries({ ...rows, zipped: rows.large, deleted: "1" }))
    await manage(agent, "PUT", `kv/${path}`, value);
  await manage(agent, "DELETE", "kv/deleted");
  await manage(agent, "PUT", "kv/last", "1");
  for (const key of ["plain", "empty", "%C3%A9%3C", "large"]) assert.equal(await get(key), 200);
  await get("zipped", ROOT, { "accept-encoding": "gzip" });
  for (const key of ["deleted", "missing"]) assert.equal(await get(key), 404);
  await get("last?proconsul-cluster");
}
const ALL_SORTS = ["plain", "empty", "é<", "large", "zipped", "deleted", "missing", "last"];

test("both paths give the same replies, with all features, with none, and with each alone", async () => {
  for (const some of [features, [], ...features.map((feature) => [feature])])
    assert.deepEqual(await onBothPaths({ features: some as Feature[] }, allSortsOfRows), ALL_SORTS);
});

test("both paths give the same replies without ACLs, in compact JSON, and with configured headers", async () => {
  const options = {
    flags: ["-server", "-bootstrap", "-data-dir=/unused"],
    settings: { http_config: { response_headers: { "X-Own": "1" } } },
    config: { acl: aclOn({ enabled: false }) },
  };
  assert.deepEqual(await onBothPaths(options, allSortsOfRows), ALL_SORTS);
});

test("the direct path checks a token's rights each time", async () => {
  const direct = await onBothPaths({}, async (get, agent) => {
    const { ID } = (await manage(agent, "PUT", "acl/policy", { Name: "p", Rules: readKeys("a") })).json();
    const newToken = async (more: object = {}) => {
      const token = (await manage(agent, "PUT", "acl/token", { Policies: [{ ID }], ...more })).json();
      assert.equal(await get("a-first", token.SecretID), 404);
      return token;
    };
    for (let n = 1; n <= 7; n++) await manage(agent, "PUT", `kv/a${n}`, "1");
    await manage(agent, "PUT", "kv/b", "1");
    const tokens = [await newToken(), await newToken({ ExpirationTTL: "1m" }), await newToken()];
    const [deleted, expiring, narrowed] = tokens.map(({ SecretID }) => SecretID);
    assert.deepEqual([await get("a1", deleted), await get("a2", expiring), await get("a3", narrowed)], [200, 200, 200]);
    assert.deepEqual([await get("b", narrowed), await get("a4", ""), await get("b2", "unknown")], [403, 403, 403]);
    await manage(agent, "DELETE", `acl/token/${tokens[0].AccessorID}`);
    assert.equal(await get("a5", deleted), 403);
    await agent.advance(60_001);
    assert.equal(await get("a6", expiring), 403);
    await manage(agent, "PUT", `acl/policy/${ID}`, { Name: "p", Rules: readKeys("b") });
    assert.equal(await get("a7", narrowed), 403);
  });
  assert.deepEqual(direct, ["a1", "a2", "a3"]);
});

test("a repeated key, a query string and a redirected request take the ordinary path", async () => {
  const elsewhere = () => Promise.reject(new OperationalError("refused", "asked elsewhere"));
  const redirecting: Feature = {
    attach: () => ({
      wrap: (row) => (c) => {
        if (c.tail === "away") c.target = { query: elsewhere, command: elsewhere };
        return row.handle(c);
      },
    }),
  };
  const direct = await onBothPaths({ features: [redirecting] }, async (get, agent) => {
    await manage(agent, "PUT", "kv/a", "1");
    for (const key of ["a", "a", "a", "b?consistent", "d?raw", "away"]) await get(key);
  });
  assert.deepEqual(direct, ["a"]);
});

test("a server that cannot vouch for its store gives no direct answer", async () => {
  const direct = await onBothPaths({}, async (get, { agent: { server } }) => {
    Object.defineProperty(server, "readable", { value: false, configurable: true });
    await get("no-lease");
    Reflect.deleteProperty(server, "readable");
    Object.defineProperty(server.state, "isClosed", { value: true, configurable: true });
    assert.notEqual(await get("migrating"), 404);
    Reflect.deleteProperty(server.state, "isClosed");
    await get("open");
  });
  assert.deepEqual(direct, ["open"]);
});

test("the guard, the limits, the audit log and the metrics see a direct read", async () => {
  const lines: string[] = [];
  const agent = await startTestAgent({
    settings: {
      audit: { enabled: true, sink: { main: { path: "audit.json" } } },
      http_config: { block_endpoints: ["/v1/kv/blocked"] },
      limits: { request_limits: { mode: "enforcing", read_rate: (CROWD + 2) / 10 } },
      telemetry: { prometheus_retention_time: "1h" },
    },
    platform: { rotatedFile: () => ({ write: (line) => void lines.push(line), close: () => {} }) },
  });
  const counts = async (): Promise<number[]> => {
    const { text } = await agent.fetch("GET", "/v1/agent/metrics?format=prometheus");
    const names = [/^consul_rpc_query (\d+)/m, /^consul_client_rpc (\d+)/m, /^consul_api_http_count.*v1.kv.* (\d+)/m];
    return names.map((name) => Number(name.exec(text)![1]));
  };
  try {
    await putCrowd(agent);
    const direct = await crowd(agent);
    const before = await counts();
    lines.length = 0;
    const statuses: string[] = [];
    for (const key of ["blocked", "a", "b", "d"])
      statuses.push(`${(await agent.fetch("GET", `/v1/kv/${key}`)).status}`);
    assert.deepEqual(
      [statuses, direct],
      [
        ["403", "404", "404", "429"],
        ["a", "b"],
      ],
    );
    assert.deepEqual(
      lines.flatMap((line) => JSON.parse(line).payload.response?.status ?? []),
      statuses,
    );
    assert.deepEqual(
      await counts(),
      before.map((count) => count + 2),
    );
  } finally {
    await agent.stop();
  }
});

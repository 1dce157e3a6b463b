// The headers that say who answered and with what consistency.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { blockingPaths, withParam } from "./blocking-routes.ts";

let agent: TestAgent;
before(async () => {
  agent = await startTestAgent();
});
after(() => agent.stop());

test("every read reports a known leader, and the last contact as an integer", async () => {
  for (const path of blockingPaths) {
    for (const mode of ["", "stale", "consistent"]) {
      const reply = await agent.fetch("GET", mode === "" ? path : withParam(path, mode));
      // A refused read, such as an unknown query, has the read headers with empty values, as in Consul.
      if (reply.status === 404 && reply.text !== "") continue;
      assert.equal(reply.header("x-consul-knownleader"), "true", `${path} ${mode}`);
      assert.match(reply.header("x-consul-lastcontact") ?? "none", /^\d+$/, `${path} ${mode}`);
    }
  }
});

test("/v1/status/leader returns the leader's address as a JSON string, which is empty without a leader", async () => {
  assert.match((await agent.fetch("GET", "/v1/status/leader")).text, /^"127\.0\.0\.1:\d+"$/);
  const alone = await startTestAgent();
  try {
    Object.defineProperty(alone.agent.server.group, "leader", { value: null });
    const reply = await alone.fetch("GET", "/v1/status/leader");
    assert.equal(reply.status, 200);
    assert.equal(reply.text, '""');
    assert.equal(reply.json(), "");
  } finally {
    await alone.stop();
  }
});

test("every read accepts stale, consistent and cached, and reports the mode that it used", async () => {
  for (const path of blockingPaths) {
    const { status } = await agent.fetch("GET", path);
    for (const mode of ["stale", "consistent", "cached", "stale=true", "max_stale=10s", "cached&stale"]) {
      const reply = await agent.fetch("GET", withParam(path, mode));
      assert.equal(reply.status, status, `${path} ${mode}: ${reply.text}`);
      assert.equal(reply.header("x-consul-default-acl-policy"), "allow", `${path} ${mode}`);
      if (status === 200) assert.equal(reply.header("x-consul-query-backend"), "blocking-query", `${path} ${mode}`);
    }
  }
});

test("catalog and health reads report their effective consistency", async () => {
  const told = new Map([
    ["", "leader"],
    ["stale", "stale"],
    ["consistent", "consistent"],
  ]);
  for (const path of blockingPaths.filter((path) => /^\/v1\/(catalog|health)\//.test(path)))
    for (const [mode, consistency] of told)
      assert.equal(
        (await agent.fetch("GET", mode === "" ? path : withParam(path, mode))).header("x-consul-effective-consistency"),
        consistency,
        `${path} ${mode}`,
      );
});

test("?leader overrides discovery_max_stale", async () => {
  const lax = await startTestAgent({ settings: { discovery_max_stale: "10s" } });
  for (const [path, consistency] of [
    ["/v1/catalog/nodes", "stale"],
    ["/v1/catalog/nodes?leader", "leader"],
  ] as const)
    assert.equal((await lax.fetch("GET", path)).header("x-consul-effective-consistency"), consistency, path);
  await lax.stop();
});

test("a cached read reports a hit or a miss, and a hit's age in seconds", async () => {
  for (const path of [
    "/v1/health/service/consul",
    "/v1/catalog/service/consul",
    "/v1/catalog/services",
    "/v1/health/connect/consul",
    "/v1/catalog/connect/consul",
  ]) {
    assert.equal((await agent.fetch("GET", path)).header("x-cache"), null, path);
    const words = new Set<string | null>();
    for (let i = 0; i < 3; i++) {
      const reply = await agent.fetch("GET", withParam(path, "cached"));
      words.add(reply.header("x-cache"));
      if (reply.header("x-cache") === "HIT") assert.match(reply.header("age") ?? "none", /^\d+$/, path);
      else assert.equal(reply.header("x-cache"), "MISS", path);
    }
    assert.ok(words.has("HIT"), `${path}: ${[...words].join()}`);
  }
});

test("?cached obeys use_cache, and refuses an invalid Cache-Control header", async () => {
  const path = "/v1/health/service/consul?cached";
  const bad = await agent.fetch("GET", path, undefined, { "Cache-Control": "max-age=soon" });
  assert.deepEqual([bad.status, bad.text], [400, "Invalid Cache-Control header."]);
  const good = await agent.fetch("GET", path, undefined, { "Cache-Control": "no-cache, Max-Age=5" });
  assert.equal(good.status, 200);
  const plain = await startTestAgent({ settings: { http_config: { use_cache: false } } });
  assert.equal((await plain.fetch("GET", path)).header("x-cache"), null);
  await plain.stop();
});

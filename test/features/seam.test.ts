import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { features } from "../../src/features/all.ts";
import { startTestAgent } from "../support/agent.ts";
import { elections } from "./example-feature.ts";

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

test("CONTRIBUTING.md shows the same example feature that the tests run", () => {
  assert.ok(read("../../CONTRIBUTING.md").includes(read("example-feature.ts").replaceAll("../../src/", "../../")));
});

test("the example feature is notified of a leader election, and its route enforces the declared permission", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  const agent = await startTestAgent({ features: [...features, elections], settings: { acl } });
  t.after(() => agent.stop());
  const allowed = await agent.fetch("GET", "/v1/operator/elections?token=root");
  assert.deepEqual([allowed.status, allowed.json()], [200, 1]);
  assert.equal((await agent.fetch("GET", "/v1/operator/elections")).status, 403);
  assert.ok(agent.agent.endpoints.has("elections.count"));
});

test("an agent without features stores keys and services, and serves no feature's routes", async (t) => {
  const agent = await startTestAgent({ features: [] });
  t.after(() => agent.stop());
  await agent.fetch("PUT", "/v1/kv/a", "1");
  assert.equal((await agent.fetch("GET", "/v1/kv/a?raw")).text, "1");
  await agent.fetch("PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service: { Service: "web" } });
  assert.equal((await agent.fetch("GET", "/v1/health/service/web")).json().length, 1);
  for (const path of ["history", "connect/ca/roots", "operator/backup", "operator/migration", "acl/auth-methods"])
    assert.equal((await agent.fetch("GET", `/v1/${path}`)).status, 404, path);
  for (const path of ["connect/intentions", "internal/ui/services"])
    assert.equal((await agent.fetch("GET", `/v1/${path}`)).status, 404, path);
});

// The served OpenAPI document. test/system/docs checks that it is up to date, and scripts/fuzz-api.ts that replies match it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";

test("an agent serves a valid OpenAPI document: references resolve and operation IDs are unique", async () => {
  const agent = await startTestAgent();
  const { text } = await agent.fetch("GET", "/v1/openapi.json").finally(agent.stop);
  const { openapi, components, paths } = JSON.parse(text);
  assert.equal(openapi, "3.1.0");
  for (const [reference, section, name] of text.matchAll(/"#\/components\/(\w+)\/(.*?)"/g))
    assert.ok(components[section][name], reference);
  const ids = text.match(/"operationId":"\w+"/g)!;
  assert.equal(new Set(ids).size, ids.length);
  const { properties } = paths["/v1/catalog/register"].put.requestBody.content["application/json"].schema;
  assert.deepEqual(properties.SkipNodeUpdate, { type: "boolean" });
  assert.ok(paths["/v1/snapshot"].put.requestBody.content["application/octet-stream"]);
  assert.deepEqual(components.schemas.HealthCheck.properties.Status.enum, ["critical", "passing", "warning"]);
});

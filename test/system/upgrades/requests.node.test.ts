// What the last release accepted is still accepted.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { hostFacts, runtimeFacts } from "../../../runtimes/node/host/facts.ts";
import { startTestAgent } from "../../support/agent.ts";
import { HEADERS, recordedRequests, SETTINGS } from "./recorded-requests.ts";

const platform = { host: { hostname: "n1", facts: hostFacts, runtime: runtimeFacts, memory: () => ({}) } };

test("the requests that 0.8.0 accepted are still accepted", async (t) => {
  const agent = await startTestAgent({ settings: SETTINGS, platform });
  t.after(() => agent.stop());
  // Some requests ask for the history of ten seconds ago.
  await agent.advance(12_000);
  const requests = recordedRequests("0.8.0");
  assert.ok(requests.length > 5000);
  const refused = [];
  for (const [method, path, body] of requests) {
    const { status, text } = await agent.fetch(method, path, body, HEADERS);
    if (status >= 300) refused.push(`${method} ${path} ${JSON.stringify(body)}: ${status} ${text}`);
  }
  assert.deepEqual(refused.slice(0, 20), []);
});

test("a discovery chain names the trust domain before the CA is first used", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  await agent.advance(2000);
  await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 80, Connect: { Native: true } });
  const chain = async () => (await agent.fetch("GET", "/v1/discovery-chain/web")).json().Chain.Targets;
  const before = await chain();
  const { TrustDomain } = (await agent.fetch("GET", "/v1/connect/ca/roots")).json();
  assert.equal(Object.values(before)[0].SNI, `web.default.dc1.internal.${TrustDomain}`);
  assert.deepEqual(await chain(), before);
});

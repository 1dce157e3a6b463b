// What a released version accepted is still accepted, unless that version got it wrong.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { hostFacts, runtimeFacts } from "../../../runtimes/node/host/facts.ts";
import { startTestAgent } from "../../support/agent.ts";
import { HEADERS, type Recorded, recordedRequests, settingsOf } from "./recorded-requests.ts";

/** The refusals that correct a wrong result of 0.1.0, as "path: message". What later ones accepted is never refused. */
const CORRECTED = [
  // It applied the request to the local catalog, the default namespace or its own datacenter.
  /cluster peering is not supported|Consul Enterprise feature|must provide PeerName/,
  /^\/v1\/coordinate\/update: No path to datacenter/,
  // It stored a record that Consul refuses too, and that could not move back there.
  /cannot unmarshal string into field Service\.\S*Proxy\.\S*Port of/,
  /Invalid Service Meta/,
  /^\/v1\/catalog\/register: .*\* (?:Ports\.|zone cannot|Port or SocketPath must be set for a Connect native)/,
  /^\/v1\/config: .*(?:TLSM\w+Version|Action|(?:Policy|Locality)\.Mode|MutualTLSMode|\* Protocol) must be one of/,
  /^\/v1\/config: .*(?:LoadBalancer\.|Limits\.|EnvoyExtensions\[0\]\.Name|Defaults\.PassiveHealthCheck\.)/,
  /^\/v1\/config: .*(?:\* Bad (?:Connect|Request)Timeout|can only be permissive)/,
];
const platform = { host: { hostname: "n1", facts: hostFacts, runtime: runtimeFacts, memory: () => ({}) } };

/** Leaves out the reads and the writes of new records that `earlier` has too, to save time. */
function beyond(requests: Recorded[], earlier: Recorded[]): Recorded[] {
  const shape = (request: Recorded): string => JSON.stringify(request).replaceAll(/"r\d+"/g, '"@"');
  const known = new Set(earlier.map(shape).filter((text) => text.startsWith('["GET"') || text.includes('"@"')));
  return requests.filter((request) => !known.has(shape(request)));
}

for (const version of ["0.1.0", "0.2.0", "fbef0ca0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"])
  test(`the requests that ${version} accepted are still accepted`, async (t) => {
    const agent = await startTestAgent({ settings: settingsOf(version), platform });
    t.after(() => agent.stop());
    // Some requests ask for the history of ten seconds ago.
    await agent.advance(12_000);
    const requests = recordedRequests(version);
    assert.ok(requests.length > 5000);
    const replayed = ["0.1.0", "0.2.0"].includes(version) ? requests : beyond(requests, recordedRequests("0.2.0"));
    const refused = [];
    for (const [method, path, body] of replayed) {
      const { status, text } = await agent.fetch(method, path, body, HEADERS);
      if (status < 300) continue;
      const refusal = `${path.split("?")[0]}: ${text.replaceAll(/\s+/g, " ")}`;
      if (version !== "0.1.0" || !CORRECTED.some((pattern) => pattern.test(refusal)))
        refused.push(`${method} ${path} ${JSON.stringify(body)}: ${status} ${text}`);
    }
    assert.deepEqual(refused.slice(0, 20), []);
  });

test("only a read of certificates raises the cluster's feature level", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  await agent.advance(2000);
  await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 80, Connect: { Native: true } });
  const reads = recordedRequests("0.2.0").flatMap(([method, path]) => (method === "GET" ? path.split("?")[0] : []));
  for (const path of new Set([...reads, "/v1/connect/ca/configuration"])) {
    if (path.endsWith("/ca/roots")) continue;
    await agent.fetch("GET", path);
    assert.equal(agent.agent.server.state.level, 1, path);
  }
  const chain = async () => (await agent.fetch("GET", "/v1/discovery-chain/web")).json().Chain.Targets;
  const before = await chain();
  const { TrustDomain } = (await agent.fetch("GET", "/v1/connect/ca/roots")).json();
  assert.equal(Object.values(before)[0].SNI, `web.default.dc1.internal.${TrustDomain}`);
  assert.deepEqual(await chain(), before);
});

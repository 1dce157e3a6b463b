// The names in a discovery chain end in the trust domain of the authority that the datacenter has now.
import assert from "node:assert/strict";
import { test } from "node:test";
import { manage, withServer } from "../../agent/acl/fixture.ts";
import type { TestAgent } from "../../support/agent.ts";

const ClusterID = "99999999-2222-3333-4444-555555555555";
const createAuthority = (server: TestAgent) =>
  manage(server, "PUT", "connect/ca/configuration", { Provider: "consul", Config: { ClusterID } });

test("a read that waits during a restore gets the restored trust domain", async () => {
  let snapshot!: Uint8Array;
  await withServer(
    async (other) => {
      await manage(other, "GET", "connect/ca/roots");
      snapshot = (await manage(other, "GET", "snapshot")).bytes;
    },
    { settings: { connect: { enabled: true, ca_config: { cluster_id: ClusterID } } } },
  );
  await withServer(async (server) => {
    await manage(server, "GET", "connect/ca/roots");
    assert.ok(!(await manage(server, "GET", "discovery-chain/api")).text.includes(ClusterID));
    const waiting = manage(server, "GET", "discovery-chain/api?index=1000&wait=1m");
    await server.settle();
    await manage(server, "PUT", "snapshot", snapshot);
    await server.advance(70_000);
    for (const { text } of [await waiting, await manage(server, "GET", "discovery-chain/api")])
      assert.ok(text.includes(`internal.${ClusterID}.consul`), text);
  });
});

test("a reply from before the authority was created is not reused", () =>
  withServer(async (server) => {
    for (let count = 0; count < 3; count++) await manage(server, "GET", "discovery-chain/api");
    await createAuthority(server);
    const { TrustDomain } = (await manage(server, "GET", "connect/ca/roots")).json();
    assert.equal(TrustDomain, `${ClusterID}.consul`);
    assert.ok((await manage(server, "GET", "discovery-chain/api")).text.includes(TrustDomain));
  }));

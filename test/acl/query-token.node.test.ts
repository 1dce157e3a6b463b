// Requests that a client agent sends on to another datacenter, by tokens that may not see that datacenter's catalog.
import assert from "node:assert/strict";
import { test } from "node:test";
import { queryFailover } from "../../src/agent/serving/failover-call.ts";
import { askedBy, newRequest } from "../../src/rpc/request.ts";
import { Cluster } from "../server/cluster.ts";
import { type TestBody, testConfig, type TestReply } from "../support/agent.ts";
import { NODE, ROOT, rulesOf } from "./filled-datacenter.ts";

test("a prepared query's token applies only to its failover, and a remote session needs only session:write", async () => {
  const tokens = { initial_management: ROOT, agent: ROOT, replication: ROOT };
  const { acl } = testConfig({ settings: { acl: { enabled: true, default_policy: "deny", tokens } } });
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { seed: 5, config: { acl, primaryDatacenter: "dc1" } });
  try {
    const client = await cluster.join("client", "dc1");
    await cluster.advance(10_000);
    const ask = (token: string, method: string, path: string, body?: TestBody): Promise<TestReply> =>
      cluster.run(client.fetch(method, `/v1/${path}`, body, { "X-Consul-Token": token }));
    await ask(ROOT, "PUT", "acl/policy", {
      Name: "p",
      Rules: rulesOf("node:hush:read service_prefix::read session_prefix::write"),
    });
    const { AccessorID, SecretID } = (await ask(ROOT, "PUT", "acl/token", { Policies: [{ Name: "p" }] })).json();
    for (const Service of ["web", "db"])
      await ask(ROOT, "PUT", "catalog/register?dc=dc2", { ...NODE, Service: { Service } });
    await ask(ROOT, "POST", "query", {
      Name: "q",
      Token: SecretID,
      Service: { Service: "web", Failover: { Datacenters: ["dc2"] } },
    });
    await cluster.advance(2000);
    assert.equal((await ask("", "GET", "query/q/execute?cached")).json().Nodes.length, 1);

    const [stored] = (await ask(ROOT, "GET", "query")).json();
    const query = { ...stored, Service: { ...stored.Service, Service: "db" } };
    for (const [named, expected] of [
      [{}, []],
      [{ idOrName: "q" }, ["web"]],
    ] as const) {
      const request = newRequest(queryFailover, { query, connect: false, stale: false, ...named }, askedBy(""));
      const { nodes } = await cluster.run(Promise.resolve(client.running!.agent.route.act(request)));
      assert.deepEqual(
        nodes.map(({ Service }) => Service.Service),
        expected,
      );
    }

    assert.equal((await ask(SecretID, "PUT", "session/create?dc=dc2")).status, 200);
    assert.equal((await ask("", "PUT", "session/create?dc=dc2")).status, 403);

    await ask(ROOT, "DELETE", `acl/token/${AccessorID}`);
    assert.equal((await ask("", "GET", "query/q/execute?cached")).status, 403);
  } finally {
    await cluster.stop();
  }
});

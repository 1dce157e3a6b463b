// Real agents and the typed client: deleting the token of a registration, and then restarting its agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";

const ROOT = "aaaaaaaa-0000-4000-8000-000000000001";

test("an app stays right through a rotation, and a signal does not cost a passing instance without a token", async (t) => {
  const acl = { enabled: true, default_policy: "deny" };
  const config = { acl: { ...acl, tokens: { initial_management: ROOT, agent: ROOT } } };
  const server = await startAgentProcess(toolCommand("node"), { config, token: ROOT });
  t.after(() => server.stop());
  const ask = async (method: string, path: string, body?: object) => {
    const init = { method, headers: { "X-Consul-Token": ROOT }, body: body ? JSON.stringify(body) : null };
    return (await fetch(`${server.base}/v1/${path}`, init)).json();
  };
  const shows = (name: string, status: string) =>
    eventually(`${name} is ${status}`, async () => (await ask("GET", `health/checks/${name}`))[0]?.Status === status);
  const ServiceIdentities = [{ ServiceName: "web" }, { ServiceName: "db" }];
  const old = await ask("PUT", "acl/token", { ServiceIdentities });
  const own = await ask("PUT", "acl/token", { NodeIdentities: [{ NodeName: "c1", Datacenter: "dc1" }] });
  const options = {
    role: "client",
    node: "c1",
    token: ROOT,
    group: true,
    config: { acl: { ...acl, tokens: { agent: own.SecretID } } },
    args: [`-retry-join=127.0.0.1:${server.ports["serf-lan"]}`],
  } as const;
  let agent = await startAgentProcess(toolCommand("node"), options);
  t.after(() => agent.stop());

  let token: string = old.SecretID;
  let status: "passing" | "critical" = "passing";
  const app = createClient({ address: agent.base, token: () => token });
  await app.agent.registerService({ Name: "db", Check: { TTL: "1h", Status: "passing" } });
  const web = await app.register({ Name: "web" }, { ttlMs: 3_600_000, background: false, check: () => status });
  await shows("web", "passing");
  token = (await ask("PUT", `acl/token/${old.AccessorID}/clone`, {})).SecretID;
  await ask("DELETE", `acl/token/${old.AccessorID}`);
  for (status of ["critical", "passing"] as const) {
    await web.beat();
    await shows("web", status);
  }

  await agent.interrupt();
  assert.match(agent.log(), /Stopping without leaving.*service=db/);
  agent = await startAgentProcess(toolCommand("node"), { ...options, after: agent });
  await eventually("both are in discovery", async () => {
    const lists = await Promise.all(["web", "db"].map((name) => ask("GET", `health/service/${name}?passing`)));
    return lists.flat().length === 2;
  });
  await web.close();
  await eventually("web is gone", async () => (await ask("GET", "catalog/service/web")).length === 0);
});

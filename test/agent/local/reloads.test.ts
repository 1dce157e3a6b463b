// A reload does not postpone the deadlines of an unchanged check, and a repeated registration does.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startTestAgent, type TestAgentOptions } from "../../support/agent.ts";

async function started(t: TestContext, options: TestAgentOptions) {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  const reload = () => agent.running.reload(agent.agent.config);
  return {
    agent,
    every2s: async (forMs: number, act: () => unknown = reload) => {
      for (let ms = 0; ms < forMs; ms += 2000) {
        await agent.advance(2000);
        await act();
      }
      await agent.settle();
    },
    health: async () => (await agent.fetch("GET", "/v1/health/checks/web")).json()[0],
  };
}

const inFile = (check: object) => ({ settings: { services: [{ name: "web", check }] } });

test("a TTL check in a file expires on time while the agent reloads every 2 s", async (t) => {
  const { agent, every2s, health } = await started(t, inFile({ ttl: "9s" }));
  await agent.fetch("PUT", "/v1/agent/check/pass/service:web?note=fine");
  await every2s(8000);
  assert.equal((await health()).Status, "passing");
  await every2s(2000);
  const { Status, Output } = await health();
  assert.equal(Status, "critical");
  assert.match(Output, /^TTL expired.*fine/);
});

for (const path of ["service", "check"])
  test(`registering a ${path} again renews its TTL, and a reload does not`, async (t) => {
    const { agent, every2s, health } = await started(t, {});
    const Check = { TTL: "9s", Status: "passing" };
    const body = path === "service" ? { Name: "web", Check } : { Name: "beat", ServiceID: "web", ...Check };
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web" });
    await every2s(30_000, () => agent.fetch("PUT", `/v1/agent/${path}/register`, body));
    await every2s(8000);
    assert.equal((await health()).Status, "passing");
    await every2s(2000);
    assert.equal((await health()).Status, "critical");
  });

test("reloads starve neither the runs of a check nor the removal of its service", async (t) => {
  const check = { http: "http://127.0.0.1:1/", interval: "10s", deregister_critical_service_after: "1m" };
  const platform = { fetch: async () => new Response("down", { status: 500 }) };
  const { agent, every2s } = await started(t, { ...inFile(check), platform });
  const removals: string[] = [];
  agent.agent.local.state.subscribe((change) => change.type === "service-removed" && removals.push(change.id));
  await every2s(102_000);
  assert.deepEqual(removals, ["web"]);
});

test("an app that registers again after a crash has the whole time to recover", async (t) => {
  const { agent, health } = await started(t, {});
  const service = { Name: "web", Check: { TTL: "5s", DeregisterCriticalServiceAfter: "1m" } };
  for (let start = 0; start < 3; start += 1) {
    await agent.fetch("PUT", "/v1/agent/service/register", service);
    await agent.advance(60_000);
    assert.equal((await health()).Status, "critical");
  }
  await agent.advance(40_000);
  assert.equal(await health(), undefined);
});

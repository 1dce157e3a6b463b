// A real Envoy with the configuration of `xds bootstrap -envoy`: over gRPC, and polling an agent and a Worker.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test, type TestContext } from "node:test";
import { bundle, LocalWorker } from "../../../runtimes/cloudflare/local-worker.ts";
import { envoyUnavailable, startEnvoy } from "../../../support/envoy.ts";
import { freePorts } from "../../../support/ports.ts";
import { childEnvironment, startAgentProcess, toolCommand } from "../../../support/process.ts";

const TOKEN = "11111111-2222-3333-4444-555555555555";
const skip = envoyUnavailable();

function xds(base: string, ...words: string[]): string {
  const [program, ...args] = toolCommand("node") as [string, ...string[]];
  const env = childEnvironment({ CONSUL_HTTP_ADDR: base, CONSUL_HTTP_TOKEN: TOKEN });
  return execFileSync(program, [...args, "xds", ...words], { env, encoding: "utf8" });
}

/** Envoy follows a new instance, and keeps both when the source stops. */
async function follows(t: TestContext, base: string, flags: string[], whileUp: () => Promise<unknown>) {
  const service = `api${flags.join("")}`;
  const register = async (Port: number) => {
    const body = JSON.stringify({
      Node: "x",
      Address: "127.0.0.1",
      Service: { ID: service + Port, Service: service, Port },
    });
    const reply = await fetch(`${base}/v1/catalog/register`, {
      method: "PUT",
      body,
      headers: { "x-consul-token": TOKEN },
    });
    assert.equal(await reply.text(), "true");
  };
  await register(1);
  const envoy = await startEnvoy(
    JSON.parse(xds(base, "bootstrap", "-envoy", `-token=${TOKEN}`, ...flags, service).replace('"5s"', '"0.1s"')),
  );
  t.after(() => envoy.stop());
  const stat = (name: string) => `cluster.${service}.${name}`;
  await envoy.until(stat("membership_healthy"), (count) => count === 1);
  await register(2);
  await envoy.until(stat("membership_healthy"), (count) => count === 2);
  if (flags.includes("-poll")) {
    const attempts = await envoy.stat(stat("update_attempt"));
    await envoy.until(stat("update_attempt"), (count) => count > attempts + 2);
    assert.equal(await envoy.stat(stat("update_success")), 2, "an unchanged list is not sent again");
  }
  await whileUp();
  assert.deepEqual(await envoy.rejections(), []);
  return async () => {
    await envoy.until(stat("update_failure"), (count) => count > 0);
    assert.equal(await envoy.stat(stat("membership_healthy")), 2);
  };
}

test("Envoy gets an agent's instances over gRPC and by polling, with a token", { skip }, async (t) => {
  const [port] = await freePorts(1);
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, agent: TOKEN } };
  const agent = await startAgentProcess(toolCommand("node"), {
    token: TOKEN,
    config: { acl },
    args: [`-grpc-port=${port}`],
  });
  t.after(() => agent.stop());
  const status = async () =>
    assert.match(xds(agent.base, "status"), /envoy +envoy +- +127\.0\.0\.1 +envoy 1\.\d+.* accepted/);
  const checks = [await follows(t, agent.base, [], status), await follows(t, agent.base, ["-poll"], async () => {})];
  await agent.stop();
  for (const keepsInstances of checks) await keepsInstances();
});

test("Envoy polls a Worker with its secret", { skip }, async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(), bindings: { PROCONSUL_TOKEN: TOKEN } });
  t.after(() => worker.stop());
  const keepsInstances = await follows(t, worker.base, ["-poll"], async () => {
    const body = JSON.stringify({ resource_names: ["api-poll"] });
    assert.equal((await fetch(`${worker.base}/v3/discovery:endpoints`, { method: "POST", body })).status, 403);
    assert.equal(xds(worker.base, "status", "-format=json").trim(), "[]");
    assert.deepEqual(JSON.parse(xds(worker.base, "status", "-service=api", "-format=json")).Agents, []);
  });
  await worker.stop();
  await keepsInstances();
});

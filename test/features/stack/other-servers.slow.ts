// `plan` and `apply` against a real Consul, a Worker and a released version, and as a program on each runtime.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { consulOnPath } from "../../../scripts/compare-consul/agents.ts";
import { Transport } from "../../../src/client/transport.ts";
import { bundle, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { eventually } from "../../support/eventually.ts";
import { runtimeCommand, RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import { Machine } from "../init/machines.ts";
import { assertProperties, seedsFrom } from "./datacenter.ts";

const token = "7f1d5c7e-0a51-4c0e-9d0b-3f4a6b8c2d10";
const acl = (field: string) => ({ enabled: true, default_policy: "deny", tokens: { [field]: token, agent: token } });
const SEEDS = seedsFrom(100, Number(process.env["STACK_SEEDS"] ?? 6));
const version = consulOnPath();

async function whenReady(api: Transport): Promise<Transport> {
  const isReady = () =>
    api.read<unknown[]>("health/service/consul").then(
      ({ value }) => value.length > 0,
      () => false,
    );
  await eventually("the server in the catalog", isReady);
  return api;
}

test("random stacks go over each other in Consul", { skip: version === null && "there is no consul" }, async (t) => {
  const isOld = Number(/ v1\.(\d+)/.exec(version!)![1]) < 14;
  const config = { acl: acl(isOld ? "master" : "initial_management"), disable_update_check: true };
  const consul = await startAgentProcess(["consul"], {
    config: { ...config, ...(!isOld && { ports: { grpc_tls: -1 } }) },
    token,
  });
  t.after(() => consul.stop());
  await assertProperties(await whenReady(new Transport({ address: consul.base, token })), SEEDS, isOld);
});

test("random stacks go over each other in 0.8.0", async (t) => {
  const command = [...runtimeCommand("node"), releasedTool()];
  const old = await startAgentProcess(command, { config: { acl: acl("initial_management") }, token });
  t.after(() => old.stop());
  await assertProperties(await whenReady(new Transport({ address: old.base, token })), SEEDS);
});

test("random stacks go over each other in a Worker", async (t) => {
  const worker = await LocalWorker.start({
    code: await bundle(),
    bindings: { CONFIG: JSON.stringify({ acl: acl("initial_management") }) },
  });
  t.after(() => worker.stop());
  const fetch = (url: string, init: RequestInit) => worker.fetch(url.replace(/^.*?\/v1\//, "/v1/"), init);
  await assertProperties(await whenReady(new Transport({ token, fetch })), SEEDS);
});

for (const runtime of RUNTIMES)
  test(`the program applies a typed folder, and shows what a second plan would do, on ${runtime}`, async (t) => {
    const agent = await startAgentProcess(toolCommand("node"), { config: { acl: acl("initial_management") }, token });
    t.after(() => agent.stop());
    const machine = await Machine.create(t, "laptop", runtime);
    machine.ports["http"] = agent.ports["http"]!;
    const type = async (line: string, wanted = 0): Promise<string> => {
      const { code, out, err } = await machine.run(line.split(" "), { env: { CONSUL_HTTP_TOKEN: token } });
      assert.equal(code, wanted, out + err);
      return out;
    };
    const write = (level: string, more: object[]): void => {
      const config = JSON.stringify([{ Kind: "service-defaults", Name: "web", Protocol: "http" }, ...more]);
      const policies = JSON.stringify([{ Name: "p", Rules: `key "a" { policy = "${level}" }` }]);
      const module = `export default (env: string) => ({ keys: { env }, config: ${config}, policies: ${policies} });`;
      writeFileSync(join(machine.dir, "infra/proconsul.config.ts"), module);
    };
    mkdirSync(join(machine.dir, "infra"));
    write("write", []);
    await type("apply infra -env live -yes");
    await type("plan infra -env live -detailed-exitcode");
    assert.equal(await type("kv get env"), "live\n");

    await type("acl token create -policy-name p");
    await type("kv put env by-hand");
    write("read", [{ Kind: "service-router", Name: "web", Routes: [{ Destination: { Service: "web" } }] }]);
    const shown = await type("plan infra -env live", 1);
    for (const words of [/1 token loses/, /Changed by hand/, /requests/]) assert.match(shown, words);
  });

import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import type { Platform } from "../../../src/platform.ts";
import { startTestAgent, type TestAgent, testConfig } from "../../support/agent.ts";

const DOCKER = { name: "docker", docker_container_id: "web", args: ["true"], interval: "1s" };
const CHECKS = [
  DOCKER,
  { name: "os", os_service: "nginx", interval: "1s" },
  { name: "udp", udp: "a:1", interval: "1s" },
];
const RESULTS = ["docker: web true 30000", "os_service: nginx 30000", "udp: a:1 10000"];

const platform: Pick<Platform, "systemCheck"> = {
  async systemCheck(spec) {
    const target =
      spec.kind === "docker"
        ? `${spec.container} ${spec.args.join()}`
        : spec.kind === "udp"
          ? spec.address
          : spec.service;
    return { status: "passing", output: `${target} ${spec.timeoutMs}` };
  },
};

async function resultsOf(agent: TestAgent) {
  await agent.advance(2000);
  const checks = Object.values<Record<string, string>>((await agent.fetch("GET", "/v1/agent/checks")).json());
  await agent.stop();
  return checks.map(({ Type, Output }) => `${Type}: ${Output}`).sort();
}

test("UDP, Docker and OS service checks from config files run, or report that the runtime lacks support", async () => {
  const settings = { checks: CHECKS, enable_local_script_checks: true };
  assert.deepEqual(await resultsOf(await startTestAgent({ settings, platform })), RESULTS);
  assert.equal(
    (await resultsOf(await startTestAgent({ settings })))[2],
    "udp: udp checks cannot be run on this runtime",
  );
});

test("system checks survive a restart, but Docker checks do so only if scripts are still enabled", async () => {
  const options = { platform, blobs: new MemoryBlobs(), flags: ["-server", "-bootstrap", "-data-dir=unused"] };
  const settings = { enable_script_checks: true };
  const first = await startTestAgent({ ...options, settings });
  for (const check of CHECKS) assert.equal((await first.fetch("PUT", "/v1/agent/check/register", check)).status, 200);
  await first.stop();
  assert.deepEqual(await resultsOf(await startTestAgent({ ...options, settings })), RESULTS);
  assert.deepEqual(await resultsOf(await startTestAgent(options)), RESULTS.slice(1));
});

test("a Docker check needs the same settings as a script check", async () => {
  assert.throws(() => testConfig({ settings: { check: DOCKER } }), /Scripts are disabled/);
  const agent = await startTestAgent({ settings: { enable_local_script_checks: true }, platform });
  for (const [kind, body] of [
    ["check", DOCKER],
    ["service", { name: "web", check: DOCKER }],
  ] as const)
    assert.match((await agent.fetch("PUT", `/v1/agent/${kind}/register`, body)).text, /disabled .* from remote calls/);
  assert.deepEqual(await resultsOf(agent), []);
});

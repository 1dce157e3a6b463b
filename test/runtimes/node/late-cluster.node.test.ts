// `-dev -retry-join` starts before the agent that it is to join, as in a Compose file.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { eventually } from "../../support/eventually.ts";
import {
  type AgentProcess,
  type RuntimeName,
  RUNTIMES,
  startAgentProcess,
  toolCommand,
} from "../../support/process.ts";
import { agentPorts } from "../../support/subprocess.ts";

const get = (agent: AgentProcess, path: string): Promise<string> =>
  fetch(`${agent.base}/v1/${path}`).then(
    (response) => response.text(),
    () => "",
  );

async function put(agent: AgentProcess, path: string, body: string): Promise<void> {
  assert.equal((await fetch(`${agent.base}/v1/${path}`, { method: "PUT", body })).status, 200);
}

/** The early agent has bootstrapped its own group when this returns. */
async function early(t: TestContext, runtime: RuntimeName) {
  const ports = await agentPorts();
  const args = [`-retry-join=127.0.0.1:${ports["serf-lan"]}`];
  const dev = await startAgentProcess(toolCommand(runtime), { node: "early", args });
  t.after(() => dev.stop());
  const startTarget = async (): Promise<AgentProcess> => {
    const after = { dir: mkdtempSync(join(tmpdir(), "proconsul-agent-")), ports };
    const durable = { role: "client", args: ["-server", "-bootstrap-expect=1"] } as const;
    const target = await startAgentProcess(toolCommand("node"), { node: "late", after, ...durable });
    t.after(() => target.stop());
    return target;
  };
  return { dev, startTarget };
}

for (const runtime of RUNTIMES)
  test(`on ${runtime}, it joins the late server with its services, and that server outlives it`, async (t) => {
    const { dev, startTarget } = await early(t, runtime);
    await put(dev, "agent/service/register", '{"Name":"web"}');
    const target = await startTarget();
    await put(target, "kv/a", "late");
    await eventually("it has the server's key", async () => (await get(dev, "kv/a?raw")) === "late");
    await eventually("its service is there", async () => (await get(target, "catalog/service/web")).includes("early"));
    await dev.kill();
    await put(target, "kv/b", "1");
  });

test("a signal between its two runs reaches the second", async (t) => {
  const { dev, startTarget } = await early(t, "node");
  await put(dev, "agent/maintenance?enable=true", "");
  const starting = startTarget();
  await eventually("it starts afresh", () => dev.log().includes("starts afresh"));
  process.kill(dev.pid!, "SIGHUP");
  const target = await starting;
  await eventually("it has joined", async () => (await get(target, "health/node/early")).includes("_node_maintenance"));
  await eventually("it has had the signal", () => dev.log().includes("hangup"));
});

test("one that has taken a write keeps it, and says why it stays apart", async (t) => {
  const { dev, startTarget } = await early(t, "node");
  await put(dev, "kv/a", "early");
  await startTarget();
  await eventually("it says so", () => dev.log().includes("this -dev server has taken writes"));
  assert.equal(await get(dev, "kv/a?raw"), "early");
});

test("it also keeps a write whose path only begins like a registration", async (t) => {
  const { dev, startTarget } = await early(t, "node");
  const path = "/v1/agent/service/../../kv/a";
  const sent = request({ host: "127.0.0.1", port: dev.ports["http"], method: "PUT", path, agent: false });
  const [response] = await once(sent.end("early"), "response");
  assert.equal(response.resume().statusCode, 200);
  await startTarget();
  await eventually("it has decided", () => dev.log().includes("an agent now answers"));
  assert.doesNotMatch(dev.log(), /starts afresh/);
  assert.equal(await get(dev, "kv/a?raw"), "early");
});

// A server that is told to stop answers its blocking queries first, as Consul does.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import {
  type AgentProcess,
  type RuntimeName,
  RUNTIMES,
  startAgentProcess,
  toolCommand,
} from "../../support/process.ts";

const PATHS = ["kv/a?raw", "kv/a?stale", "kv/a?consistent", "health/service/web?passing", "health/service/web?cached"];

async function start(t: TestContext, runtime: RuntimeName, node: string, ...args: string[]): Promise<AgentProcess> {
  const config = { performance: { leave_drain_time: "1ms" } };
  const role = args.length === 0 ? "server" : "client";
  const agent = await startAgentProcess(toolCommand(runtime), { role, node, args, config });
  t.after(() => agent.stop());
  return agent;
}

async function assertAnswers({ base, pid }: AgentProcess, how: string): Promise<void> {
  const blocked = async (): Promise<number> => {
    const text = await (await fetch(`${base}/v1/agent/metrics?format=prometheus`)).text();
    return Number(/^consul_rpc_queries_blocking (\d+)/m.exec(text)![1]);
  };
  const get = async (path: string) => {
    const reply = await fetch(`${base}/v1/${path}`);
    return { status: reply.status, body: await reply.text() };
  };
  // An empty list would wake for any change to the catalog.
  const service = { Node: "other", Address: "127.0.0.1", Service: { Service: "web" } };
  await fetch(`${base}/v1/catalog/register`, { method: "PUT", body: JSON.stringify(service) });
  await fetch(`${base}/v1/kv/a`, { method: "PUT", body: "1" });
  const index = (await fetch(`${base}/v1/kv/a?consistent`)).headers.get("x-consul-index");
  const before = await Promise.all(PATHS.map(get));
  assert.ok(before.every(({ status }) => status === 200));
  const others = await blocked();
  const replies = Promise.all(PATHS.map((path) => get(`${path}&index=${index}`).catch(String)));
  await eventually("the queries wait", async () => (await blocked()) >= others + PATHS.length);
  if (how === "leave") await fetch(`${base}/v1/agent/leave`, { method: "PUT" });
  else process.kill(pid!, how);
  assert.deepEqual(await replies, before);
}

for (const runtime of RUNTIMES)
  test(`a single server on ${runtime} answers its blocking queries on SIGTERM`, async (t) =>
    assertAnswers(await start(t, runtime, "n1", "-server", "-bootstrap"), "SIGTERM"));

for (const how of ["SIGINT", "leave"])
  test(`a development agent answers its blocking queries on ${how}`, async (t) =>
    assertAnswers(await start(t, "node", "n1"), how));

for (const role of ["leader", "follower"] as const)
  test(`a ${role} answers its blocking queries on SIGTERM`, async (t) => {
    const leader = await start(t, "node", "n1", "-server", "-bootstrap");
    const follower = await start(t, "node", "n2", "-server", `-retry-join=127.0.0.1:${leader.ports["serf-lan"]}`);
    await assertAnswers({ leader, follower }[role], "SIGTERM");
  });

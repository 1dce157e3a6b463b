// Read replicas as real processes on one machine, on every runtime, and beside a server of a released version.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import type { RuntimeName } from "../../support/process.ts";
import { releasedTool } from "../upgrades/released.ts";
import { GroupProcesses, LOOPBACK, ServerProcess } from "./group.ts";

const WAIT_MS = 90_000;

test("read replicas join a voter of 0.8.0, and serve a client agent's reads after its upgrade", async (t) => {
  const words = ["-hcl", 'autopilot { server_stabilization_time = "1ms" }'];
  const group = await GroupProcesses.start(["node"], { tool: releasedTool(), words });
  const voter = group.servers[0]!;
  const others: ServerProcess[] = [];
  t.after(async () => {
    await Promise.all(others.map((agent) => agent.signal("SIGKILL")));
    await group.stop();
  });
  const start = async (name: string, runtime: RuntimeName, more: string[]): Promise<ServerProcess> => {
    const [http, server, serf] = (await freePorts(3)) as [number, number, number];
    const flags = `agent -node=${name} -bind=127.0.0.1 -dns-port=-1 -serf-wan-port=-1 -http-port=${http} -server-port=${server} -serf-lan-port=${serf}`;
    const all = [
      ...flags.split(" "),
      `-retry-join=${voter.serfAddress}`,
      `-data-dir=${join(group.dir, name)}`,
      ...more,
    ];
    const agent = new ServerProcess(name, runtime, LOOPBACK, { http, server, serf }, all, null);
    others.push(agent);
    agent.start();
    return agent;
  };
  const get = async (agent: ServerProcess, path: string): Promise<string> =>
    (await agent.send("GET", `/v1/${path}`).catch(() => null))?.text ?? "";
  const until = (what: string, holds: () => boolean | Promise<boolean>): Promise<unknown> =>
    eventually(what, holds).catch((error: Error) =>
      assert.fail([error.message, group.logs(), ...others.map(({ log }) => log)].join("\n")),
    );
  const replicas: ServerProcess[] = [];
  for (const runtime of ["node", "bun", "deno"] as const)
    replicas.push(await start(runtime, runtime, ["-server", "-read-replica"]));
  const client = await start("client", "bun", []);

  await until("it writes", async () => (await client.send("PUT", "/v1/kv/a", "0").catch(() => null))?.status === 200);
  assert.equal(await get(client, "kv/a?raw"), "0");
  for (const replica of replicas)
    await until(`${replica.name} has joined`, async () => Number((await replica.raft())?.applied_index) > 0);

  await voter.signal("SIGTERM");
  voter.tool = toolFile();
  voter.start();
  for (const replica of replicas) {
    await until(
      `${replica.name} answers`,
      async () => (await get(replica, "kv/a?raw")) !== "" && (await replica.raft())?.applied_index !== "0",
    );
    await until("it forwards", async () => (await replica.send("PUT", "/v1/kv/a", replica.name)).status === 200);
    for (const mode of ["", "&consistent"]) assert.equal(await get(replica, `kv/a?raw${mode}`), replica.name);
  }
  const state = async () => JSON.parse(await get(voter, "operator/autopilot/state"));
  await until("all are healthy", async () => (await state()).Healthy && (await state()).ReadReplicas.length === 3);
  assert.equal((await state()).Voters.length, 1);

  const blocked = async (agent: ServerProcess): Promise<boolean> =>
    JSON.parse(await get(agent, "agent/self")).Stats.runtime.blocked_queries !== "0";
  const [{ ModifyIndex }] = JSON.parse(await get(client, "kv/a"));
  const watching = client.send("GET", `/v1/kv/a?raw&index=${ModifyIndex}`, undefined, WAIT_MS);
  watching.catch(() => {});
  await until("it blocks at a read replica", async () => (await Promise.all(replicas.map(blocked))).includes(true));
  for (const replica of replicas) await replica.signal("SIGKILL");
  assert.equal((await client.send("PUT", "/v1/kv/a", "last")).text, "true");
  assert.equal((await watching).text, "last");
});

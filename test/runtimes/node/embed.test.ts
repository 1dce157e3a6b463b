import assert from "node:assert/strict";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { startAgent } = (await import(
  `../../../runtimes/${runtime}/index.ts`
)) as typeof import("../../../runtimes/node/index.ts");

const dir = temporaryDir();
after(() => dir.remove());

/** Holds a free port until `close`. */
async function takePort(): Promise<{ port: number; close(): Promise<unknown> }> {
  const server = createServer();
  const [port = 0] = await freePorts(1);
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return { port, close: () => new Promise((done) => server.close(done)) };
}

test("an embedded agent persists its data, and locks the data directory against other agents", async () => {
  const dataDir = join(dir.path, "kept/below");
  const signals = process.listenerCount("SIGINT");
  const first = await startAgent({ dataDir });
  await (await first.client.lock("leader")).release();
  await first.client.kv.put("a", "1");
  await first.client.agent.registerService({ Name: "web", Port: 80 });
  assert.equal(process.listenerCount("SIGINT"), signals);
  await assert.rejects(startAgent({ dataDir }), /in use|another agent/i);
  // A second agent on the default ports would fail if the first had opened them.
  await (await startAgent({ dataDir: join(dir.path, "beside") })).close();
  await first.close();
  assert.equal(await first.closed, 0);
  await using second = await startAgent({ dataDir });
  assert.equal(await (await second.fetch("/v1/kv/a?raw")).text(), "1");
  assert.deepEqual(Object.keys((await second.client.agent.services()).value), ["web"]);
});

test("an embedded agent opens the given port, and unlocks the data directory after a failed start", async () => {
  const taken = await takePort();
  const options = { dataDir: join(dir.path, "port"), config: { ports: { http: taken.port } } };
  await assert.rejects(startAgent(options), new RegExp(String(taken.port)));
  await taken.close();
  const agent = await startAgent({ ...options, flags: ["-datacenter=eu"] });
  const url = `http://127.0.0.1:${taken.port}/v1/catalog/datacenters`;
  assert.deepEqual(await (await fetch(url)).json(), ["eu"]);
  await agent.close();
  await assert.rejects(fetch(url));
});

test("an embedded agent finishes a write that has begun before it closes", async () => {
  const dataDir = join(dir.path, "drain");
  const agent = await startAgent({ dataDir });
  const write = agent.fetch("/v1/kv/a", { method: "PUT", body: "1" });
  const query = assert.rejects(agent.fetch("/v1/kv/b?index=1000"), /the agent is closed/);
  const [reply] = await Promise.all([write, query, agent.close()]);
  assert.equal(await reply.json(), true);
});

test("a leave request stops an embedded agent, but not the host program", async () => {
  const config = { performance: { leave_drain_time: "0s" } };
  const agent = await startAgent({ dataDir: join(dir.path, "leave"), config });
  assert.equal((await agent.fetch("/v1/agent/leave", { method: "PUT" })).status, 200);
  assert.equal(await agent.closed, 0);
  await assert.rejects(agent.fetch("/v1/status/leader"), /the agent is closed/);
});

test("an embedded agent rejects invalid options with an error that explains the fix", async () => {
  const dataDir = join(dir.path, "wrong");
  await assert.rejects(startAgent(undefined as never), /needs a dataDir/);
  await assert.rejects(startAgent({ dataDir, config: { datacentre: "eu" } }), /datacentre/);
  await assert.rejects(startAgent({ dataDir, flags: ["-no-such-flag"] }), /no-such-flag/);
  for (const config of [{ server: false }, { bootstrap_expect: 3 }, { retry_join: ["127.0.0.1:1"] }])
    await assert.rejects(startAgent({ dataDir, config }), /pass `cluster: true`/);
});

test("an embedded client agent with the cluster option joins a server, and leaves on close", async () => {
  const taken = await Promise.all([takePort(), takePort(), takePort()]);
  await Promise.all(taken.map(({ close }) => close()));
  const [server, lan, otherLan] = taken.map(({ port }) => port);
  const start = (name: string, ports: object, more: object) =>
    startAgent({
      dataDir: join(dir.path, name),
      cluster: true,
      config: {
        node_name: name,
        bind_addr: "127.0.0.1",
        log_level: "error",
        retry_interval: "100ms",
        performance: { raft_multiplier: 1, leave_drain_time: "0s" },
        gossip_lan: { gossip_interval: "20ms" },
        ports: { http: -1, dns: -1, serf_wan: -1, ...ports },
        ...more,
      },
    });
  // Leaving takes three seconds, and is the same code on each runtime.
  const leaves = runtime === "node";
  await using one = await start("one", { server, serf_lan: lan }, { server: true, bootstrap: true });
  await using two = await start(
    "two",
    { serf_lan: otherLan },
    { retry_join: [`127.0.0.1:${lan}`], leave_on_terminate: leaves },
  );
  await eventually("the client agent writes", () => two.client.kv.put("a", "1").catch(() => false));
  assert.equal(await (await one.fetch("/v1/kv/a?raw")).text(), "1");
  await two.close();
  const members = (await (await one.fetch("/v1/agent/members")).json()) as { Name: string; Status: number }[];
  assert.equal(members.find(({ Name }) => Name === "two")?.Status, leaves ? 3 : 1);
});

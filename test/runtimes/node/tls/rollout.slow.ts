// The procedures of docs/operating/tls.md, under constant writes: a datacenter of version 0.8.0 moves to verified TLS,
// and then to another authority. No write may be refused or lost.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../../support/built.ts";
import { pace } from "../../../support/eventually.ts";
import { eventually, RUNTIMES, temporaryDir } from "../../../support/process.ts";
import { type TestAuthority, testAuthority } from "../../../support/test-authority.ts";
import { releasedTool } from "../../../system/upgrades/released.ts";
import { ConfiguredAgent } from "./agent-process.ts";

/** Writes new keys through one agent, without retries. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly failures: string[] = [];
  readonly #agent: ConfiguredAgent;
  #isOn = false;
  #running: Promise<void> = Promise.resolve();

  constructor(agent: ConfiguredAgent) {
    this.#agent = agent;
  }

  start(): void {
    this.#isOn = true;
    this.#running = this.#run();
  }

  stop(): Promise<void> {
    this.#isOn = false;
    return this.#running;
  }

  async #run(): Promise<void> {
    while (this.#isOn) {
      const key = `w/${this.#agent.name}/${this.acknowledged.length + this.failures.length}`;
      const outcome = await this.#agent.send("PUT", `/v1/kv/${key}?cas=0`, "x").then(({ text }) => text.trim(), String);
      if (outcome === "true") this.acknowledged.push(key);
      else this.failures.push(`${key}: ${outcome}`);
      await pace(15);
    }
  }
}

test("a running datacenter can enable TLS and rotate its CA", { timeout: 600_000 }, async (t) => {
  const { path: dir, remove } = temporaryDir();
  const servers = await Promise.all(RUNTIMES.map((runtime) => ConfiguredAgent.create(dir, runtime, runtime)));
  const client = await ConfiguredAgent.create(dir, "client", "node");
  const agents = [...servers, client];
  const writers = new Map(agents.map((agent) => [agent, new Writer(agent)]));
  const stopWriters = () => Promise.all([...writers.values()].map((writer) => writer.stop()));
  t.after(() => Promise.all([stopWriters(), ...agents.map((agent) => agent.signal("SIGKILL"))]).then(remove));

  const progress = async (): Promise<void> => {
    for (const { acknowledged, failures } of writers.values()) {
      const goal = acknowledged.length + 5;
      await eventually("more writes", () => acknowledged.length >= goal || failures.length > 0);
      assert.deepEqual(failures, []);
    }
  };
  const restart = async (agent: ConfiguredAgent): Promise<void> => {
    await writers.get(agent)!.stop();
    await agent.signal("SIGTERM");
    agent.tool = toolFile();
    agent.start();
    await agent.answers("/v1/catalog/nodes?consistent");
    await agent.answers("/v1/operator/autopilot/health", /"FailureTolerance":\s*1/);
    writers.get(agent)!.start();
  };
  const reload = (agent: ConfiguredAgent) => agent.reload();
  const round = async (
    members: ConfiguredAgent[],
    apply: typeof restart,
    signer: TestAuthority,
    internal_rpc: object,
  ) => {
    for (const agent of members) {
      const { files } = await signer.issue(`${agent === client ? "client" : "server"}.dc1.consul`);
      await apply(agent.configure({ tls: { defaults: files, internal_rpc } }));
      await progress();
    }
  };

  const retry_join = servers.map(({ serfAddress }) => serfAddress);
  for (const agent of agents) {
    agent.tool = releasedTool();
    agent
      .configure({
        retry_join,

        ...(agent === client ? {} : { server: true, bootstrap_expect: 3 }),
      })
      .start();
  }
  for (const agent of agents) await agent.answers("/v1/operator/autopilot/health", /"FailureTolerance":\s*1/);
  for (const writer of writers.values()) writer.start();

  const first = await testAuthority(dir);
  const second = await testAuthority(dir);
  const outgoing = { verify_server_hostname: true };
  const strict = { ...outgoing, verify_incoming: true, verify_gossip: true };
  await round(servers, restart, first, {});
  await round(servers, reload, first, outgoing);
  await round([client], restart, first, outgoing);
  await round(agents, reload, first, strict);

  const both = join(dir, "both.pem");
  writeFileSync(both, first.pem + second.pem);
  await round(agents, reload, first, { ...strict, ca_file: both });
  await round(agents, reload, second, { ...strict, ca_file: both });
  await round(agents, reload, second, strict);
  await round(servers, restart, second, strict);

  await stopWriters();
  assert.deepEqual(
    [...writers.values()].flatMap(({ failures }) => failures),
    [],
  );
  const written = [...writers.values()].flatMap(({ acknowledged }) => acknowledged).sort();
  for (const agent of agents)
    assert.deepEqual(JSON.parse((await agent.send("GET", "/v1/kv/w/?keys&consistent")).text), written);
  for (const { serverAddress, log } of servers) {
    assert.doesNotMatch(log, /refuses the (caller|member)/);
    assert.equal((await fetch(`http://${serverAddress}/rpc/1/ping`, { method: "POST" })).status, 496);
  }
  t.diagnostic(`${written.length} writes`);
});

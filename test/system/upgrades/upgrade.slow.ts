// Upgrades a datacenter from 0.8.0 one agent at a time, then downgrades two servers. It starts held at format 5.
// Clients write to every agent throughout.
// Runner: every change
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventuallyWorks, pace } from "../../support/eventually.ts";
import { assertInTime } from "../../support/time-bounds.ts";
import { GroupProcesses, LOOPBACK, ServerProcess } from "../clusters/group.ts";
import { HttpConnection } from "../clusters/http-connection.ts";
import { freePorts } from "../../support/ports.ts";
import { releasedTool } from "./released.ts";

/**
 * The longest allowed gap between an agent's acknowledged writes. A leader change takes about a second, and the rest
 * allows for a busy machine. It stays below the 15 s timeout that a call between incompatible agents would hit.
 */
const GAP_MAX_MS = 12_000;
const PAUSE_MS = 10;

/** Writes numbered keys to one agent, each once, and records which were acknowledged. */
class Writer {
  readonly name: string;
  readonly acknowledged: string[] = [];
  longestGapMs = 0;
  #isOver = false;
  readonly #port: number;
  #ended: Promise<void> = Promise.resolve();
  /** Set while the agent itself is down, so that the gap does not count. */
  isPaused = false;

  constructor({ name, httpPort }: ServerProcess) {
    this.name = name;
    this.#port = httpPort;
  }

  start(): this {
    this.#ended = this.#run();
    return this;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#ended;
  }

  async #run(): Promise<void> {
    let connection = new HttpConnection(this.#port, "127.0.0.1");
    let lastMs = performance.now();
    for (let i = 0; !this.#isOver; i += 1) {
      const key = `upgrade/${this.name}/${i}`;
      try {
        const { status } = await connection.send("PUT", `/v1/kv/${key}`, key);
        if (status === 200) {
          this.acknowledged.push(key);
          if (!this.isPaused) this.longestGapMs = Math.max(this.longestGapMs, performance.now() - lastMs);
          lastMs = performance.now();
        }
      } catch {
        connection.close();
        connection = new HttpConnection(this.#port, "127.0.0.1");
      }
      if (this.isPaused) lastMs = performance.now();
      await pace(PAUSE_MS);
    }
    connection.close();
  }
}

async function startClient(group: GroupProcesses, tool: string): Promise<ServerProcess> {
  const [http, server, serf] = (await freePorts(3)) as [number, number, number];
  const words = [
    ..."agent -grpc-port=-1 -dns-port=-1 -node=c1 -bind=127.0.0.1 -client=127.0.0.1".split(" "),
    `-http-port=${http}`,
    `-server-port=${server}`,
    `-serf-lan-port=${serf}`,
    `-data-dir=${join(group.dir, "c1")}`,
    ...group.servers.map(({ serfAddress }) => `-retry-join=${serfAddress}`),
  ];
  const client = new ServerProcess("c1", "node", LOOPBACK, { http, server, serf }, words, null, tool);
  client.start();
  return client;
}

test("agents of 0.8.0 are upgraded one by one, and two are downgraded, while clients write", async (t) => {
  const released = releasedTool();
  const words = ["-hcl", "max_format_version = 5"];
  const group = await GroupProcesses.start(["node", "node", "node"], { tool: released, words });
  const client = await startClient(group, released);
  const agents = [...group.servers, client];
  const writers = agents.map((agent) => new Writer(agent));
  const stop = async (): Promise<void> => {
    await Promise.all(writers.map((writer) => writer.stop()));
  };
  const answers = (agent: ServerProcess): Promise<void> =>
    eventuallyWorks(
      () => `${agent.name} takes no writes:\n${agent.log.slice(-4000)}`,
      async () => (await agent.send("PUT", "/v1/kv/ready", "", 2000)).status === 200,
    );
  const replace = async (agent: ServerProcess, tool: string): Promise<void> => {
    const writer = writers[agents.indexOf(agent)] as Writer;
    writer.isPaused = true;
    await agent.signal("SIGTERM");
    agent.tool = tool;
    agent.start();
    await answers(agent);
    await group.settled();
    writer.isPaused = false;
    const before = writers.map(({ acknowledged }) => acknowledged.length);
    await eventuallyWorks(
      () =>
        `after ${agent.name} was replaced some agent takes no more writes:\n${group.logs()}\n${client.log.slice(-4000)}`,
      async () => writers.every(({ acknowledged }, at) => acknowledged.length > (before[at] as number) + 10),
    );
  };
  try {
    await answers(client);
    for (const writer of writers) writer.start();
    for (const agent of agents) await replace(agent, toolFile());
    // The leader goes last, so that each version leads followers of the other.
    const leader = await group.leader();
    const back = [...group.servers].filter((server) => server !== leader).slice(0, 1);
    for (const server of [...back, leader]) await replace(server, released);
    await stop();
    await group.settled();
    for (const agent of agents) {
      const { text } = await agent.send("GET", "/v1/kv/upgrade?keys");
      const keys = new Set(JSON.parse(text) as string[]);
      for (const { acknowledged, name } of writers)
        assert.deepEqual(
          acknowledged.filter((key) => !keys.has(key)),
          [],
          `${agent.name} lost writes of ${name}`,
        );
    }
    for (const { name, longestGapMs, acknowledged } of writers) {
      t.diagnostic(`${name}: ${acknowledged.length} writes, the longest gap ${Math.round(longestGapMs)} ms`);
      assertInTime(`the longest gap in writes at ${name}`, longestGapMs, GAP_MAX_MS);
    }
    for (const { name, log } of agents) assert.doesNotMatch(log, /this is a bug|data was lost|has lost its data/, name);
  } finally {
    await stop();
    await client.signal("SIGKILL");
    await group.stop();
  }
});

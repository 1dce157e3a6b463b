// Three servers and a client agent in front of a fake Consul, on one virtual clock. The fake is a Proconsul server in a
// datacenter of its own that exchanges snapshots in Consul's format. A test can stop any request to it halfway.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { writeConsulSnapshotFile } from "../../../../src/features/migration/consul-snapshot.ts";
import type { ConsulCall, ConsulReply } from "../../../../src/features/migration/agent-migration.ts";
import { startMigration } from "../../../../src/features/migration/live/index.ts";
import { unlessAborted } from "../../../../src/host/unless-aborted.ts";
import { makeConfiguration } from "../../../../src/raft/configuration.ts";
import { Cluster, Node } from "../../../server/cluster.ts";
import { type TestBody, testConfig, type TestReply } from "../../../support/agent.ts";
import { BACKUP, type MemoryObjects } from "../../backup/support.ts";

export const ROOT = "aaaaaaaa-0000-4000-8000-000000000001";

export interface Stall {
  /** Lets time pass until the request has arrived. */
  reached(): Promise<void>;
  release(): void;
}

export class World {
  cluster!: Cluster;
  consul!: Node;
  client!: Node;
  readonly calls: { line: string; token: string }[] = [];
  /** Answers in place of the fake, unless it returns null. */
  override: (line: string, server: string) => ConsulReply | null = () => null;
  readonly #stalls = new Set<(line: string, side: string) => Promise<void> | null>();

  static async start(
    t: TestContext,
    {
      acl = false,
      consulAcl = acl,
      steps = ["copy", "front"],
      archive,
      hasMesh = true,
    }: { acl?: boolean; consulAcl?: boolean; steps?: string[]; archive?: MemoryObjects; hasMesh?: boolean } = {},
  ): Promise<World> {
    const world = new World();
    const configOf = (node: Node) => {
      const isConsul = node === world.consul;
      const tokens = { initial_management: ROOT, agent: ROOT, ...(isConsul && { default: ROOT }) };
      const config = testConfig({
        settings: {
          connect: { enabled: hasMesh },
          ...((isConsul ? consulAcl : acl) && { acl: { enabled: true, default_policy: "deny", tokens } }),
          migration: { consul_address: "http://consul.test", consul_token: ROOT, copy_interval: "20s" },
        },
      });
      const backup = archive === undefined || isConsul ? null : BACKUP;
      return {
        backup,
        acl: config.acl,
        migration: config.migration,
        ...(!hasMesh && { connect: config.connect }),
        ...(isConsul && { retryJoin: config.retryJoin }),
      };
    };
    const cluster = (world.cluster = await Cluster.start(3, {
      configOf,
      archiveOf: (node) => archive!.place(() => node.cluster.nowMs),
      migration: async (agent) =>
        startMigration(agent, (call, token, signal) =>
          unlessAborted(world.#answer(call, token, agent.config.nodeName), signal),
        ),
    }));
    const consul = (world.consul = new Node(cluster, 8));
    t.after(() => Promise.all([cluster.stop(), consul.crash()]));
    await consul.start(makeConfiguration([{ id: consul.id, address: consul.address, voter: true }]));
    await cluster.untilLeader();
    await world.ok(consul, "PUT", "/v1/kv/a", "old");
    world.client = await cluster.join("client");
    if (archive !== undefined) await cluster.until(() => archive.names(/proof/).length > 0, "the first backup");
    for (const step of steps) await world.step(step);
    return world;
  }

  get leader(): Node {
    return this.cluster.leader as Node;
  }

  get follower(): Node {
    return this.cluster.servers.find((node) => node.running !== null && !node.server.leading) as Node;
  }

  get phase(): string | undefined {
    return this.cluster.leader?.server.state.migration?.Phase;
  }

  /** Starts a request without letting time pass. */
  send(node: Node, method: string, path: string, body?: TestBody, token: string = ROOT): Promise<TestReply> {
    return node.fetch(method, path, body, { "x-consul-token": token });
  }

  ask(...request: Parameters<World["send"]>): Promise<TestReply> {
    return this.cluster.run(this.send(...request));
  }

  async ok(...request: Parameters<World["send"]>): Promise<TestReply> {
    const reply = await this.ask(...request);
    assert.equal(reply.status, 200, `${request[1]} ${request[2]}: ${reply.text}`);
    return reply;
  }

  async value(node: Node, key: string): Promise<string> {
    return (await this.ask(node, "GET", `/v1/kv/${key}?raw`)).text;
  }

  begin(step: string): Promise<TestReply> {
    return this.send(this.leader, "PUT", `/v1/operator/migration/${step}`);
  }

  step(step: string): Promise<TestReply> {
    return this.ok(this.leader, "PUT", `/v1/operator/migration/${step}`);
  }

  async refused(step: string, reason: RegExp): Promise<void> {
    const reply = await this.cluster.run(this.begin(step));
    assert.match(reply.text, reason);
    assert.equal(reply.status, 409);
  }

  /** Stops the next matching request, or its reply. With `phase`, only in that phase. */
  stall(start: string, side: "request" | "reply", phase?: string): Stall {
    let release = (): void => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    const stall = (line: string, at: string): Promise<void> | null => {
      if (at !== side || !line.startsWith(start) || (phase !== undefined && phase !== this.phase)) return null;
      this.#stalls.delete(stall);
      return released;
    };
    this.#stalls.add(stall);
    return { release, reached: () => this.cluster.until(() => !this.#stalls.has(stall), start) };
  }

  async #answer(call: ConsulCall, token: string, server: string): Promise<ConsulReply> {
    const line = `${call.method} ${call.target}`;
    this.calls.push({ line, token });
    await Promise.all(Array.from(this.#stalls, (stall) => stall(line, "request")));
    const reply = this.override(line, server) ?? (await this.#serve(call, token));
    await Promise.all(Array.from(this.#stalls, (stall) => stall(line, "reply")));
    return reply;
  }

  async #serve({ method, target, body }: ConsulCall, token: string): Promise<ConsulReply> {
    if (method === "GET" && target === "/v1/snapshot") {
      const { file } = await writeConsulSnapshotFile(this.consul.server.state.snapshot(), { wallMs: 0 });
      return { status: 200, headers: {}, body: file };
    }
    const reply = await this.send(this.consul, method, target, body, token);
    const index = reply.header("x-consul-index");
    return { status: reply.status, headers: index === null ? {} : { "x-consul-index": index }, body: reply.bytes };
  }
}

// The local state that survives a restart, with in-memory blobs that can fail or be corrupted.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { CheckRunner } from "../../../src/agent/local/check-runner.ts";
import { LocalState } from "../../../src/agent/local/local-state.ts";
import { agentChecks, agentServices } from "../../../src/agent/local/local-api-replies.ts";
import { LocalPersistence } from "../../../src/agent/local/persistence.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { Random } from "../../../src/util/random.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { check, recordingLogger, service, settle, VirtualTime } from "./local-fixture.ts";

const sha256 = (id: string): string => createHash("sha256").update(id).digest("hex");

/** Blobs whose writes can be held or refused. */
class Disk extends MemoryBlobs {
  readonly written: string[] = [];
  fault: (name: string) => void | Promise<void> = () => {};
  override async write(name: string, bytes: Uint8Array): Promise<void> {
    await this.fault(name);
    this.written.push(name);
    await super.write(name, bytes);
  }
  override async delete(name: string): Promise<void> {
    await this.fault(name);
    await super.delete(name);
  }
}

/** An agent's local state on a disk. Creating another on the same disk simulates a restart. */
class Agent {
  readonly time = new VirtualTime();
  readonly local = new LocalState({ nodeName: "n1", scriptChecks: { local: true, remote: true } });
  readonly log = recordingLogger();
  readonly persistence: LocalPersistence;
  runner: CheckRunner | null = null;

  constructor(disk: Disk, wallMs: number) {
    this.persistence = new LocalPersistence({
      platform: { blobs: disk, wall: () => wallMs + this.time.now() },
      logger: this.log.logger,
    });
  }

  static async start(
    disk: Disk,
    wallMs = 1_000_000,
    configure: (local: LocalState) => void = () => {},
  ): Promise<Agent> {
    const agent = new Agent(disk, wallMs);
    await agent.persistence.restore(agent.local, () => configure(agent.local));
    agent.runner = new CheckRunner({
      local: agent.local,
      platform: { wall: () => 0, now: () => agent.time.now(), fetch: async () => new Response("") },
      timers: agent.time.timers,
      random: new Random(1),
      logger: recordingLogger().logger,
      updateIntervalMs: 0,
      renewed: (...renewal) => agent.persistence.renewed(...renewal),
      failed: (error) => assert.fail(String(error)),
    });
    await agent.persistence.settled();
    return agent;
  }
}

const names = (disk: Disk): Promise<string[]> => disk.list("");
const shown = (agent: Agent): string => JSON.stringify([agentServices(agent.local, "dc1"), agentChecks(agent.local)]);

test("saved services and checks of every kind are restored unchanged", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(
    service({
      ID: "web/1",
      Name: "web",
      Tags: ["a", "ä"],
      Address: "10.0.0.1",
      Port: 80,
      Meta: { constructor: "x" },
      Weights: { Passing: 3, Warning: 2 },
      EnableTagOverride: true,
      TaggedAddresses: { lan: { Address: "10.0.0.2", Port: 1 } },
      Locality: { Region: "r" },
      Checks: [
        { TTL: "15s" },
        {
          HTTP: "http://a/",
          Interval: "10s",
          Header: { A: ["1", "2"] },
          Method: "PUT",
          Body: "b",
          Notes: "n",
          FailuresBeforeCritical: 3,
        },
        { AliasService: "web/1", Name: "al" },
      ],
    }),
  );
  first.local.addService(
    service({
      Name: "proxy",
      Kind: "connect-proxy",
      Port: 1,
      Proxy: { DestinationServiceName: "web", Config: { a: 1 } },
    }),
  );
  for (const [name, body] of Object.entries({
    tcp: { TCP: "a:1", DeregisterCriticalServiceAfter: "90m" },
    script: { Args: ["a", "b"], OutputMaxSize: 9 },
    grpc: { GRPC: "a:1/b", TLSServerName: "n" },
    h2: { H2PING: "a:1" },
  })) {
    first.local.addCheck(check({ Name: name, Interval: "1m", Timeout: "2s", ...body }), `token of ${name}`, "remote");
  }
  await first.persistence.settled();
  const second = await Agent.start(disk);
  assert.equal(shown(second), shown(first));
  for (const [id, { spec, declared, token, source }] of first.local.checks) {
    const restored = second.local.requireCheck(id);
    assert.deepEqual(
      [restored.spec, restored.declared, restored.token, restored.source],
      [spec, declared, token, source],
      id,
    );
  }
  assert.deepEqual(
    JSON.stringify(second.local.requireService("proxy").service.Proxy),
    JSON.stringify(first.local.requireService("proxy").service.Proxy),
  );
  assert.equal(Object.getPrototypeOf(Object.getPrototypeOf(second.local.requireService("web/1").service.Meta)), null);
});

test("saved services and checks use the same file names as Consul's data directory", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  agent.local.addService(service({ Name: "web", Check: { TTL: "15s" } }));
  agent.runner?.updateTtl("service:web", "passing", "");
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), [
    `checks/${sha256("service:web")}`,
    `checks/state/${sha256("service:web")}`,
    `services/${sha256("web")}`,
  ]);
});

test("config file definitions are not persisted, and they override persisted definitions", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(service({ Name: "web", Port: 1, Check: { TTL: "15s" } }));
  first.local.addCheck(check({ Name: "mem", TTL: "15s" }), "", "remote");
  await first.persistence.settled();
  const second = await Agent.start(disk, 0, (local) => {
    local.addService(service({ Name: "web", Port: 2, Check: { TTL: "30s" } }, "local"));
    local.addCheck(check({ Name: "mem", TTL: "30s" }), "", "local");
  });
  assert.deepEqual(await names(disk), []);
  assert.equal(second.local.requireService("web").service.Port, 2);
  assert.deepEqual([second.local.services.size, second.local.checks.size], [1, 2]);
  // The same applies to a reload.
  second.local.addService(service({ Name: "api", Check: { TTL: "1s" } }));
  await second.persistence.settled();
  assert.equal((await names(disk)).length, 2);
  second.local.setConfigured([service({ Name: "api", Check: { TTL: "2s" } }, "local")], []);
  await second.persistence.settled();
  assert.deepEqual(await names(disk), []);
});

test("a deregistration deletes the saved definition and state", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  agent.local.addService(service({ Name: "web", Check: { TTL: "15s" } }));
  agent.runner?.updateTtl("service:web", "passing", "");
  await agent.persistence.settled();
  agent.local.removeService("web");
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), []);
});

test("a TTL check's saved status is valid until the TTL expires, including checks from config files", async () => {
  for (const [laterMs, status, output] of [
    [14_000, "passing", "fine"],
    [15_000, "critical", ""],
  ] as const) {
    const disk = new Disk();
    const configured = (local: LocalState): void => local.addCheck(check({ Name: "own", TTL: "15s" }), "", "local");
    const first = await Agent.start(disk, 1_000_000, configured);
    first.local.addCheck(check({ Name: "mem", TTL: "15s" }), "", "remote");
    for (const id of ["mem", "own"]) first.runner?.updateTtl(id, "passing", "fine");
    await first.persistence.settled();
    const second = await Agent.start(disk, 1_000_000 + laterMs, configured);
    for (const id of ["mem", "own"]) {
      const { Status, Output } = second.local.requireCheck(id).check;
      assert.deepEqual([Status, Output], [status, output], `${id} after ${laterMs}`);
    }
    // A restored state gets its full TTL again. An expired one is deleted.
    await second.time.advance(14_999);
    assert.equal(second.local.requireCheck("mem").check.Status, status);
    assert.equal((await disk.list("checks/state/")).length, status === "passing" ? 2 : 0);
  }
});

test("an API-registered check shows its saved status after a restart, until its first run", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addCheck(check({ Name: "h", HTTP: "http://a/", Interval: "10s" }), "", "remote");
  await first.time.advance(10_000);
  await first.persistence.settled();
  const second = await Agent.start(disk, 9e9);
  const { Status, Output } = second.local.requireCheck("h").check;
  assert.deepEqual([Status, Output], ["passing", "HTTP GET http://a/: 200 OK Output: "]);
  // Without a saved state, the check starts as critical rather than assumed healthy.
  for (const name of await disk.list("checks/state/")) await disk.delete(name);
  const third = await Agent.start(disk);
  assert.equal(third.local.requireCheck("h").check.Status, "critical");
});

test("a check that has always been passing is still passing after a restart", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(service({ Name: "web", Check: { HTTP: "http://a/", Interval: "10s", Status: "passing" } }));
  await first.time.advance(10_000);
  await first.persistence.settled();
  const second = await Agent.start(disk);
  assert.equal(second.local.requireCheck("service:web").check.Status, "passing");
});

test("a saved status applies only to the same check type, and is deleted with the check", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addCheck(check({ Name: "c", HTTP: "http://a/", Interval: "10s" }), "", "remote");
  await first.time.advance(10_000);
  await first.persistence.settled();
  await disk.delete(`checks/${sha256("c")}`);
  const second = await Agent.start(disk, 0, (local) => local.addCheck(check({ Name: "c", TTL: "10s" }), "", "local"));
  assert.equal(second.local.requireCheck("c").check.Status, "critical");
  const third = await Agent.start(disk);
  assert.deepEqual([third.local.checks.size, await names(disk)], [0, []]);
});

test("maintenance mode survives a restart, with its reason", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(service({ Name: "web" }));
  first.local.enableServiceMaintenance("web", "upgrade", "t");
  first.local.enableNodeMaintenance("node", "");
  await first.persistence.settled();
  const second = await Agent.start(disk);
  assert.equal(shown(second), shown(first));
  assert.equal(second.local.requireCheck("_service_maintenance:web").token, "t");
  second.local.disableNodeMaintenance();
  second.local.removeService("web");
  await second.persistence.settled();
  assert.deepEqual(await names(disk), []);
});

test("a saved check whose service is gone is deleted and logged", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(service({ Name: "web", Check: { TTL: "1s" } }));
  first.local.enableServiceMaintenance("web", "", "");
  await first.persistence.settled();
  await disk.delete(`services/${sha256("web")}`);
  const second = await Agent.start(disk);
  assert.equal(second.local.checks.size, 0);
  assert.equal(second.log.lines.filter((line) => line.startsWith("warn Failed to restore check")).length, 2);
  assert.deepEqual(await names(disk), []);
});

const damages: [string, (bytes: Uint8Array) => Uint8Array][] = [
  ["truncated", (bytes) => bytes.subarray(0, bytes.length - 5)],
  ["cut in half", (bytes) => bytes.subarray(0, bytes.length >> 1)],
  ["empty", () => new Uint8Array(0)],
  ["corrupted by one bit", (bytes) => bytes.map((byte, at) => (at === 30 ? byte ^ 1 : byte))],
  ["not UTF-8", (bytes) => bytes.map((byte, at) => (at === 30 ? 0xff : byte))],
  ["in a foreign format", () => utf8("{}\n")],
];
for (const [what, damage] of damages) {
  test(`the agent logs and skips a saved registration that is ${what}, and restores the rest`, async () => {
    const disk = new Disk();
    const first = await Agent.start(disk);
    for (const name of ["good", "bad"]) first.local.addService(service({ Name: name, Port: 80, Check: { TTL: "1h" } }));
    first.runner?.updateTtl("service:bad", "passing", "");
    await first.persistence.settled();
    const hurt = [
      `services/${sha256("bad")}`,
      `checks/${sha256("service:bad")}`,
      `checks/state/${sha256("service:bad")}`,
    ];
    for (const name of hurt) await disk.write(name, damage((await disk.read(name)) as Uint8Array));
    const second = await Agent.start(disk);
    assert.deepEqual(
      [[...second.local.services.keys()], [...second.local.checks.keys()]],
      [["good"], ["service:good"]],
    );
    for (const name of hurt) {
      assert.ok(
        second.log.lines.some((line) => line.startsWith("error Failed decoding") && line.includes(`file=${name} `)),
        name,
      );
    }
    // The damaged blob is kept for inspection, and overwritten by the next registration.
    assert.equal((await names(disk)).length, 5);
    second.local.addService(service({ Name: "bad", Check: { TTL: "1h" } }));
    await second.persistence.settled();
    const third = await Agent.start(disk);
    assert.equal(third.local.services.size, 2);
  });
}

test("a registration that is saved under the wrong name is skipped", async () => {
  const disk = new Disk();
  const first = await Agent.start(disk);
  first.local.addService(service({ Name: "web" }));
  await first.persistence.settled();
  await disk.write(`services/${sha256("db")}`, (await disk.read(`services/${sha256("web")}`)) as Uint8Array);
  const second = await Agent.start(disk);
  assert.deepEqual([...second.local.services.keys()], ["web"]);
  assert.equal(second.log.lines.filter((line) => line.startsWith("error")).length, 1);
});

test("waiting for persistence resolves once registrations are on disk, and rejects if the save fails", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  let open = (): void => {};
  const held = new Promise<void>((resolve) => (open = resolve));
  disk.fault = () => held;
  agent.local.addService(service({ Name: "web" }));
  let done = false;
  const settled = agent.persistence.settled().then(() => (done = true));
  await settle();
  assert.equal(done, false);
  open();
  await settled;
  assert.deepEqual(await names(disk), [`services/${sha256("web")}`]);
  disk.fault = () => {
    throw new OperationalError("disk-full", "no space left");
  };
  agent.local.addService(service({ Name: "db" }));
  await assert.rejects(
    agent.persistence.settled(),
    (error: OperationalError) => error.code === "disk-full" && error.message.includes("no space left"),
  );
  assert.ok(agent.log.lines.some((line) => line.startsWith("error failed to persist")));
  // The next change is tried afresh.
  disk.fault = () => {};
  agent.local.addService(service({ Name: "db", Port: 1 }));
  await agent.persistence.settled();
  await agent.persistence.settled();
  assert.equal((await names(disk)).length, 2);
});

test("a failed save of a registration is reported to its caller, even if another change follows", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  let fail = (): void => {};
  const held = new Promise<void>((_, reject) => (fail = () => reject(new Error("I/O error"))));
  disk.fault = (name) => (name.endsWith(sha256("a")) ? held : undefined);
  agent.local.addService(service({ Name: "a" }));
  await settle();
  const mine = agent.persistence.settled();
  agent.local.addService(service({ Name: "b" }));
  const both = agent.persistence.settled();
  fail();
  await assert.rejects(mine, { code: "storage-failed" });
  await assert.rejects(both, { code: "storage-failed" });
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), [`services/${sha256("b")}`]);
});

test("a failed registration save is retried with the next change, without failing that change", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  disk.fault = (name) => (name.endsWith(sha256("a")) ? Promise.reject(new Error("I/O error")) : undefined);
  agent.local.addService(service({ Name: "a" }));
  await assert.rejects(agent.persistence.settled(), { code: "storage-failed" });
  agent.local.addService(service({ Name: "b" }));
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), [`services/${sha256("b")}`]);
  disk.fault = () => {};
  agent.local.removeService("b");
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), [`services/${sha256("a")}`]);
});

test("many changes to one service or check are saved in one write", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  agent.local.addCheck(check({ Name: "mem", TTL: "1h" }), "", "remote");
  for (let i = 0; i < 100; i += 1) agent.runner?.updateTtl("mem", "passing", `${i}`);
  await agent.persistence.settled();
  assert.ok(disk.written.length <= 3, disk.written.join(" "));
  const state = text((await disk.read(`checks/state/${sha256("mem")}`)) as Uint8Array);
  assert.match(state, /"Output":"99"/);
});

test("no registration is saved after persistence has stopped", async () => {
  const disk = new Disk();
  const agent = await Agent.start(disk);
  agent.persistence.stop();
  agent.local.addService(service({ Name: "web" }));
  await agent.persistence.settled();
  assert.deepEqual(await names(disk), []);
});

test("stopping waits until pending registrations are saved", async () => {
  const disk = new Disk();
  const flags = ["-server", "-bootstrap-expect=1", "-data-dir=/unused"];
  await withAgent({ log: new MemoryLogStore(), blobs: disk, flags }, async (own) => {
    let release: () => void = () => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    disk.fault = (name) => (name.startsWith("services/") ? held : undefined);
    const { reply } = own.send("PUT", "/v1/agent/service/register", { Name: "web" });
    await own.settle();
    let isStopped = false;
    const stopped = own.agent.local.stop().then(() => (isStopped = true));
    await own.settle();
    assert.equal(isStopped, false);
    release();
    await Promise.all([stopped, reply]);
    assert.ok(disk.written.some((name) => name.startsWith("services/")));
  });
});

async function withAgent(options: TestAgentOptions, body: (own: TestAgent) => Promise<void>): Promise<void> {
  const own = await startTestAgent(options);
  try {
    await own.advance(10_000);
    await body(own);
  } finally {
    await own.stop();
  }
}

test("a new check that the platform cannot run is refused, but a previously saved check is kept", async () => {
  const stores = { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
  const flags = ["-server", "-bootstrap-expect=1", "-data-dir=/unused"];
  const fetch = (): Promise<Response> => Promise.resolve(new Response());
  const web = { Name: "web", Check: { CheckID: "old", Name: "old", HTTP: "http://web.example/", Interval: "10s" } };
  await withAgent({ ...stores, flags, platform: { fetch } }, async (own) => {
    assert.equal((await own.fetch("PUT", "/v1/agent/service/register", web)).status, 200);
  });
  const platform = { fetch, checkRefusal: () => "not here" };
  await withAgent({ ...stores, flags, platform }, async (own) => {
    const ids = async (): Promise<string[]> => Object.keys((await own.fetch("GET", "/v1/agent/checks")).json());
    assert.deepEqual(await ids(), ["old"]);
    const added = { ID: "new", Name: "new", HTTP: "http://web.example/", Interval: "10s" };
    const answers = [
      await own.fetch("PUT", "/v1/agent/check/register", added),
      await own.fetch("PUT", "/v1/agent/service/register", { Name: "db", Check: added }),
    ];
    for (const { status, text: said } of answers) assert.deepEqual([status, said], [400, 'check "new": not here']);
    assert.deepEqual(await ids(), ["old"]);
    assert.deepEqual(Object.keys((await own.fetch("GET", "/v1/agent/services")).json()), ["web"]);
  });
  await assert.rejects(startTestAgent({ platform, settings: { services: [web] } }), /check "old": not here/);
});

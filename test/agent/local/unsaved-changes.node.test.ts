// Changes that a client agent cannot save: they take effect, the caller and the log are told, and they are saved later.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Cluster } from "../../server/cluster.ts";

const UNSAVED = /is in effect, but was not saved/;
const NODE_ON = "maintenance?enable=true";
const SERVICE_ON = "service/maintenance/web?enable=true";

class Disk extends MemoryBlobs {
  fault: "full" | "read-only" | "hung" | null = null;
  readonly #mended = Promise.withResolvers<void>();

  mend(): void {
    this.fault = null;
    this.#mended.resolve();
  }
  async #admit(): Promise<void> {
    if (this.fault === "read-only") throw new OperationalError("storage-failed", "read-only file system");
    if (this.fault === "hung") await this.#mended.promise;
  }
  override async write(name: string, bytes: Uint8Array): Promise<void> {
    if (this.fault === "full") throw new OperationalError("disk-full", "no space left on device");
    await this.#admit();
    await super.write(name, bytes);
  }
  override async delete(name: string): Promise<void> {
    await this.#admit();
    await super.delete(name);
  }
}

async function start(t: TestContext) {
  const disk = new Disk();
  const cluster = await Cluster.start(1, {
    platformOf: ({ kind }) => (kind === "client" ? { registrations: disk } : {}),
  });
  t.after(() => {
    disk.mend();
    return cluster.stop();
  });
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  const put = (path: string, body?: object, at = client) => cluster.run(at.fetch("PUT", `/v1/agent/${path}`, body));
  const untilPassing = async (count: number): Promise<void> => {
    const untilMs = cluster.nowMs + 20_000;
    while ((await cluster.run(server.fetch("GET", "/v1/health/service/web?passing"))).json().length !== count) {
      assert.ok(cluster.nowMs < untilMs, `discovery finds ${count} of web`);
      await cluster.advance(500);
    }
  };
  const checks = async () =>
    Object.values((await cluster.run(client.fetch("GET", "/v1/agent/checks"))).json())
      .map(({ CheckID, Status }) => `${CheckID} ${Status}`)
      .sort();
  const survivesRestart = async (): Promise<void> => {
    const before = await checks();
    await client.crash();
    await client.restart();
    assert.deepEqual(await checks(), before);
  };
  await put("service/register", { Name: "web", Check: { TTL: "1h" } });
  await put("check/pass/service:web");
  await untilPassing(1);
  return { disk, cluster, server, client, put, untilPassing, survivesRestart };
}

const changes = [
  { path: NODE_ON, passing: 0 },
  { path: SERVICE_ON, passing: 0 },
  { first: NODE_ON, path: "maintenance?enable=false", passing: 1 },
  { first: SERVICE_ON, path: "service/maintenance/web?enable=false", passing: 1 },
  { path: "service/deregister/web", passing: 0 },
  { first: "check/fail/service:web", path: "check/deregister/service:web", passing: 1 },
];
for (const { first, path, passing } of changes)
  for (const fault of ["full", "read-only", "hung"] as const)
    test(`${path} on a ${fault} disk takes effect, and succeeds only if it was saved`, async (t) => {
      const { disk, cluster, client, put, untilPassing, survivesRestart } = await start(t);
      if (first !== undefined) await put(first);
      await untilPassing(1 - passing);
      disk.fault = fault;
      const pending = client.fetch("PUT", `/v1/agent/${path}`);
      await untilPassing(passing);
      const reply = await cluster.run(pending);
      // A deletion needs no room.
      if (fault === "full" && !path.endsWith("true")) assert.equal(reply.status, 200);
      else {
        assert.equal(reply.status, 500);
        assert.match(reply.text, UNSAVED);
        assert.ok(client.logs.some(({ message }) => UNSAVED.test(message)));
        assert.notEqual((await put(path)).status, 200, "a repeated request has saved nothing either");
        const errors = () => client.logs.filter(({ level }) => level === "error").length;
        const logged = errors();
        await cluster.advance(11_000);
        assert.equal(errors(), logged, "retries do not fill the log");
        disk.mend();
        await cluster.advance(5000);
      }
      // The last try, when the agent stops, must not be what saves it.
      disk.fault = "read-only";
      await survivesRestart();
    });

test("maintenance mode from another agent takes effect on a full disk, and succeeds once there is room", async (t) => {
  const { disk, server, client, put, untilPassing } = await start(t);
  const enable = () => put(`${NODE_ON}&node=${client.name}`, undefined, server);
  disk.fault = "full";
  const { status, text } = await enable();
  assert.equal(status, 500);
  assert.match(text, /failed to persist checks\/.*: no space left on device; maintenance mode is in effect/);
  await untilPassing(0);
  disk.mend();
  assert.equal((await enable()).status, 200);
});

test("an agent that stops tries once more to save", async (t) => {
  const { disk, put, survivesRestart } = await start(t);
  disk.fault = "full";
  assert.match((await put(NODE_ON)).text, UNSAVED);
  disk.mend();
  await survivesRestart();
});

test("unsaved maintenance mode that has ended is not saved later", async (t) => {
  const { disk, put, survivesRestart } = await start(t);
  disk.fault = "full";
  await put(NODE_ON);
  assert.equal((await put("maintenance?enable=false")).status, 200);
  disk.mend();
  await survivesRestart();
});

for (const [update, passing] of [
  ["fail", 0],
  ["pass", 1],
] as const)
  test(`a TTL check that is told to ${update} on a full disk still does after a restart`, async (t) => {
    const { disk, put, untilPassing, survivesRestart } = await start(t);
    disk.fault = "full";
    assert.equal((await put(`check/${update}/service:web`)).status, 200);
    await untilPassing(passing);
    await survivesRestart();
  });

// Registrations on a failing disk. A refused one must leave no trace in memory or on disk.
// test/agent/local/unsaved-changes.node.test.ts has the changes that stay in effect, such as maintenance mode.
import assert from "node:assert/strict";
import { after, before } from "node:test";
import { MemoryBlobs } from "../../src/host/memory-store.ts";
import { OperationalError } from "../../src/types/error.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { testWith } from "../support/each-test.ts";

class FailingBlobs extends MemoryBlobs {
  failure: Error | null = null;
  override write(name: string, bytes: Uint8Array): Promise<void> {
    return this.failure === null ? super.write(name, bytes) : Promise.reject(this.failure);
  }
}

const FLAGS = ["-server", "-bootstrap-expect=1", "-data-dir=/unused"];
const blobs = new FailingBlobs();
let agent: TestAgent;

before(async () => {
  agent = await startTestAgent({ flags: FLAGS, blobs });
  await agent.advance(10_000);
  assert.equal(
    (await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 1, Check: { TTL: "1m" } })).status,
    200,
  );
});
after(() => agent.stop());
const test = testWith({
  before: () => {
    blobs.failure = null;
  },
});

const state = async (): Promise<unknown> => [
  (await agent.fetch("GET", "/v1/agent/services")).json(),
  (await agent.fetch("GET", "/v1/agent/checks")).json(),
];

const refusals: [string, string, object][] = [
  ["a new service", "/v1/agent/service/register", { Name: "db", Check: { TTL: "1m" } }],
  ["a changed service", "/v1/agent/service/register?replace-existing-checks", { Name: "web", Port: 2 }],
  ["a new check", "/v1/agent/check/register", { Name: "node", TTL: "1m" }],
];
for (const [what, path, body] of refusals) {
  test(`${what} that cannot be persisted is rolled back, and the request gets 500 with the reason`, async () => {
    const before = await state();
    const names = (await blobs.list("")).filter((name) => /^(services|checks)/.test(name));
    blobs.failure = new OperationalError("disk-full", "no space left on device");
    const reply = await agent.fetch("PUT", path, body);
    assert.equal(reply.status, 500);
    assert.match(reply.text, /failed to persist (services|checks)\/.*: no space left on device/);
    assert.deepEqual(await state(), before);
    blobs.failure = null;
    // If the rollback also failed, it is retried with the next change.
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "next" });
    await agent.fetch("PUT", "/v1/agent/service/deregister/next");
    assert.deepEqual(
      (await blobs.list("")).filter((name) => /^(services|checks)/.test(name)),
      names,
    );
    assert.equal((await agent.fetch("PUT", path, body)).status, 200, "it can be tried again");
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "web", Port: 1, Check: { TTL: "1m" } });
  });
}

test("a refused registration leaves nothing in the catalog", async () => {
  blobs.failure = new Error("broken");
  assert.equal((await agent.fetch("PUT", "/v1/agent/service/register", { Name: "ghost" })).status, 500);
  await agent.advance(60_000);
  assert.deepEqual((await agent.fetch("GET", "/v1/catalog/service/ghost")).json(), []);
});

test("unlisted checks are removed only if replace-existing-checks is empty or true", async () => {
  for (const [value, replaces] of [
    ["", false],
    ["?replace-existing-checks", true],
    ["?replace-existing-checks=", true],
    ["?replace-existing-checks=true", true],
    ["?replace-existing-checks=false", false],
    ["?replace-existing-checks=1", false],
    ["?replace-existing-checks=True", false],
  ] as const) {
    await agent.fetch("PUT", "/v1/agent/service/register", { Name: "many", Check: { CheckID: "old", TTL: "1m" } });
    const reply = await agent.fetch("PUT", `/v1/agent/service/register${value}`, { Name: "many" });
    assert.equal(reply.status, 200);
    assert.equal("old" in (await agent.fetch("GET", "/v1/agent/checks")).json(), !replaces, value);
  }
});

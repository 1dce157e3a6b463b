// A prefix that was built from an empty ID, against a real agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { secondaryStorage } from "../../../runtimes/adapters/better-auth.ts";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient } from "../../../src/client/client.ts";
import { text } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { run } from "../../cli/fake-io.ts";

const KEYS = ["tenants/a/x", "tenants/b/x"];

async function withTenants() {
  const agent = await startTestAgent();
  for (const key of KEYS) await agent.client.kv.put(key, "1");
  return agent;
}

test("every call that takes a prefix refuses one that ends in two slashes", async () => {
  await using agent = await withTenants();
  await using client = createClient({ fetch: agent.fetch });
  const { kv, history, changes } = client;
  const destroying = [
    (prefix) => kv.deleteTree(prefix),
    (prefix) => history.forget(prefix, { recurse: true }),
    (prefix) => history.undo(prefix, { recurse: true, to: 1, cas: 1000 }),
  ];
  const others = [
    (prefix) => kv.list(prefix),
    (prefix) => kv.keys(prefix),
    async (prefix) => kv.followTree(prefix, text),
    (Key) => client.txn([{ KV: { Verb: "get-tree", Key } }]),
    (Key) => client.txn([{ KV: { Verb: "delete-tree", Key } }]),
    (prefix) => history.kv(prefix, { recurse: true }),
    (prefix) => changes.recent({ prefix }),
    async (prefix) => changes.watch([`kv/${prefix}?stale`]).next(),
    (prefix) => acquireSemaphore(client, prefix, 2),
    async (base) => driverOf({ base, client }),
    async (prefix) => secondaryStorage(client, { prefix }),
  ];
  for (const call of [...destroying, ...others])
    for (const prefix of ["tenants//", "/tenants///"])
      await assert.rejects(call(prefix), { status: 0, message: /ends in "\/\/"/ }, String(call));
  for (const call of destroying) await assert.rejects(call("/"), { status: 0, message: /pass ""/ }, String(call));
  assert.deepEqual((await kv.keys("")).value, KEYS);
});

test("other slashes and single keys work, and so does the empty prefix", async () => {
  await using agent = await withTenants();
  const { kv } = agent.client;
  assert.deepEqual((await kv.keys("/")).value, KEYS);
  assert.deepEqual((await kv.keys("//tenants//a/")).value, ["tenants/a/x"]);
  await kv.put("tenants//", "folder");
  assert.equal((await kv.get("tenants//")).value?.Key, "tenants/");
  await kv.delete("tenants//");
  const driver = driverOf({ base: "tenants", client: agent.client });
  for (const base of [":", "a::"]) await driver.clear(base);
  assert.deepEqual((await kv.keys("")).value, KEYS);
  await kv.deleteTree("");
  assert.deepEqual((await kv.keys("")).value, []);
});

test("so does every command, and `kv delete` deletes everything only with -all", async () => {
  await using agent = await withTenants();
  const cli = (line: string) =>
    run(line.split(" "), ({ url, method, bytes }) =>
      agent.fetch(url.href, { method, body: method === "GET" ? undefined : (bytes as BodyInit) }),
    );
  for (const line of [
    "kv delete -recurse PREFIX",
    "kv get -recurse PREFIX",
    "kv get -keys PREFIX",
    "kv export PREFIX",
    'kv import -prefix=PREFIX [{"key":"a/x","value":""}]',
    "watch -type=keyprefix -prefix=PREFIX",
    "lock PREFIX true",
    "history kv PREFIX",
    "history forget -yes kv PREFIX",
    "diff -at=1 kv PREFIX",
    "undo -yes kv PREFIX",
  ])
    for (const prefix of ["tenants//", "//"]) {
      const { code, err, lines } = await cli(line.replace("PREFIX", prefix));
      assert.deepEqual([code, lines], [1, []], line);
      assert.match(err, /ends in "\/\/"/, line);
    }
  const before = (await agent.client.kv.keys("")).value;
  for (const line of ["-recurse /", "-recurse ", "-recurse -all tenants/", "-all"]) {
    const { code, err } = await cli(`kv delete ${line}`);
    assert.deepEqual([code, /-all/.test(err), (await agent.client.kv.keys("")).value], [1, true, before], line);
  }
  assert.equal((await cli("kv delete -recurse -all /")).code, 0);
  assert.deepEqual((await agent.client.kv.keys("")).value, []);
});

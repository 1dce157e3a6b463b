// An update that deletes its key, or finds it deleted, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient, text } from "../../../src/client/index.ts";
import { winners } from "../redeem.ts";

test("only one of several clients redeems a token, however its key is written", async () => {
  await using agent = await startTestAgent();
  for (const key of ["t", "/t//a", "t/", "t/ü %2F?#+x"])
    assert.equal(await winners({ fetch: agent.fetch }, key), 1, key);
  assert.deepEqual((await agent.client.kv.keys("")).value, []);
});

test("an update does not delete a value that it has not seen", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("t", text);
  await entry.set("old");
  assert.equal(await entry.update((value) => (value === "old" ? entry.set("new").then(() => null) : undefined)), "new");
});

test("redeeming needs only the right to write the key, and gets 403 without it", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  await using agent = await startTestAgent({ config: { acl } });
  const { fetch } = agent;
  const { transport, kv } = createClient({ fetch, token: "root" });
  const Rules = 'key "t" { policy = "write" }\nkey "r" { policy = "read" }';
  await transport.write("PUT", "acl/policy", {}, {}, { Name: "p", Rules });
  const made = await transport.write<{ SecretID: string }>("PUT", "acl/token", {}, {}, { Policies: [{ Name: "p" }] });
  const options = { fetch, token: made.SecretID };
  assert.equal(await winners(options, "t"), 1);
  await kv.put("r", "x");
  await assert.rejects(
    createClient(options)
      .kv.entry("r", text)
      .update(() => null),
    { status: 403 },
  );
});

test("an update still deletes a key where transactions are blocked, or refuse its name", async () => {
  for (const [key, config, proxyStatus] of [
    ["t", { http_config: { block_endpoints: ["/v1/txn"] } }],
    ["t ", { disable_kv_key_validation: true }],
    ["t", {}, 403],
    ["t", {}, 404],
  ] as [string, Record<string, unknown>, number?][]) {
    await using agent = await startTestAgent({ config });
    const page = { status: proxyStatus, headers: { "Content-Type": "text/html" } };
    const { kv } = createClient({
      fetch: async (url, init) =>
        proxyStatus && url.includes("/txn") ? new Response("<html>", page) : agent.fetch(url, init),
    });
    await kv.put(key, "x");
    await kv.entry(key, text).update(() => null);
    assert.equal((await kv.get(key)).value, null);
  }
});

test("an update does not make a key permanent that ends while it runs", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("session", text);
  const race = async (change: (value: string | null) => string | null, options = {}) => {
    await entry.set("old", { ttlMs: 60_000 });
    return entry.update(async (value) => (await entry.delete(), change(value)), options);
  };
  await assert.rejects(
    race((value) => `${value} seen`),
    /pass ttlMs/,
  );
  assert.equal((await entry.get()).value, null);
  assert.equal(await race((value) => value && `${value} seen`), null);
  assert.equal(await race(() => "new", { ttlMs: 60_000 }), "new");
  assert.ok((await entry.get()).expiresAt);
});

// Transactions whose `get-tree` results are large.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { aclOn, as, manage, newToken, ROOT } from "../agent/acl/fixture.ts";
import { startTestAgent } from "../support/agent.ts";

const RULES = `key_prefix "k/1" { policy = "read" } key "k/12" { policy = "deny" } key_prefix "w" { policy = "write" }`;
const kv = (Verb, Key, Value) => ({ KV: { Verb, Key, Value } });
const run = (agent, operations, token = ROOT, query = "") =>
  agent.fetch("PUT", `/v1/txn${query}`, operations, as(token));

async function filled(turnRows) {
  const agent = await startTestAgent({ config: { acl: aclOn() }, platform: { turnRows } });
  await agent.advance(2000);
  for (let from = 0; from < 400; from += 100) {
    const sets = Array.from({ length: 100 }, (_, at) => kv("set", `k/${from + at}`, btoa("[]".repeat(at % 3))));
    await manage(agent, "PUT", "txn", sets);
  }
  return { agent, limited: (await newToken(agent, RULES)).secret };
}

describe("transactions on large key trees", () => {
  let agents = [];
  before(async () => {
    agents = [await filled(1_000_000), await filled(16), await filled(1024)];
  });
  after(() => Promise.all(agents.map(({ agent }) => agent.stop())));

  test("a transaction that reads large trees gives the same reply whether or not it yields to the event loop", async () => {
    for (const operations of [
      [kv("get-tree", "k/")],
      [kv("get", "k/2"), kv("get-tree", "k/1"), kv("get-or-empty", "k/1x"), kv("get-tree", "k/"), kv("get", "k/1")],
      [kv("get-tree", "k/"), kv("get", "k/2"), kv("get", "k/1-missing")],
      [kv("get-tree", "k/"), kv("set", "w", "eA=="), kv("get-tree", "w")],
    ])
      for (const query of ["", "?pretty"])
        for (const tokenOf of [() => ROOT, ({ limited }) => limited, () => ""]) {
          const replies = [];
          for (const each of agents) {
            const { status, text } = await run(each.agent, operations, tokenOf(each), query);
            replies.push([status, text.replaceAll(/AccessorID '[^']*'/g, "")]);
          }
          assert.deepEqual(replies.slice(1), [replies[0], replies[0]]);
        }
  });

  test("a transaction returns each key tree as of that operation, filtered by ACLs", async () => {
    const { agent, limited } = agents[1];
    const keysOf = async (...given) => JSON.parse((await run(agent, ...given)).text).Results.map(({ KV }) => KV.Key);
    const all = JSON.parse((await agent.fetch("GET", "/v1/kv/k/?keys", undefined, as(ROOT))).text);
    assert.deepEqual(await keysOf([kv("get-tree", "k/"), kv("set", "w")], limited), [
      ...all.filter((key) => key.startsWith("k/1") && key !== "k/12"),
      "w",
    ]);
    assert.deepEqual(await keysOf([kv("get-tree", "k/"), kv("delete-tree", "k/3"), kv("get-tree", "k/")]), [
      ...all,
      ...all.filter((key) => !key.startsWith("k/3")),
    ]);
  });
});

test("a write transaction that would return over 32 MiB of keys is refused and writes nothing", async (t) => {
  const { agent, limited } = await filled(1024);
  t.after(() => agent.stop());
  for (let at = 0; at < 17; at++) await manage(agent, "PUT", `kv/big/${at}`, "x".repeat(512 * 1024));
  const operations = [kv("set", "w", "eA=="), ...Array.from({ length: 4 }, () => kv("get-tree", "big/"))];
  const isWritten = async () => (await agent.fetch("GET", "/v1/kv/w", undefined, as(ROOT))).status === 200;
  const { status, text } = await run(agent, operations);
  assert.deepEqual([status, await isWritten()], [413, false]);
  assert.match(text, /more than 32 MiB/);
  assert.deepEqual([(await run(agent, operations, limited)).status, await isWritten()], [200, true]);
});

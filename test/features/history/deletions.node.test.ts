// /v1/history/deleted: which keys count as one deletion, how far a search goes, and what a token learns.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KeyDeletions } from "../../../src/types/journal.ts";
import { aclOn, type Api, as, manage, newToken, readKeys, ROOT, statusOf } from "../../agent/acl/fixture.ts";
import { startTestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { onTables } from "./journal-fixture.ts";

async function start(options?: TestAgentOptions) {
  const agent = await startTestAgent(options);
  return Object.assign(agent, { [Symbol.asyncDispose]: () => agent.stop() });
}

const search = async (api: Api, rest: string): Promise<KeyDeletions> =>
  (await manage(api, "GET", `history/deleted/kv/${rest}`)).json();
const keysOf = async (api: Api, folder: string) =>
  (await search(api, `${folder}?keys`)).Deletions.map(({ Keys }) => Keys.toSorted().join(" "));
const set = (Key: string, value = Key) => ({ KV: { Verb: "set", Key, Value: btoa(value) } });
const drop = (Key: string) => ({ KV: { Verb: "delete", Key } });

async function fill(api: Api, folder: string, amount: number): Promise<void> {
  const all = Array.from({ length: amount }, (_, at) => set(`${folder}${at}`));
  for (let at = 0; at < amount; at += 64) await manage(api, "PUT", "txn", all.slice(at, at + 64));
}

for (const [where, options] of [
  ["in memory", () => ({})],
  ["on tables", onTables],
] as const) {
  test(`a large deletion is found whole, without the keys that are back, ${where}`, async () => {
    await using agent = await start(options());
    await fill(agent, "big/", 1200);
    await manage(agent, "DELETE", "kv/big/?recurse");
    await fill(agent, "other/", 400);
    await manage(agent, "PUT", "kv/big/7", "again");
    const { Deletions, Next, Unlisted } = await search(agent, "big/");
    assert.deepEqual(
      [Deletions.map(({ Missing, Lacking, Keys }) => [Missing, Lacking, Keys.length]), Next, Unlisted],
      [[[1199, 0, 3]], null, 0],
    );
    const range = `?keys&since=${Deletions[0]!.FirstIndex - 1}&until=${Deletions[0]!.LastIndex}`;
    const { Keys } = (await search(agent, `big/${range}`)).Deletions[0]!;
    assert.deepEqual([new Set(Keys).size, Keys.includes("big/7")], [1199, false]);
    assert.deepEqual(await keysOf(agent, "other/"), []);
  });

  test(`moves, ended sessions and new TTLs are no deletions, ${where}`, async () => {
    await using agent = await start(options());
    const large = "x".repeat(10_000);
    const values = { moved: "1", twin: "1", large, changed: "2", ttl: "3" };
    for (const [name, value] of Object.entries(values)) await manage(agent, "PUT", `kv/a/${name}`, value);
    const { ID } = (await manage(agent, "PUT", "session/create", { Behavior: "delete", NodeChecks: [] })).json();
    await manage(agent, "PUT", `kv/a/lock?acquire=${ID}`, "me");
    await manage(agent, "PUT", `session/destroy/${ID}`);
    await manage(agent, "PUT", "kv/a/ttl?ttl=1h", "3");
    await manage(agent, "DELETE", "kv/a/ttl");
    await manage(agent, "PUT", "txn", [
      drop("a/twin"),
      set("b/moved", "1"),
      drop("a/moved"),
      drop("a/large"),
      set("b/large", large),
      set("b/changed", "other"),
      drop("a/changed"),
    ]);
    assert.deepEqual(await keysOf(agent, "a/"), ["a/changed a/twin"]);
  });
}

test("a pause, or a write of one of its keys, ends a deletion", async () => {
  let wallMs = Date.UTC(2030, 0, 1);
  await using agent = await start({ platform: { wall: () => wallMs } });
  await fill(agent, "a/", 5);
  for (const [pauseMs, key] of [
    [0, 0],
    [9000, 1],
    [11_000, 2],
    [9000, 3],
  ] as const) {
    wallMs += pauseMs;
    await manage(agent, "DELETE", `kv/a/${key}`);
  }
  for (const method of ["PUT", "DELETE"]) await manage(agent, method, "kv/a/2");
  assert.deepEqual(await keysOf(agent, "a/"), ["a/2", "a/2 a/3", "a/0 a/1"]);
  const { Deletions } = await search(agent, "a/");
  assert.deepEqual(
    Deletions.map(({ Superseded }) => Superseded),
    [0, 1, 0],
  );
});

test("a queue's deletions do not crowd out a folder's, and forgotten values are counted", async () => {
  await using agent = await start();
  await fill(agent, "a/", 27);
  await manage(agent, "DELETE", "kv/a/?recurse");
  await manage(agent, "DELETE", "history/kv/a/1?recurse");
  for (let job = 0; job < 30; job++)
    for (const method of ["PUT", "DELETE"]) await manage(agent, method, `kv/a/job-${job}`);
  const { Deletions, Unlisted } = await search(agent, "a/");
  const { Missing, Lacking } = Deletions.at(-1)!;
  assert.deepEqual([Deletions.length, Unlisted, Missing, Lacking], [20, 11, 27, 11]);
});

test("a search ends after a fixed number of writes, and the next one goes on from there", async () => {
  await using agent = await start(onTables());
  await fill(agent, "a/", 2);
  await manage(agent, "DELETE", "kv/a/?recurse");
  for (let at = 0; at < 2000; at++) await manage(agent, "PUT", `kv/other/${at}`);
  const first = await search(agent, "a/");
  assert.deepEqual([first.Deletions, first.Reached.Index], [[], first.Next! + 1]);
  const second = await search(agent, `a/?until=${first.Next}`);
  assert.deepEqual([second.Deletions.map(({ Missing }) => Missing), second.Next], [[2], null]);
});

test("a token learns only of the keys that it may list, and not who deleted them", async () => {
  await using agent = await start({ config: { acl: aclOn() } });
  await manage(agent, "PUT", "txn", [set("a/open"), set("a/hush/1"), set("a/hush/2")]);
  await manage(agent, "DELETE", "kv/a/?recurse");
  const { secret } = await newToken(agent, `${readKeys("a/")}\nkey_prefix "a/hush/" { policy = "deny" }`);
  const reply = await agent.fetch("GET", "/v1/history/deleted/kv/a/?keys", undefined, as(secret));
  const [{ Missing, Keys, By }] = reply.json().Deletions;
  assert.deepEqual([Missing, Keys, Object.keys(By)], [1, ["a/open"], ["Accessor"]]);
  assert.doesNotMatch(reply.text, /hush/);
  assert.deepEqual(await keysOf(agent, "a/"), ["a/hush/1 a/hush/2 a/open"]);
});

test("bad input, a blocked folder and a journal that is off are refused", async () => {
  for (const [settings, rest, status] of [
    [{}, "a/?until=soon", 400],
    [{}, "a/?since=999999", 400],
    [{ journal: { keep: "0" } }, "a/", 501],
    [{ http_config: { block_endpoints: ["/v1/kv/a/hush"] } }, "a/", 403],
    [{ http_config: { block_endpoints: ["/v1/history/kv/a"] } }, "a/", 403],
  ] as const) {
    await using agent = await start({ settings });
    assert.equal(await statusOf(agent, `history/deleted/kv/${rest}`, ROOT), status, JSON.stringify(settings) + rest);
  }
});

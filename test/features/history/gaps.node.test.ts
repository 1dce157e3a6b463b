// A history list says so if the full journal has dropped changes from its time.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { aclOn, as, newToken, readKeys } from "../../agent/acl/fixture.ts";
import { run } from "../../cli/fake-io.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { disk, history, onTables, put } from "./journal-fixture.ts";

const small = { settings: { journal: { max_size: "1MB" } } };

/** Returns the index of each write. */
async function flood(agent: TestAgent, count: number, bytes: number, keyOf: (step: number) => string) {
  const indexes: number[] = [];
  for (let step = 0; step < count; step++) {
    indexes.push(await put(agent, keyOf(step), `${step}`.padEnd(bytes, ".")));
    await agent.agent.server.store.recorder.maintain();
  }
  return indexes;
}

/** `gap` is a query for some writes of the hot key that were all dropped. */
async function withHotKey(options: TestAgentOptions) {
  const agent = await startTestAgent({ ...options, ...small });
  const before = await put(agent, "cold", "1");
  const indexes = await flood(agent, 120, 16_000, () => "app/hot");
  const kept = (await history(agent, "/kv/app/hot?limit=1000")).Rows.map(({ Index }) => Index);
  const since = indexes.find((index) => [0, 1, 2].every((later) => !kept.includes(index + later)))!;
  return { agent, before, indexes, since, gap: `since=${since}&until=${since + 2}` };
}

for (const optionsOf of [disk, onTables]) {
  test(`${optionsOf.name}: a list within a hot key's gap is marked, and other lists are not`, async () => {
    const { agent, before, indexes, gap } = await withHotKey(optionsOf());
    for (const path of ["/kv/app/hot?", "/kv/app/?recurse&", "?"]) {
      const { Rows, Thinned } = await history(agent, path + gap);
      assert.deepEqual([Rows, Thinned], [[], true], path);
    }
    for (const rest of [
      `/kv/cold?${gap}`,
      `/kv/app/?${gap}`,
      `/session?${gap}`,
      `?until=${before}`,
      `/kv/app/hot?since=${indexes.at(-5)}`,
      "/kv/app/hot?limit=3",
    ])
      assert.deepEqual(Object.keys(await history(agent, rest)), ["Rows", "Begins", "Next"], rest);
    await agent.stop();
  });

  test(`${optionsOf.name}: the list of a key is marked if all rows of its prefix were dropped`, async () => {
    const agent = await startTestAgent({ ...optionsOf(), ...small });
    await put(agent, "app/db", "1");
    await flood(agent, 1500, 4000, (step) => `app/blob-${step}`);
    let dropped = 0;
    for (let step = 0; step < 1500; step += 13) {
      const { Rows, Thinned } = await history(agent, `/kv/app/blob-${step}`);
      assert.ok(Rows.length === 1 || Thinned, `step ${step}`);
      dropped += 1 - Rows.length;
    }
    assert.ok(dropped > 10, `${dropped} rows were dropped`);
    assert.equal((await history(agent, "/kv/app/db")).Thinned, undefined);
    await agent.stop();
  });
}

test("only a token that may read the hot key learns of its gap", async () => {
  const { agent, gap } = await withHotKey({ ...disk(), config: { acl: aclOn() } });
  for (const prefix of ["app/", "other/"]) {
    const { secret } = await newToken(agent, readKeys(prefix));
    const reply = await agent.fetch("GET", `/v1/history?${gap}`, undefined, as(secret));
    assert.deepEqual([reply.status, reply.json().Thinned], [200, prefix === "app/" ? true : undefined]);
  }
  await agent.stop();
});

test("a token that may read only some keys of a dropped prefix learns of the gap", async () => {
  const agent = await startTestAgent({ ...disk(), ...small, config: { acl: aclOn() } });
  const indexes = await flood(agent, 1500, 4000, (step) => `tf/${"abc"[step % 3]}/${step}`);
  const rules = [
    ...["tf/a/", "tf/b/", "tf/c/", "t"].map((prefix) => readKeys(prefix)),
    'key "tf/b/25" { policy = "read" }',
  ];
  for (const rule of [...rules, readKeys("other/")]) {
    const { secret } = await newToken(agent, rule);
    for (const path of ["history?", "history/kv/?recurse&"]) {
      const target = `/v1/${path}since=${indexes[20]}&until=${indexes[40]}`;
      const { Rows, Thinned } = (await agent.fetch("GET", target, undefined, as(secret))).json();
      assert.deepEqual([Rows, Thinned], [[], rules.includes(rule) ? true : undefined], `${rule}: ${path}`);
    }
  }
  await agent.stop();
});

test("the history command does not say that nothing changed within a gap", async () => {
  const { agent, since } = await withHotKey(disk());
  const list = (key: string) =>
    run(["history", "kv", `-since=${since}`, `-until=${since + 2}`, key], async ({ method, url }) => {
      const { status, bytes } = await agent.fetch(method, url.pathname + url.search);
      return { status, headers: { "x-consul-index": "1" }, body: bytes };
    });
  const hot = await list("app/hot");
  const cold = await list("cold");
  assert.deepEqual([hot.out, cold.out], ["No changes are kept.\n", "No changes.\n"]);
  assert.match(hot.err, /may be incomplete/);
  assert.doesNotMatch(cold.err, /may be incomplete/);
  await agent.stop();
});

// Blocking queries on prefixes without keys, which Spring Cloud Consul makes in turn with the one that has its settings.
import assert from "node:assert/strict";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { testWith } from "../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
    await put("config/app/a");
  },
  after: () => agent.stop(),
});

const put = (key: string) => agent.fetch("PUT", `/v1/kv/${key}`, "x");
const indexOf = async (path: string) => Number((await agent.fetch("GET", path)).header("x-consul-index"));

/** Starts blocking queries, and returns the statuses of those that have ended. */
async function park(paths: string[]): Promise<number[]> {
  const ended: number[] = [];
  for (const path of paths)
    void agent.fetch("GET", `${path}&index=${await indexOf(path)}`).then(({ status }) => ended.push(status));
  await agent.settle();
  return ended;
}

for (const form of ["recurse", "keys"])
  test(`a blocking ?${form} query on an empty prefix returns immediately if any key is newer than its index`, async () => {
    const path = `/v1/kv/empty/?${form}`;
    const before = await indexOf(path);
    await put("elsewhere");
    assert.equal(await indexOf(`${path}&index=${before}`), await indexOf("/v1/kv/elsewhere"));
  });

test("a blocking query on an empty prefix wakes only for writes under the prefix or its parent folder", async () => {
  const top = await park(["/v1/kv/empty/?recurse"]);
  const inFolder = await park(["/v1/kv/config/app,prod/?recurse"]);
  await put("elsewhere");
  await agent.advance(10);
  assert.deepEqual([top, inFolder], [[], []]);
  await put("config/app/a2");
  await agent.advance(10);
  assert.deepEqual([top, inFolder], [[], [404]]);
  await put("empty/first");
  await agent.advance(10);
  assert.deepEqual(top, [200]);
});

test("a write wakes only the matching query among a hundred blocking queries on empty sibling prefixes", async () => {
  const ended = await park(Array.from({ length: 100 }, (_, at) => `/v1/kv/config/${at}/?recurse`));
  await put("config/7/a");
  await agent.advance(10);
  assert.deepEqual(ended, [200]);
});

test("undoing a folder's deletion fails its cas check only if that folder has changed", async () => {
  const path = "/v1/kv/config/?recurse";
  const to = await indexOf("/v1/kv/config/app/a");
  const undo = async (cas: number) =>
    (await agent.fetch("PUT", `/v1/history/undo/kv/config/?recurse&to=${to}&cas=${cas}`)).text.trim();
  await agent.fetch("DELETE", path);
  const cas = await indexOf(path);
  await put("elsewhere");
  assert.deepEqual([await undo(to), await undo(cas)], ["false", "true"]);
});

test("a blocking query for peerings blocks until its wait time ends", async () => {
  const ended = await park(["/v1/peerings?wait=5s"]);
  assert.deepEqual(ended, []);
  await agent.advance(6000);
  assert.deepEqual(ended, [200]);
});

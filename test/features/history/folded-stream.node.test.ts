// /v1/watch/changes?fold, whose state busy keys do not fill.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import type { JournalRow } from "../../../src/types/journal.ts";
import { type Api, aclOn, as, manage, newToken, readKeys } from "../../agent/acl/fixture.ts";
import { startTestAgent } from "../../support/agent.ts";
import { disk, onTables, put } from "./journal-fixture.ts";

async function stateOf(api: Api, query: string): Promise<{ rows: JournalRow[]; Earlier?: boolean }> {
  const { text } = await api.fetch("GET", `/v1/watch?once&of=${encodeURIComponent(`changes?${query}`)}`);
  const messages = [...text.matchAll(/\{.*"Event":"state".*/g)].map(([line]) => JSON.parse(line));
  const rows = messages.flatMap(({ Changes }) => Changes.map(({ Value }: { Value: JournalRow }) => Value));
  return { rows, Earlier: messages.at(-1).Earlier };
}

/** Writes the keys in turn, 100 times in each transaction. */
async function beat(api: Api, keys: string[], writes: number): Promise<void> {
  const txn = Array.from({ length: 100 }, (_, at) => ({
    KV: { Verb: "set", Key: keys[at % keys.length], Value: btoa(String(at)) },
  }));
  for (let done = 0; done < writes; done += txn.length) await manage(api, "PUT", "txn", txn);
}

const tally = (rows: JournalRow[], key: string): [rows: number, changes: number] => {
  const own = rows.filter(({ Key }) => Key === key);
  return [own.length, own.reduce((sum, { Folded = 0 }) => sum + 1 + Folded, 0)];
};

for (const [where, options] of [
  ["files", disk],
  ["table storage", onTables],
] as const)
  test(`an hour of two busy keys and a busy lock leaves an earlier change in the state, on ${where}`, async (t) => {
    const agent = await startTestAgent(options());
    t.after(() => agent.stop());
    await put(agent, "config", "1");
    for (let round = 0; round < 20; round++) {
      const { ID } = (await manage(agent, "PUT", "session/create", { LockDelay: "0s" })).json();
      await manage(agent, "PUT", `kv/leader?acquire=${ID}`, "me");
      await manage(agent, "PUT", `session/destroy/${ID}`);
    }
    const { ID } = (await manage(agent, "PUT", "session/create", {})).json();
    await manage(agent, "PUT", `kv/a?acquire=${ID}`, "me");
    await beat(agent, ["a", "b"], 36_000);
    const { rows, Earlier } = await stateOf(agent, "limit=400&fold");
    // The lock of "a" and the creation of "b" are no changes of a value, so they stay.
    assert.deepEqual(
      ["config", "leader", "a", "b"].map((key) => tally(rows, key)),
      [
        [1, 1],
        [5, 40],
        [6, 18_001],
        [6, 18_000],
      ],
    );
    assert.deepEqual([Earlier, rows.some(({ Kind }) => Kind === "session")], [false, false]);
    const plain = await stateOf(agent, "limit=400");
    assert.deepEqual([plain.rows.length, tally(plain.rows, "config"), plain.Earlier], [400, [0, 0], undefined]);
  });

test("a folded state stops after a fixed amount of work, and a higher limit reads further", async (t) => {
  const agent = await startTestAgent(disk());
  t.after(() => agent.stop());
  await put(agent, "config", "1");
  await beat(agent, ["a"], 101_000);
  const near = await stateOf(agent, "limit=400&fold");
  const far = await stateOf(agent, "limit=2000&fold");
  assert.deepEqual([tally(near.rows, "config"), near.Earlier], [[0, 0], true]);
  assert.deepEqual([tally(far.rows, "config"), tally(far.rows, "a")[1], far.Earlier], [[1, 1], 101_000, false]);
});

test("a folded state does not count the keys that a token may not read", async (t) => {
  const agent = await startTestAgent({ config: { acl: aclOn() } });
  t.after(() => agent.stop());
  await beat(agent, ["open/a", "closed/b"], 100);
  const { secret } = await newToken(agent, readKeys("open/"));
  const { text } = await agent.fetch("GET", "/v1/watch?once&of=changes%3Ffold", undefined, as(secret));
  assert.deepEqual([text.match(/"Folded":\d+/g), text.includes("closed/")], [['"Folded":44'], false]);
});

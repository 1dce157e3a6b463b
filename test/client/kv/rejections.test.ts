// A followed value that its codec rejects, against a real agent.
// Runner: own process
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { json } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";

test("it is logged once, without the value, even if nobody looks or each request makes a codec", async (t) => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const { warn } = console;
  const warnings: string[] = [];
  console.warn = (...words) => warnings.push(words.join(" "));
  t.after(() => void (console.warn = warn));
  const follow = () => kv.follow("flag", json(z.boolean()));
  await kv.put("flag", "true");
  const flag = follow();
  await flag.ready();

  await kv.put("flag", "hunter2");
  await eventually("a warning", () => warnings.length > 0);
  for (let request = 0; request < 3; request++) assert.equal((await follow().ready()).value, true);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /codec rejects the value of "flag"/);
  assert.doesNotMatch(warnings[0]!, /hunter2/);

  await kv.put("flag", "false");
  await eventually("the good value", () => flag.lookup().value === false);
  await kv.put("flag", "hunter2");
  await eventually("a second warning", () => warnings.length === 2);
});

test("`onError` gets it instead, also in a new copy, and other changes of a tree do not repeat it", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const errors: Error[] = [];
  const follow = () => kv.followTree("flags/", json(z.boolean()), { onError: (error) => errors.push(error as Error) });
  for (const name of "abcdefg") await kv.put(`flags/${name}`, "1");
  await kv.put("flags/folder/", "");
  const tree = follow();
  await tree.ready();
  await kv.put("flags/good", "true");
  await eventually("the new key", () => tree.lookup().value.has("good") && follow().lookup().value.has("good"));
  await kv.put("flags/g", "2");
  await eventually("a second report", () => errors.length > 1);
  assert.deepEqual(
    errors.map(({ message }) => /value of (.*?):/.exec(message)![1]),
    ['"flags/a", "flags/b", "flags/c" and 4 more', '"flags/g"'],
  );
  assert.match(String(errors[1]!.cause), /flags\/g: .*boolean/);
});

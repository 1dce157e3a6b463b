// When a process has far too many watches, those that the program has dropped give way, and those that it holds do not.
// Runner: own process
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { text } from "../../../src/client/index.ts";
import { asConsul, names, world } from "./world.ts";

setFlagsFromString("--expose-gc");
const collect = () => runInNewContext("gc")();

test("with more tokens than connections, dropped watches stop, say so, and start at the next read", async (t) => {
  const w = await world(t);
  const own = w.follow("flag");
  w.follow("asked").lookup();
  const visit = (token) => w.client.kv.follow("flag", text, { token });
  names(45, "visitor").forEach(visit);
  await w.pass(1_000).then(collect);
  await w.pass(150_000);
  w.requests.length = 0;
  await w.put(["flag", "asked"], "on");
  await w.pass(6_000);
  assert.deepEqual([w.requests, own.lookup().value, visit("visitor0").lookup().stale], [[], "on", true]);
  assert.equal(w.follow("asked").lookup().value, "on");
  assert.equal((await w.whilst(visit("visitor1").ready())).value, "on");
});

test("without streams, hundreds of keys that were read once give way to a new one", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const held = w.follow("held");
  names(290).forEach(w.follow);
  await w.pass(1_000).then(collect);
  await w.pass(66_000);
  const late = w.follow("late");
  await w.pass(500);
  await w.put(["held", "late"], "on");
  await w.until(() => late.lookup().value === "on");
  assert.equal(held.lookup().value, "on");
});

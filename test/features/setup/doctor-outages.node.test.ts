// `doctor` with a server that is dead or cut off.
import assert from "node:assert/strict";
import { test } from "node:test";
import { examine, found, three, type } from "./doctor-support.ts";

test("`doctor` reports a dead read replica, until it is restarted or removed", async (t) => {
  const { cluster, leader } = await three(t, { configOf: ({ name }) => ({ readReplica: name === "s4" }) });
  const replica = await cluster.join("server");
  const isReported = async (): Promise<boolean> => {
    await cluster.advance(60_000);
    return (await examine(leader)).Findings.some(({ Check }) => Check === "read-replicas");
  };
  assert.equal(await isReported(), false);
  await replica.crash();
  assert.equal(await isReported(), true);
  await replica.restart();
  assert.equal(await isReported(), false);
  await replica.crash();
  assert.equal(await isReported(), true);
  const { Problem, Otherwise } = await found(leader, "read-replicas");
  assert.match(Problem, /: s4\.$/);
  assert.equal((await type(leader, Otherwise!.Commands[0]!)).code, 0);
  assert.equal(await isReported(), false);
});

test("on a server that is cut off, `doctor` lists each unchecked check once", async (t) => {
  const { cluster, leader, nodes } = await three(t);
  const follower = nodes.find((node) => node !== leader)!;
  cluster.cut([follower]);
  await cluster.advance(3000);
  const { out } = await type(follower, "doctor");
  assert.equal(out.match(/\bclocks\b/g)?.length, 1, out);
});

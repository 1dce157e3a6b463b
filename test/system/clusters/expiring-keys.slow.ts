// Expiring keys and counters on real servers, one on each runtime.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { GroupProcesses, type ServerProcess } from "./group.ts";
import { assertUnlessBusy } from "../../support/time-bounds.ts";

const KEYS = 100_000;
const AT_ONCE = 125;
/** Long enough to write all keys first. */
const DUE_IN_MS = 45_000;

const txn = (server: ServerProcess, operations: object[]) =>
  server.send("PUT", "/v1/txn", JSON.stringify(operations.map((KV) => ({ KV }))), 30_000);
const terms = (group: GroupProcesses) => Promise.all(group.servers.map(async (server) => (await server.raft())?.term));

test("100,000 keys expire together without an election or a failed write", async (t) => {
  const group = await GroupProcesses.start(["node", "bun", "deno"]);
  t.after(() => group.stop());
  const leader = await group.settled();
  const dueMs = Date.now() + DUE_IN_MS;
  for (let from = 0; from < KEYS; from += AT_ONCE) {
    const write = {
      Verb: "set-expiring",
      Value: btoa("v".repeat(200)),
      TTL: `${Math.max(1000, dueMs - Date.now())}ms`,
    };
    const reply = await txn(
      leader,
      Array.from({ length: AT_ONCE }, (_, at) => ({ ...write, Key: `due/${from + at}` })),
    );
    assert.equal(reply.status, 200, reply.text);
  }
  assertUnlessBusy(Date.now() < dueMs, "the first keys expired before the last were written");
  const before = await terms(group);
  let slowestMs = 0;
  await eventually("the sweep of all keys", async () => {
    const startedMs = performance.now();
    assert.equal((await leader.send("PUT", "/v1/kv/lasting", String(startedMs))).text, "true");
    if (Date.now() >= dueMs) slowestMs = Math.max(slowestMs, performance.now() - startedMs);
    return (await leader.send("GET", "/v1/kv/?keys&separator=/")).text === '["lasting"]';
  });
  t.diagnostic(`swept ${Date.now() - dueMs} ms after the deadline; the slowest write took ${Math.round(slowestMs)} ms`);
  await group.settled();
  assertUnlessBusy((await terms(group)).join() === before.join(), "there was an election");
});

test("of 50 callers 5 pass a limit of 5, and one takes a code, although the leader is killed", async (t) => {
  const group = await GroupProcesses.start(["node", "bun", "deno"]);
  t.after(() => group.stop());
  const leader = await group.settled();
  const others = group.servers.filter((server) => server !== leader);
  assert.equal((await leader.send("PUT", "/v1/kv/code?ttl=10m", "x")).text, "true");
  const call = async (at: number) => {
    const server = others[at % 2]!;
    const counted = await txn(server, [{ Verb: "increment", Key: "attempts", By: 1, TTL: "10m" }]);
    return counted.status === 200 ? Number(atob(JSON.parse(counted.text).Results[0].KV.Value)) : Infinity;
  };
  const take = (at: number) =>
    txn(
      others[at % 2]!,
      ["get", "delete"].map((Verb) => ({ Verb, Key: "code" })),
    );
  const early = await Promise.all([0, 1, 2].map(call));
  await leader.signal("SIGKILL");
  const callers = Array.from({ length: 50 }, (_, at) => at);
  const [late, takes] = await Promise.all([Promise.all(callers.slice(3).map(call)), Promise.all(callers.map(take))]);
  assert.deepEqual([...early, ...late].filter((count) => count <= 5).sort(), [1, 2, 3, 4, 5]);
  assert.equal(takes.filter(({ status }) => status === 200).length, 1);
});

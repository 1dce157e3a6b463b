// For every route that reads: work ends when its client has left, whenever that happens.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { routes } from "../../scripts/whole-api.ts";
import { turnsOf } from "../../src/host/long-work-turns.ts";
import type { Reply } from "../../src/http/reply.ts";
import { Cluster } from "../server/cluster.ts";
import { startTestAgent, type TestAgent, type TestBody, TestRequest } from "../support/agent.ts";

const ROWS = 400;
/** The turns that may be under way or due when a client leaves. */
const TURNS_AFTER_MAX = 2;

/** An agent at which a few hundred rows are long work. */
async function filled(t: TestContext): Promise<{ agent: TestAgent; work: { turns: number }; write(): Promise<void> }> {
  const agent = await startTestAgent({ platform: { turnRows: 16 } });
  t.after(() => agent.stop());
  const put = async (path: string, body: TestBody): Promise<void> =>
    assert.equal((await agent.fetch("PUT", `/v1/${path}`, body)).status, 200);
  const register = (Node: string, Output: string): Promise<void> =>
    put("catalog/register", {
      Node,
      Address: "10.0.0.1",
      Service: { Service: "any" },
      Check: { Name: "c", ServiceID: "any", Output },
    });
  for (let at = 0; at < ROWS; at++) {
    await put(`kv/any/${at}`, "x".repeat(3000));
    await register(`n${at}`, "");
  }
  const turns = turnsOf(agent.agent.timers);
  const work = { turns: 0 };
  const timed = turns.timed.bind(turns);
  turns.timed = (name, run) => (work.turns++, timed(name, run));
  let writes = 0;
  // No answer is left in a cache after it.
  const write = async (): Promise<void> => {
    await put("kv/any/0", String(++writes));
    await put("catalog/register", { Node: "n0", Address: `10.1.${writes >> 8}.${writes & 255}` });
    await register("n1", String(writes));
  };
  return { agent, work, write };
}

/** Each route that reads, as it is and with each parameter that makes it long or makes it wait. */
function targets(index: number): string[] {
  const values = { at: index - ROWS, filter: 'Node != "x"', index: 2 * index, of: "changes" };
  return routes
    .filter(({ method, path }) => method === "GET" && !/^\/debug|^\/v1\/snapshot/.test(path))
    .flatMap(({ path, params }) => {
      const target = `${path.replace("*", "any")}?${params.includes("recurse") ? "recurse" : ""}`;
      const more = Object.entries(values).filter(([name]) => params.includes(name));
      return [target, ...more.map(([name, value]) => `${target}&${name}=${encodeURIComponent(value)}`)];
    });
}

/** Lets the agent work until it has nothing to do. */
async function untilIdle(agent: TestAgent, work: { turns: number }): Promise<void> {
  for (let seen = -1; seen !== work.turns;) {
    seen = work.turns;
    await agent.settle();
  }
}

/** Reads a reply as a runtime does, until the client leaves. */
async function drain(request: TestRequest, reply: Reply | Promise<Reply>): Promise<void> {
  const { body } = await reply;
  if (!(body instanceof ReadableStream)) return;
  const reader = body.getReader();
  request.onGone(() => void reader.cancel().catch(() => {}));
  while (!(await reader.read()).done);
}

test("no route goes on working or waiting for a client that has left, before, at or after its start", async (t) => {
  const { agent, work, write } = await filled(t);
  const { server } = agent.agent;
  const wasted = new Map<string, number>();
  const long = new Set<string>();
  for (const target of targets(server.state.lastIndex))
    for (const turnsBefore of [-1, 0, 3, Infinity]) {
      await write();
      await untilIdle(agent, work);
      const request = new TestRequest("GET", target, undefined, {});
      const blocked = server.blocked;
      if (turnsBefore < 0) request.leave();
      const started = work.turns;
      drain(request, agent.running.handle(request)).catch(() => {});
      if (turnsBefore === Infinity) await untilIdle(agent, work);
      else for (let turn = 0; turn < turnsBefore; turn++) await setImmediate();
      if (work.turns - started > 5 * TURNS_AFTER_MAX) long.add(target.split("?")[0]!);
      request.leave();
      // What is not in turns has ended by now.
      await setImmediate();
      const left = work.turns;
      await untilIdle(agent, work);
      if (work.turns - left > TURNS_AFTER_MAX) wasted.set(`${target}, after ${turnsBefore}`, work.turns - left);
      assert.equal(server.blocked, blocked, `${target} still waits`);
    }
  assert.deepEqual(wasted, new Map());
  for (const path of ["watch/changes", "watch", "history", "kv/any", "watch/kv/any", "health/state/any"])
    assert.ok(long.has(`/v1/${path}`), `${path} is long enough to show anything`);
});

test("work that clients share goes on until the last has left", async (t) => {
  const { agent, work, write } = await filled(t);
  const ask = () => agent.send("GET", "/v1/internal/ui/services");
  const first = ask();
  const second = ask();
  first.gone();
  assert.equal((await second.reply).json()[0].InstanceCount, ROWS);
  await write();
  const both = [ask(), ask()];
  await setImmediate();
  for (const each of both) each.gone();
  const left = work.turns;
  await untilIdle(agent, work);
  assert.equal(work.turns, left);
});

test("a request that is not a GET gets a reply when its work is given up, so that it stops counting", async (t) => {
  const { agent } = await filled(t);
  const tree = [{ KV: { Verb: "get-tree", Key: "any/" } }];
  const longBody = { Node: "n", Address: "10.0.0.1", Service: { Service: "s", Tags: Array(5000).fill("t") } };
  for (const [path, body] of [
    ["txn", tree],
    ["catalog/register", longBody],
  ] as const) {
    const { reply, gone } = agent.send("PUT", `/v1/${path}`, body);
    await setImmediate();
    gone();
    assert.equal((await reply).text, "The client has gone", path);
  }
});

for (const place of ["a client agent", "another datacenter", "a client agent of another datacenter"])
  test(`a server stops a long read whose client has left at ${place}`, async (t) => {
    const cluster = await Cluster.federate(["dc1", "dc2"], 1, { platformOf: () => ({ turnRows: 16 }) });
    t.after(() => cluster.stop());
    const server = cluster.leaderOf("dc1")!;
    const near = place.includes("client")
      ? await cluster.join("client", place.includes("another") ? "dc2" : "dc1")
      : cluster.leaderOf("dc2")!;
    await cluster.until(() => near.running!.agent.lan.servers.length > 0, "the agent knows a server");
    const sets = Array.from({ length: 125 }, (_, at) => ({ KV: { Verb: "set", Key: `k/${at}`, Value: "" } }));
    await cluster.run(server.fetch("PUT", "/v1/txn", sets));
    const { timers, server: own } = server.running!.agent;
    // Each turn takes a quarter of a second, as at a server that has too much to do.
    const turns = turnsOf(timers);
    const work = { turns: 0 };
    const timed = turns.timed.bind(turns);
    const after = timers.after.bind(timers);
    turns.timed = (name, run) => (work.turns++, timed(name, run));
    timers.after = (ms, run) => after(ms || 250, run);
    for (const path of ["kv/k?keys", "history?", "watch/changes?", `kv/k?keys&at=${own.state.lastIndex}`]) {
      const turnsIf = async (leaves: boolean): Promise<number> => {
        await cluster.run(server.fetch("PUT", "/v1/txn", sets.with(0, { KV: { ...sets[0]!.KV, Value: "AA==" } })));
        await cluster.run(server.fetch("PUT", "/v1/txn", sets));
        const request = new TestRequest("GET", `/v1/${path}&dc=dc1`, undefined, {});
        drain(request, near.running!.handle(request)).catch(() => {});
        await cluster.advance(300);
        if (leaves) request.leave();
        await cluster.advance(1000);
        const before = work.turns;
        await cluster.advance(9000);
        request.leave();
        await cluster.advance(1000);
        return work.turns - before;
      };
      assert.ok((await turnsIf(false)) > 2 * TURNS_AFTER_MAX, `${path} is long`);
      assert.ok((await turnsIf(true)) <= TURNS_AFTER_MAX, `${path} goes on`);
    }
  });

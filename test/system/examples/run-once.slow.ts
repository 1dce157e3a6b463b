// The job that runs once, as docs/copies.md has it. A crash takes a session's real TTL and lock delay.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient } from "../../../src/client/index.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { filesUnder, writeFiles } from "../frameworks/manual.ts";

const folder = temporaryDir();
after(folder.remove);
const recipe = filesUnder("Distributed locks", "copies")["run-once.ts"];
const client = new URL("../../../src/client/index.ts", import.meta.url).href;
writeFiles(folder.path, { "run-once.mts": recipe.replace("proconsul/client", client) });
const { runOnce } = await import(pathToFileURL(join(folder.path, "run-once.mts")).href);

/** Starts a datacenter. Each call of `run` is another instance, and `runs` names those that began the job. */
async function start(t) {
  const agent = await startTestAgent();
  t.after(() => agent.close());
  const runs: string[] = [];
  const cutOff = new Set<string>();
  async function run(name: string, dueMs: number, work?: (lost: AbortSignal) => Promise<unknown>): Promise<void> {
    await using consul = createClient({
      fetch: (url, init) => (cutOff.has(name) ? Promise.reject(new TypeError("down")) : agent.fetch(url, init)),
    });
    await runOnce(consul, "report", dueMs, async (lost) => {
      runs.push(name);
      await work?.(lost);
    });
  }
  const sessions = async () => (await agent.client.session.list()).value;
  return { consul: agent.client, run, runs, cutOff, sessions };
}

describe("the manual's job that runs once", { concurrency: true }, () => {
  test("one of two instances runs it", async (t) => {
    const { run, runs, sessions } = await start(t);
    const work = () => eventually("the other waits", async () => runs.length > 1 || (await sessions()).length === 2);
    await Promise.all([run("a", 1000, work), run("b", 1000, work)]);
    assert.equal(runs.length, 1);
  });

  test("a late instance skips it, even after the next run", async (t) => {
    const { run, runs } = await start(t);
    await run("first", 1000);
    await run("late", 1000);
    await run("next", 2000);
    await run("very late", 1000);
    assert.deepEqual(runs, ["first", "next"]);
  });

  test("the next instance repeats a run that threw", async (t) => {
    const { run, runs } = await start(t);
    await assert.rejects(
      run("a", 1000, () => Promise.reject(new Error("no paper"))),
      /no paper/,
    );
    await run("b", 1000);
    assert.deepEqual(runs, ["a", "b"]);
  });

  test("a waiting instance takes over from one that falls silent, which records nothing if it returns", async (t) => {
    const { run, runs, cutOff } = await start(t);
    const pause = Promise.withResolvers<void>();
    const silent = run("silent", 1000, () => pause.promise);
    await eventually("the job begins", () => runs.length === 1);
    cutOff.add("silent");
    await run("waiting", 1000);
    await run("next", 2000);
    cutOff.clear();
    pause.resolve();
    await assert.rejects(silent);
    await run("late", 2000);
    assert.deepEqual(runs, ["silent", "waiting", "next"]);
  });

  test("a job that stops early in an outage is not recorded, although its session survives", async (t) => {
    const { consul, run, cutOff } = await start(t);
    const work = async (lost) => {
      cutOff.add("a");
      await eventually("the lock counts as lost", () => lost.aborted);
      cutOff.clear();
    };
    await assert.rejects(run("a", 1000, work));
    assert.equal((await consul.kv.get("jobs/report/done")).value, null);
  });

  test("a time that is not a number is refused, and does not block later runs", async (t) => {
    const { run, runs } = await start(t);
    await assert.rejects(run("bad", Number.NaN), /dueMs must be/);
    await run("good", 1000);
    assert.deepEqual(runs, ["good"]);
  });

  test("an instance that loses the lock just before its write records nothing", async (t) => {
    const { consul, sessions } = await start(t);
    const txn = async (operations) => {
      await consul.session.destroy((await sessions())[0].ID);
      return consul.txn(operations);
    };
    await assert.rejects(
      runOnce({ ...consul, txn }, "report", 1000, async () => {}),
      /ran, but was not recorded/,
    );
    assert.equal((await consul.kv.get("jobs/report/done")).value, null);
  });
});

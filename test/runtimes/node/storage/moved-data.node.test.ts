// A running server whose data directory is replaced, deleted or moved.
import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import * as agents from "../../../support/process.ts";

/** Starts servers on directories below `top`, and ends them with the test. */
function site(t: TestContext, runtime: agents.RuntimeName) {
  const { path: top, remove } = agents.temporaryDir();
  const started: agents.AgentProcess[] = [];
  t.after(() => Promise.all(started.map((agent) => agent.kill())).then(remove));
  const start = async (dir: string): Promise<agents.AgentProcess> => {
    const [first] = started;
    const agent = await agents.startAgent({ runtime, dataDir: join(top, dir), ...(first && { ports: first.ports }) });
    started.push(agent);
    return agent;
  };
  return { top, start };
}

function hasEnded({ pid }: agents.AgentProcess): boolean {
  try {
    return !process.kill(pid, 0);
  } catch {
    return true;
  }
}

/** Pauses the server meanwhile, so that it neither changes a file nor sees a half-done change. */
async function stopsAfter(agent: agents.AgentProcess, reason: string, change: () => void): Promise<void> {
  process.kill(agent.pid, "SIGSTOP");
  change();
  process.kill(agent.pid, "SIGCONT");
  await agents.eventually(
    () => `it stops with the reason:\n${agent.log()}`,
    () => hasEnded(agent) && agent.log().includes(`was ${reason} while this server was running`),
  );
  assert.equal(await agent.terminate(), 1);
  assert.doesNotMatch(agent.log(), /^\s+at |Cannot release/m);
}

for (const runtime of agents.RUNTIMES) {
  test(`a server on ${runtime} stops if its data is replaced or deleted, and starts on the copy`, async (t) => {
    const { top, start } = site(t, runtime);
    const first = await start("data");
    await first.send("PUT", "/v1/kv/a", "before");
    await stopsAfter(first, "replaced", () => {
      cpSync(`${top}/data`, `${top}/copy`, { recursive: true });
      rmSync(`${top}/data`, { recursive: true });
      symlinkSync("copy", `${top}/data`);
    });
    const second = await start("data");
    assert.equal((await second.send("GET", "/v1/kv/a?raw")).text, "before");
    await stopsAfter(second, "deleted", () => rmSync(`${top}/copy`, { recursive: true }));
  });

  test(`a server on ${runtime} outlives the renaming of a parent, and loses nothing`, async (t) => {
    const { top, start } = site(t, runtime);
    const first = await start("old/data");
    renameSync(`${top}/old`, `${top}/new`);
    // More than a segment holds.
    for (let n = 0; n < 36; n++)
      assert.equal((await first.send("PUT", "/v1/kv/a", `${n}`.padEnd(500_000))).text, "true");
    await agents.eventually("it warns", () => first.log().includes("the Raft log is no longer in"));
    await first.terminate();
    const second = await start("new/data");
    assert.equal((await second.send("GET", "/v1/kv/a?raw")).text.trim(), "35");
  });
}

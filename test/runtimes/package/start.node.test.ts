// What the package's agent loads, and that it reuses compiled code. bench/start.ts measures the time that this saves.
import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { buildIfStale } from "../../support/built.ts";
import { runtimeCommand, RUNTIMES, startAgentProcess } from "../../support/process.ts";
import { checkSize } from "../../support/sizes.ts";
import { root } from "../../support/suites.ts";
import { runProgram } from "../../system/package/built-package.ts";
import { takesCaches } from "./takes-caches.ts";

const CLI = join(root, "dist/cli.js");

await buildIfStale();

function newFolder(t: TestContext): string {
  const dir = fs.mkdtempSync(join(tmpdir(), "proconsul-cache-"));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

/** Starts an agent with its cache in `dir`, writes a key, and lets the agent end. */
async function runOnce(runtime: string[], dir: string): Promise<void> {
  const command = ["env", "-u", "NODE_COMPILE_CACHE", `CACHE_DIRECTORY=${dir}`, ...runtime, CLI];
  const agent = await startAgentProcess(command, { group: true });
  try {
    assert.equal(await (await fetch(`${agent.base}/v1/kv/a`, { method: "PUT" })).json(), true);
    await agent.interrupt();
  } finally {
    await agent.stop();
  }
}

for (const runtime of RUNTIMES)
  test(`on ${runtime}, a second start uses the cache, and a damaged one is replaced`, async (t) => {
    const dir = newFolder(t);
    await runOnce(runtimeCommand(runtime), dir);
    if (!takesCaches(runtime)) return assert.deepEqual(fs.readdirSync(dir), []);
    const [largest] = fs
      .readdirSync(dir, { recursive: true, encoding: "utf8" })
      .map((name) => join(dir, name))
      .sort((a, b) => fs.statSync(b).size - fs.statSync(a).size) as [string];
    fs.utimesSync(largest, 0, 0);
    await runOnce(runtimeCommand(runtime), dir);
    assert.equal(fs.statSync(largest).mtimeMs, 0, "rejected: did V8's flags change before `proconsul:started`?");
    const damaged = fs.readFileSync(largest).fill(7, 10_000, 100_000);
    fs.writeFileSync(largest, damaged);
    await runOnce(runtimeCommand(runtime), dir);
    assert.ok(!fs.readFileSync(largest).equals(damaged));
  });

test("Deno with limited permissions starts without the cache", async (t) => {
  const dir = newFolder(t);
  const rights = ["--allow-net", "--allow-env", "--allow-sys", "--allow-read", `--allow-write=${dir}`];
  await runOnce([runtimeCommand("deno")[0]!, "run", ...rights], dir);
  assert.deepEqual(fs.readdirSync(dir), []);
});

test("the agent loads one script within its size limit, and neither other commands, HTTP/2 nor Node's fetch", async (t) => {
  const dir = newFolder(t);
  const spy = `const files = [];
    require("node:module").registerHooks({ load: (url, context, next) => (files.push(url), next(url, context)) });
    process.on("exit", () => require("node:fs").writeFileSync(__dirname + "/loaded", JSON.stringify([files, process.moduleLoadList])));`;
  fs.writeFileSync(join(dir, "spy.cjs"), spy);
  await runOnce([...runtimeCommand("node"), "--require", join(dir, "spy.cjs")], dir);
  const [urls, ofNode] = JSON.parse(fs.readFileSync(join(dir, "loaded"), "utf8")) as [string[], string[]];
  checkSize(t, "agent's start, files", urls.filter((url) => url.startsWith("file:")).length);
  assert.ok(ofNode.includes("NativeModule http"));
  assert.deepEqual(
    ofNode.filter((name) => /undici|NativeModule http2$/.test(name)),
    [],
  );
  const script = fs.readFileSync(join(root, "dist/agent-script.js"), "latin1");
  checkSize(t, "agent's script, bytes", script.length);
  assert.ok(script.includes('"src/agent/agent.ts"') && !script.includes('"src/cli/commands/'));
});

test("help and wrong arguments get the same answers as from the sources", async (t) => {
  const dir = newFolder(t);
  for (const word of ["-help", "-no-such-flag", "extra", "-config-file=missing.hcl"]) {
    const run = (file: string) =>
      runProgram([...runtimeCommand("node"), file, "agent", word], dir, { CACHE_DIRECTORY: dir });
    assert.deepEqual(await run(CLI), await run(join(root, "runtimes/cli.ts")));
  }
});

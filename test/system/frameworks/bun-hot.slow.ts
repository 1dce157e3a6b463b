// Runs the manual's recipe for `bun --hot`, and saves its file five times.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { eventually, pace, temporaryDir } from "../../support/eventually.ts";
import { runtimeCommand, startAgentProcess, toolCommand } from "../../support/process.ts";
import { filesUnder, writeFiles } from "./manual.ts";

test("under bun --hot, the manual's program leaves one instance, and its newest version leads", async (t) => {
  const agent = await startAgentProcess(toolCommand("node"), {});
  const { path, remove } = temporaryDir();
  const client = fileURLToPath(new URL("../../../src/client/index.ts", import.meta.url));
  const program = filesUnder("Hot reload in Bun")["main.ts"].replace("proconsul/client", client);
  const save = (version: number) => writeFiles(path, { "main.ts": program.replace("version 1", `version ${version}`) });
  save(1);
  const env = { PATH: process.env.PATH, CONSUL_HTTP_ADDR: agent.base };
  const bun = spawn(runtimeCommand("bun")[0], ["--hot", "main.ts"], { cwd: path, env });
  t.after(async () => {
    bun.kill("SIGKILL");
    await agent.stop();
    remove();
  });
  let output = "";
  for (const stream of [bun.stdout, bun.stderr]) stream.on("data", (text) => (output += text));
  const count = async (route: string) => (await (await fetch(`${agent.base}/v1/${route}`)).json()).length;
  for (let version = 1; version <= 6; version++) {
    if (version > 1) save(version);
    await eventually(
      () => `version ${version} leads, in: ${output}`,
      () => output.includes(`version ${version} leads`),
    );
    // File watchers drop a change that follows another too closely.
    await pace(300);
  }
  await eventually("one session", async () => (await count("session/list")) === 1);
  assert.equal(await count("catalog/service/jobs"), 1);
});

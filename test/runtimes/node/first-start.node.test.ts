// The messages that an agent prints when something is missing at its first start.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { eventually, temporaryDir, toolCommand } from "../../support/process.ts";
import { freePorts } from "../../support/ports.ts";

const [program = "", ...tool] = toolCommand("node");

test("an agent started without arguments prints lines that suggest the next commands", () => {
  const { status, stderr } = spawnSync(program, [...tool, "agent"], { encoding: "utf8" });
  assert.equal(status, 1);
  assert.match(stderr, /data_dir cannot be empty/);
  assert.match(stderr, /proconsul agent -dev/);
  assert.match(stderr, /proconsul agent -server -bootstrap-expect=1 -bind 127\.0\.0\.1 -data-dir \./);
  assert.match(stderr, /proconsul init/);
});

test("a server that was not bootstrapped says why it has no leader", { timeout: HUNG_MS }, async () => {
  const dir = temporaryDir();
  const [server, lan] = await freePorts(2);
  const ports = [
    `-server-port=${server}`,
    `-serf-lan-port=${lan}`,
    "-serf-wan-port=-1",
    "-http-port=-1",
    "-dns-port=-1",
  ];
  const agent = spawn(program, [...tool, "agent", "-server", `-data-dir=${dir.path}`, "-bind=127.0.0.1", ...ports]);
  let said = "";
  for (const stream of [agent.stdout, agent.stderr]) stream.on("data", (chunk) => (said += String(chunk)));
  try {
    await eventually("it says so", () =>
      /has no leader until they join\. Start it with -retry-join.+"proconsul init".+-bootstrap-expect=1/.test(said),
    );
  } finally {
    agent.kill("SIGKILL");
    dir.remove();
  }
});

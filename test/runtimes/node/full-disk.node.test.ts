// A server whose disk is full before it starts. A small in-memory file system acts as the disk.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  type AgentProcess,
  eventually,
  RUNTIMES,
  startAgentProcess,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";

const canMount = process.platform === "linux" && process.getuid?.() === 0;

function fill(file: string): void {
  try {
    for (;;) appendFileSync(file, Buffer.alloc(4096));
  } catch (error) {
    assert.equal((error as NodeJS.ErrnoException).code, "ENOSPC");
  }
}

async function put(agent: AgentProcess): Promise<string> {
  return (await fetch(`${agent.base}/v1/kv/large`, { method: "PUT", body: "x".repeat(400_000) })).text();
}

for (const runtime of RUNTIMES) {
  test(
    `a server on ${runtime} starts on a full disk, reports the problem, and serves reads and snapshots`,
    {
      skip: !canMount && "mounting needs root on Linux",
    },
    async () => {
      const dir = temporaryDir();
      execFileSync("/bin/mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", dir.path]);
      const filler = join(dir.path, "filler");
      const args = ["-dev=false", "-server", "-bootstrap-expect=1", `-data-dir=${join(dir.path, "data")}`];
      let agent: AgentProcess | null = null;
      try {
        agent = await startAgentProcess(toolCommand(runtime), { args });
        assert.equal(await put(agent), "true");
        await agent.stop();
        fill(filler);
        agent = await startAgentProcess(toolCommand(runtime), { args });
        const { base } = agent;
        assert.equal((await fetch(`${base}/v1/kv/large?raw`)).status, 200);
        await eventually("writes are refused", async () =>
          (await put(agent as AgentProcess)).startsWith("The disk is full"),
        );
        const metrics = await (await fetch(`${base}/v1/agent/metrics?format=prometheus`)).text();
        assert.match(metrics, /^consul_raft_disk_full 1$/m);
        const health = await fetch(`${base}/v1/operator/autopilot/health`);
        assert.equal(((await health.json()) as { Healthy: boolean }).Healthy, false);
        const saved = await fetch(`${base}/v1/snapshot?stale`);
        assert.equal(saved.status, 200);
        await saved.arrayBuffer();
        rmSync(filler);
        await eventually("it takes writes again", async () => (await put(agent as AgentProcess)) === "true");
      } finally {
        await agent?.stop();
        execFileSync("/bin/umount", [dir.path]);
        dir.remove();
      }
    },
  );
}

// Under a unit like Consul's (Type=notify, which implies NotifyAccess=main), the main process must notify systemd when
// the API is ready. If it cannot, the log says what to add to the unit.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import {
  childEnvironment,
  eventually,
  runtimeCommand,
  RUNTIMES,
  temporaryDir,
  toolCommand,
} from "../../../support/process.ts";
import { freePorts } from "../../../support/ports.ts";

const manager = fileURLToPath(new URL("service-manager.py", import.meta.url));
const skip = spawnSync("python3", ["--version"]).status !== 0 && "not on this machine: python3";

async function agentWords(): Promise<{ http: string; words: string[] }> {
  const [http, server, serf] = await freePorts(3);
  const ports = [`-http-port=${http}`, `-server-port=${server}`, `-serf-lan-port=${serf}`];
  const none = ["-dns-port=-1", "-serf-wan-port=-1", "-grpc-port=-1"];
  return { http: `http://127.0.0.1:${http}`, words: ["agent", "-dev", "-bind=127.0.0.1", ...ports, ...none] };
}

describe("systemd", { concurrency: 2 }, () => {
  for (const runtime of RUNTIMES)
    for (const kind of ["a file", "an abstract name"])
      test(`systemd: on ${runtime}, the main process notifies ${kind} of its start and reloads`, { skip }, async () => {
        const folder = temporaryDir();
        const socket = kind === "a file" ? join(folder.path, "notify") : `@${folder.path}/notify`;
        const { http, words } = await agentWords();
        const address = `${http}/v1/agent/self`;
        const file = join(folder.path, "agent.json");
        writeFileSync(file, "{}");
        words.push(`-config-file=${file}`);
        const child = spawn("python3", [manager, socket, address, ...toolCommand(runtime), ...words], {
          env: childEnvironment(),
        });
        let errors = "";
        child.stderr.on("data", (chunk: Buffer) => (errors += chunk.toString()));
        const said: Record<string, unknown>[] = [];
        createInterface({ input: child.stdout }).on("line", (line) => {
          if (line.startsWith("{")) said.push(JSON.parse(line) as Record<string, unknown>);
        });
        const closed = once(child, "close");
        try {
          await eventually("it is ready", () => said.length > 0);
          const { main, ...ready } = said[0] as { main: number };
          assert.deepEqual(ready, { ready: true, status: 200 });
          assert.match(JSON.stringify(await (await fetch(address)).json()), /"Config"/);
          for (const [text, status] of [
            ['{ "default_intention_policy": "deny" }', /^STATUS=Reload failed: .+ default_intention_policy: restart/],
            ["{", /^STATUS=Reload failed: the configuration was refused/],
            ["{}", /^STATUS=$/],
          ] as const) {
            writeFileSync(file, text);
            process.kill(main, "SIGHUP");
            await eventually("it tells how the reload went", () => said.length > 1);
            assert.match(String(said.pop()!.message), status);
          }
          child.stdin.end();
          await closed;
          assert.deepEqual(said.slice(1), [{ ended: 0 }]);
          assert.equal(errors, "", "the runtime warns of nothing");
          assert.throws(() => process.kill(main, 0), "the agent has ended");
        } finally {
          child.stdin.end();
          folder.remove();
        }
      });

  const started: Record<string, string> = { SYSTEMD_EXEC_PID: "1" };
  const mute = RUNTIMES.flatMap((runtime) => [
    { runtime, why: "there is no socket", more: {}, said: /nothing can be sent/ },
    { runtime, why: "the unit started another process", more: started, said: /the unit starts process 1,/ },
  ]);
  mute.push({
    runtime: "node",
    why: "FFI is off",
    more: { NODE_OPTIONS: "--no-experimental-ffi" },
    said: /need node:ffi/,
  });
  for (const { runtime, why, more, said } of mute)
    test(`systemd: on ${runtime}, when ${why}, the agent runs and says what the unit needs`, async () => {
      const folder = temporaryDir();
      const { http, words } = await agentWords();
      const child = spawn(runtimeCommand(runtime)[0] as string, [...toolCommand(runtime).slice(1), ...words], {
        env: childEnvironment({ NOTIFY_SOCKET: join(folder.path, "none"), ...more }),
        stdio: ["ignore", "pipe", "pipe"],
      });
      let log = "";
      child.stdout.on("data", (chunk: Buffer) => (log += chunk.toString()));
      const closed = once(child, "close");
      try {
        await eventually(`the log says it:\n${log}`, () => log.includes("Type=exec"));
        assert.match(log, said);
        assert.equal((await fetch(`${http}/v1/status/leader`)).status, 200);
      } finally {
        child.kill();
        await closed;
        folder.remove();
      }
    });
});

// A client agent whose disk can be stalled. strace holds its system calls, and so their threads, as a hung disk does.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { eventually, WAIT_MS_MAX } from "../../../support/eventually.ts";
import { type RuntimeName, startAgentProcess, toolCommand } from "../../../support/process.ts";

const VALUE = "x".repeat(100_000);

export const skipWithoutStrace = (): string | false =>
  (process.getuid?.() !== 0 || spawnSync("strace", ["-V"]).status !== 0) && "it needs strace and root";

/** Holds these calls of a process, and resolves once one hangs. The returned function lets them go on. */
async function stall(t: TestContext, pid: number, calls: string): Promise<() => Promise<unknown>> {
  const strace = spawn("strace", ["-f", `-p${pid}`, `-etrace=${calls}`, `-einject=${calls}:delay_enter=1000s`]);
  const ended = once(strace, "exit");
  const resume = (): Promise<unknown> => {
    strace.kill("SIGKILL");
    return ended;
  };
  t.after(resume);
  let output = "";
  strace.stderr.on("data", (chunk: Buffer) => (output += chunk.toString()));
  await eventually(
    () => `a call hangs: ${output}`,
    () => calls.split(",").some((call) => output.includes(`${call}(`)),
  );
  return resume;
}

interface StalledClient {
  send(path: string, body?: string): Promise<Response>;
  /** Waits for a compressed read, and for more runs of a check by host name. */
  goesOn(): Promise<void>;
  resume(): Promise<unknown>;
}

/** Starts a server and a client agent, and stalls the client agent's writes, syncs and touches. */
export async function stalledClient(t: TestContext, runtime: RuntimeName, config: object = {}): Promise<StalledClient> {
  let probes = 0;
  const app = createServer((_, reply) => reply.setHeader("Connection", "close").end(String((probes += 1))));
  t.after(() => void app.close());
  await once(app.listen(0, "127.0.0.1"), "listening");
  const check = { name: "app", http: `http://localhost:${(app.address() as AddressInfo).port}`, interval: "1s" };
  const server = await startAgentProcess(toolCommand("node"));
  t.after(() => server.stop());
  const args = [`-retry-join=127.0.0.1:${server.ports["serf-lan"]}`];
  const options = { role: "client", node: "c1", args, config: { ...config, check } } as const;
  const client = await startAgentProcess(toolCommand(runtime), options);
  const send = (path: string, body?: string): Promise<Response> =>
    fetch(client.base + path, { signal: AbortSignal.timeout(WAIT_MS_MAX), ...(body && { method: "PUT", body }) });
  const stalling = stall(t, client.pid as number, "utimensat,pwrite64,fsync,fdatasync");
  // After strace's hook, because a process that it holds cannot end.
  t.after(() => client.stop());
  const goesOn = async (): Promise<void> => {
    const before = probes;
    // A new value, because a compressed reply may be cached.
    await (await send("/v1/kv/large", VALUE + before)).text();
    const reply = await send("/v1/kv/large?raw");
    assert.equal(reply.headers.get("Content-Encoding"), "gzip");
    assert.equal(await reply.text(), VALUE + before);
    await eventually("the check runs", () => probes > before);
  };
  return { send, goesOn, resume: await stalling };
}

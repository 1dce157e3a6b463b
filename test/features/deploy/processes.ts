// Real commands and programs, and what `run` must do with them on every runtime.
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { debuggersClose } from "../../support/debugger.ts";
import { eventually } from "../../support/eventually.ts";
import { killTree } from "../../support/kill-tree.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment } from "../../support/process.ts";

const SERVER = `
  require("node:http")
    .createServer({ keepAliveTimeout: 0 }, (request, reply) => request.resume().on("end", () => reply.end("ok")))
    .listen(process.argv[1], "127.0.0.1");
  for (const name of ["SIGHUP", "SIGUSR1"]) process.on(name, () => console.log("got " + name));
  for (const name of ["SIGTERM", "SIGINT"]) process.on(name, () => process.exit(7));
  console.log("pid " + process.pid);`;

/** A web server that drops all its requests when it is told to stop, and exits with 7. */
export const server = (port: number): string[] => [process.execPath, "-e", SERVER, String(port)];

export interface Launched {
  readonly child: ChildProcess;
  readonly code: Promise<number | null>;
  output(): string;
}

/** Starts a process in its own group, which ends with the test. */
export function launch(t: TestContext, [program, ...words]: readonly string[], base: string): Launched {
  const env = childEnvironment({ CONSUL_HTTP_ADDR: base });
  const child = spawn(program!, words, { env, detached: true });
  let output = "";
  let isClosed = false;
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
  const code = once(child, "close").then(() => ((isClosed = true), child.exitCode));
  t.after(() => void (isClosed || killTree(child.pid!, "SIGKILL")));
  return { child, code, output: () => output };
}

/** Tries `run` with the command `tool`, at the agent `base`. Deno cannot be kept from opening its debugger. */
export async function checkRun(t: TestContext, tool: readonly string[], base: string, isDeno = false): Promise<void> {
  const [port] = (await freePorts(1)) as [number];
  const name = `web${port}`;
  const count = async (query = ""): Promise<number> =>
    ((await (await fetch(`${base}/v1/health/service/${name}${query}`)).json()) as unknown[]).length;
  const run = (...words: string[]): Launched => launch(t, [...tool, "run", `-name=${name}`, ...words], base);
  const healthy = async (...flags: string[]): Promise<Launched> => {
    const started = run(`-port=${port}`, ...flags, "--", ...server(port));
    await eventually(started.output, async () => started.output().includes("pid ") && (await count("?passing")) === 1);
    return started;
  };

  const stopped = await healthy("-check=/health", "-grace=1h");
  for (const signal of ["SIGHUP", "SIGUSR1"] as const) {
    stopped.child.kill(signal);
    await eventually(stopped.output, () => stopped.output().includes(`got ${signal}`));
  }
  stopped.child.kill("SIGTERM");
  await eventually(stopped.output, () => stopped.output().includes("has left discovery"));
  assert.deepEqual([await count(), await (await fetch(`http://127.0.0.1:${port}`)).text()], [0, "ok"]);
  await debuggersClose(stopped.output());
  stopped.child.kill("SIGINT");
  assert.equal(await stopped.code, 7, stopped.output());
  if (!isDeno) assert.doesNotMatch(stopped.output(), /debugger/i);

  const crashed = await healthy("-interval=1h");
  process.kill(Number(/pid (\d+)/.exec(crashed.output())![1]), "SIGKILL");
  assert.equal(await crashed.code, 137, crashed.output());
  await eventually("it is critical", async () => (await count("?passing")) === 0 && (await count()) === 1);

  const missing = run("/no/such/program");
  assert.equal(await missing.code, 127, missing.output());
  assert.match(missing.output(), /cannot start \/no\/such\/program: there is no such program/);
  assert.equal(await count("?passing"), 0);
}

// An agent whose output is a pipe that nobody reads, as under a test fixture, or that is read late or slowly.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { closeSync, constants, openSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { eventually, eventuallyWorks, temporaryDir, WAIT_MS_MAX } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, runtimeCommand, type RuntimeName, RUNTIMES, toolCommand } from "../../support/process.ts";

const skip = process.platform === "win32" && "it needs a named pipe";
const PORTS = ["http", "dns", "server", "serf-lan", "serf-wan"];
/** The lines of this many requests fill a pipe or a socket. */
const REQUESTS = 1000;
/** Makes a line longer than a pipe takes in one piece. */
const PADDING = "x".repeat(5000);
const source = (path: string): string => JSON.stringify(new URL(`../../../runtimes/${path}`, import.meta.url).href);

/** Starts a program with both of its streams on one pipe, or on sockets. Nothing is read before `readToEnd`. */
function start(t: TestContext, [program, ...words]: string[], kind: "pipe" | "socket" = "pipe") {
  const { path, remove } = temporaryDir();
  const pipe = join(path, "pipe");
  execFileSync("mkfifo", [pipe]);
  const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  const writer = openSync(pipe, "w");
  const output = kind === "pipe" ? writer : "pipe";
  const child = spawn(program, words, { cwd: path, env: childEnvironment(), stdio: ["ignore", output, output] });
  closeSync(writer);
  t.after(() => {
    child.kill("SIGKILL");
    closeSync(reader);
    remove();
  });
  const chunks: Buffer[] = [];
  /** Reads at most what the pipe holds, so the writer is always ahead. Returns true at the end. */
  const readSome = (): boolean => {
    const chunk = Buffer.alloc(65_536);
    const length = readSync(reader, chunk);
    chunks.push(chunk.subarray(0, length));
    return length === 0;
  };
  return {
    child,
    async readToEnd(): Promise<string> {
      await eventuallyWorks("the end of the output", readSome);
      return Buffer.concat(chunks).toString();
    },
    async exitCode(): Promise<number | null> {
      await eventually("the exit", () => child.exitCode !== null || child.signalCode !== null);
      return child.exitCode;
    },
  };
}

/** Starts `agent -dev`, and makes it log more than its output holds. */
async function busyAgent(t: TestContext, command: string[], kind?: "pipe" | "socket") {
  const ports = await freePorts(PORTS.length);
  const flags = [...PORTS.map((name, at) => `-${name}-port=${ports[at]}`), "-grpc-port=-1"];
  const agent = start(t, [...command, "agent", "-dev", ...flags], kind);
  const put = async (key: string): Promise<boolean> => {
    const options = { method: "PUT", body: "v", signal: AbortSignal.timeout(WAIT_MS_MAX) };
    return (await (await fetch(`http://127.0.0.1:${ports[0]}/v1/kv/${key}`, options)).text()) === "true";
  };
  await eventuallyWorks("the agent", () => put("ready"));
  for (let at = 0; at < REQUESTS; at++) assert.ok(await put(`key-${at}-x${"/word".repeat(40)}`));
  return agent;
}

function script(t: TestContext, runtime: RuntimeName, text: string): string[] {
  const { path, remove } = temporaryDir();
  t.after(remove);
  writeFileSync(join(path, "script.mjs"), text);
  return [...runtimeCommand(runtime), join(path, "script.mjs")];
}

const numbersIn = (log: string): number[] => Array.from(log.matchAll(/key-(\d+)-x/g), ([, at]) => Number(at));
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at);

for (const runtime of RUNTIMES) {
  const crashing = [...runtimeCommand(runtime), join(import.meta.dirname, "crashing-child.ts")];
  /** Logs as an embedded agent does, and then has nothing left to do. */
  const logging = (t: TestContext, lines: number, after = ""): string[] =>
    script(
      t,
      runtime,
      `const { LogSink } = await import(${source("node/telemetry/log-output.ts")});
      const sink = new LogSink({ level: "info", json: true, file: "" });
      for (let at = 0; at < ${lines}; at++)
        sink.report({ type: "log", level: "info", module: "test", message: "key-" + at + "-${PADDING}" });
      ${after}`,
    );

  for (const kind of ["pipe", "socket"] as const)
    test(`an agent on ${runtime} serves and exits although nobody reads its ${kind}`, { skip }, async (t) => {
      const agent = await busyAgent(t, toolCommand(runtime), kind);
      agent.child.kill("SIGTERM");
      assert.equal(await agent.exitCode(), 0);
    });

  test(`a crash ends an agent on ${runtime} although nobody reads its output`, { skip }, async (t) => {
    const agent = await busyAgent(t, crashing);
    agent.child.kill("SIGUSR2");
    assert.equal(await agent.exitCode(), 1);
  });

  test(`a late reader gets every line of an agent on ${runtime} that exits or crashes`, { skip }, async (t) => {
    for (const [signal, last, code] of [
      ["SIGTERM", /Caught: signal=terminated/, 0],
      ["SIGUSR2", /Error: a planted bug\n +at /, 1],
    ] as const) {
      const agent = await busyAgent(t, crashing);
      agent.child.kill(signal);
      const log = await agent.readToEnd();
      assert.deepEqual(numbersIn(log), upTo(REQUESTS));
      assert.match(log.slice(log.lastIndexOf("key-")), last);
      assert.equal(await agent.exitCode(), code);
    }
  });

  test(`a slow reader gets every line of a log on ${runtime} that outgrows the backlog`, { skip }, async (t) => {
    assert.deepEqual(numbersIn(await start(t, logging(t, 1000)).readToEnd()), upTo(1000));
  });

  test(`an unread log on ${runtime} keeps only its newest lines, and counts the others`, { skip }, async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    const mark = join(path, "logged");
    const program = start(t, logging(t, 4000, `(await import("node:fs")).writeFileSync(${JSON.stringify(mark)}, "")`));
    await eventuallyWorks("the last line", () => (closeSync(openSync(mark, "r")), true));
    const log = await program.readToEnd();
    assert.ok(log.length < 5e6, `${log.length} bytes`);
    const lines = log.trimEnd().split("\n");
    const dropped = lines.map((line) => Number(JSON.parse(line).lines ?? 0)).reduce((a, b) => a + b);
    assert.deepEqual([numbersIn(log).length + dropped, numbersIn(log).at(-1)], [4000, 3999]);
  });
}

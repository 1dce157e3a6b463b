// Runs programs with `node:child_process`. Passes on Node, Bun and Deno.
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { runProgram } from "../../../../runtimes/node/checks/run-program.ts";
import type { ExecOptions, ExecResult } from "../../../../src/platform.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { text, utf8 } from "../../../../src/util/bytes.ts";
import { eventually } from "../../../support/eventually.ts";

const folder = mkdtempSync(join(tmpdir(), "run-program-"));
after(() => rmSync(folder, { recursive: true }));

/** So generous that only a hung program reaches it. */
const LONG_MS = 20_000;

const sh = (script: string, options: Partial<ExecOptions> = {}): Promise<ExecResult> =>
  runProgram(["/bin/sh", "-c", script], { timeoutMs: LONG_MS, outputBytes: 4096, ...options });

/** True if the process whose pid is in the file is still running. */
function isRunning(pidFile: string): boolean {
  const pid = readFileSync(pidFile, "utf8").trim();
  try {
    process.kill(Number(pid), 0);
    // A zombie does not count as running. Only Linux lets us detect one.
    const stat = `/proc/${pid}/stat`;
    return !existsSync(stat) || !/\) Z /.test(readFileSync(stat, "utf8"));
  } catch {
    return false;
  }
}

test("running a program returns its exit code, stdout and stderr", async () => {
  const { exitCode, timedOut, output, outputTotal } = await sh("echo out; echo err >&2; exit 3");
  assert.deepEqual([exitCode, timedOut, outputTotal], [3, false, 8]);
  assert.deepEqual(text(output).trim().split("\n").sort(), ["err", "out"]);
});

test("a program's long output is cut to its last bytes, and its total length is reported", async () => {
  const { output, outputTotal } = await sh("i=0; while [ $i -lt 5000 ]; do echo line $i; i=$((i+1)); done", {
    outputBytes: 20,
  });
  assert.equal(text(output), "line 4998\nline 4999\n".slice(-20));
  assert.equal(
    outputTotal,
    Array.from({ length: 5000 }, (_, i) => `line ${i}\n`.length).reduce((a, b) => a + b),
  );
});

test("a spawned program receives the given standard input and environment", async () => {
  const { output } = await sh('cat; echo " $CONSUL_INDEX $HOME"', { stdin: utf8("[1]"), env: { CONSUL_INDEX: "42" } });
  assert.equal(text(output), `[1] 42 ${process.env["HOME"] ?? ""}\n`);
});

test("running a program succeeds even if the program ignores its standard input", async () => {
  const { exitCode } = await sh("exit 0", { stdin: new Uint8Array(1 << 20) });
  assert.equal(exitCode, 0);
});

test("a program's result does not wait for a background child that holds stdout open", async () => {
  const pidFile = join(folder, "background");
  const { exitCode, timedOut, output } = await sh(`sleep 600 & echo $! > ${pidFile}; echo done`);
  try {
    assert.deepEqual([exitCode, timedOut, text(output)], [0, false, "done\n"]);
    assert.ok(isRunning(pidFile));
  } finally {
    process.kill(Number(readFileSync(pidFile, "utf8")));
  }
});

test("a program's leftover child that holds stdout open is killed at the timeout", async () => {
  const pidFile = join(folder, "left");
  const { exitCode, timedOut } = await sh(`sleep 600 & echo $! > ${pidFile}`, { timeoutMs: 1000 });
  assert.deepEqual([exitCode, timedOut], [0, false]);
  await eventually("the process has ended", () => !isRunning(pidFile));
});

test("a timeout kills a running program and its children", async () => {
  const pidFile = join(folder, "child");
  const { exitCode, timedOut, output } = await sh(`echo begun; sleep 600 & echo $! > ${pidFile}; wait`, {
    timeoutMs: 2000,
  });
  assert.deepEqual([exitCode, timedOut, text(output)], [null, true, "begun\n"]);
  await eventually("the process has ended", () => !isRunning(pidFile));
});

test("an abort kills a program and its children, even if signalled before the program starts", async () => {
  const pidFile = join(folder, "aborted");
  const controller = new AbortController();
  const run = sh(`sleep 600 & echo $! > ${pidFile}; wait`, { signal: controller.signal });
  await eventually(
    "the program has started",
    () => existsSync(pidFile) && readFileSync(pidFile, "utf8").endsWith("\n"),
  );
  controller.abort();
  const { exitCode, timedOut } = await run;
  assert.deepEqual([exitCode, timedOut], [null, false]);
  await eventually("the process has ended", () => !isRunning(pidFile));
  assert.equal((await sh("sleep 600", { signal: controller.signal })).exitCode, null);
});

test("running a program fails with the reason if the program cannot start", async () => {
  const notExecutable = join(folder, "plain.txt");
  writeFileSync(notExecutable, "no program");
  const rows: [string[], RegExp][] = [
    [["/nowhere/at-all"], /exec: "\/nowhere\/at-all": executable file not found in \$PATH/],
    [[notExecutable], /permission denied/],
    [[""], /exec: "": ./],
    [["a\0b"], /exec: "a\\u0000b": ./],
  ];
  for (const [args, message] of rows)
    await assert.rejects(
      runProgram(args, { timeoutMs: LONG_MS, outputBytes: 10 }),
      (error: Error) => error instanceof OperationalError && error.code === "refused" && message.test(error.message),
      JSON.stringify(args),
    );
});

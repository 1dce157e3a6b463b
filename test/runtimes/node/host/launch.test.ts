// What is handed to Windows when a check, a handler or a command starts a program.
import assert from "node:assert/strict";
import { test } from "node:test";
import { windowsLaunch } from "../../../../runtimes/node/host/launch.ts";
import { systemShell } from "../../../../src/util/system-shell.ts";

const FILES = new Set(["C:\\my checks\\ok.BAT", "C:\\bin\\npm.cmd", "C:\\bin\\node.cmd", "C:\\more\\node.exe"]);
const env = { Path: 'C:\\bin;;"C:\\more"', SystemRoot: "D:\\Win" };
const launch = (program = "", ...args: string[]) =>
  windowsLaunch([program, args, { env, detached: true }], (path) => FILES.has(path));

test("on Windows, the system's cmd runs a batch file, which is found by its path or on the PATH", () => {
  const [program, args, options] = launch("C:/my checks/ok.BAT", "-v");
  assert.equal(program, "D:\\Win\\System32\\cmd.exe");
  assert.deepEqual(args, ["/v:off", "/d", "/s", "/c", '""C:\\my checks\\ok.BAT" -v"']);
  assert.equal(options.windowsVerbatimArguments, true);
  for (const name of ["npm", "npm.cmd"]) assert.equal(launch(name)[1].at(-1), '"C:\\bin\\npm.cmd"');
  assert.throws(() => launch("missing.bat"), { code: "ENOENT" });
});

test("on Windows, a batch file's argument stays one word, and expands no variable", () => {
  const forms = [
    ["", '""'],
    ["a&b|c>d^", '"a&b|c>d^"'],
    ['"&echo x&"', '"""&echo x&"""'],
    ["a b\\", '"a b\\\\"'],
    ["%OS%", '"%PROCONSUL_PERCENT%OS%PROCONSUL_PERCENT%"'],
  ] as const;
  for (const [word, form] of forms) assert.equal(launch("npm", word)[1].at(-1), `"C:\\bin\\npm.cmd ${form}"`);
  assert.deepEqual(launch("npm")[2].env, { ...env, PROCONSUL_PERCENT: "%" });
  assert.throws(() => launch("npm", "a\nb"), /line break/);
});

test("on Windows, an executable gets its own arguments, and has a console but no window", () => {
  assert.deepEqual(launch("node", "a&b"), ["node", ["a&b"], { env, detached: false, windowsHide: true }]);
});

test("on Windows, a line for the shell keeps its quotes", () => {
  const [, args, options] = launch(...systemShell('echo "a b"', true));
  assert.deepEqual([args.at(-1), options.windowsVerbatimArguments], ['"echo "a b""', true]);
});

// Runs the command line inside the test process. Only the Worker's answers matter here, and a process for each of an
// area's 160 commands would cost 30 s of CPU time. Other tests check that the program starts.
import { spawn } from "node:child_process";
import { resolve } from "node:path";
import { nodeCliIo } from "../../../runtimes/node/cli/io.ts";
import type { ChildExit, ChildHandle, SpawnOptions } from "../../../src/cli/io.ts";
import { VERSION } from "../../../src/version.ts";
import { oneProcess } from "../../cli/fake-io.ts";
import { type Ended } from "../../system/conformance/cli-step.ts";
import type { Step } from "../../system/conformance/scenario.ts";
import { runCli } from "../../support/commands.ts";

const io = nodeCliIo([], { version: VERSION, revision: "", buildDate: "" }, async () => 1);

/** @param base the agent's URL. @param dir the folder with the command's files. */
export async function runHere(args: readonly string[], step: Step, base: string, dir: string): Promise<Ended> {
  const ended: Ended = { code: null, out: "", err: "" };
  const write = (chunk: string | Uint8Array): void => void (ended.out += Buffer.from(chunk).toString());
  ended.code = await runCli({
    ...io,
    args,
    env: { PATH: process.env.PATH, CONSUL_HTTP_ADDR: base, ...step.env },
    stdout: write,
    stderr: (text) => void (ended.err += text),
    stdin: async () => Buffer.from(step.stdin ?? ""),
    readFile: (path) => io.readFile(resolve(dir, path)),
    writeFile: (path, ...rest) => io.writeFile(resolve(dir, path), ...rest),
    stat: (path) => io.stat(resolve(dir, path)),
    spawn: async (words, options) => spawnHeard(words, options, write),
    // Do not reuse connections between commands, since separate processes would not.
    fetch: (url, init) => {
      const headers = new Headers(init?.headers);
      headers.set("connection", "close");
      return io.fetch(url, { ...init, headers });
    },
  });
  return ended;
}

function spawnHeard(
  [program, ...words]: readonly string[],
  { env }: SpawnOptions,
  write: (chunk: Uint8Array) => void,
): ChildHandle {
  const child = spawn(program as string, words, { env, stdio: ["ignore", "pipe", "inherit"] });
  child.stdout.on("data", write);
  const exit = new Promise<ChildExit>((done, reject) => {
    child.once("error", reject).once("close", (code, signal) => done({ code, signal }));
  });
  return oneProcess(exit, (signal) => void child.kill(signal));
}

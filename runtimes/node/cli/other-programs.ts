// Lets a command hand its process to another program, as `connect envoy` does.
import { execFile, spawn } from "node:child_process";
import { accessSync, closeSync, constants, openSync, statSync, unlinkSync, writeSync } from "node:fs";
import { constants as system, tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import type { OtherPrograms } from "../../../src/cli/io.ts";

const FORWARDED = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
const OUTPUT_MS = 20_000;

/** Implements `CliIo.programs`. */
export const otherPrograms: OtherPrograms = {
  find(name) {
    const folders = (process.env.PATH ?? "").split(delimiter).filter((folder) => folder !== "");
    return (name.includes("/") ? [name] : folders.map((folder) => join(folder, name))).find(isProgram) ?? null;
  },
  output: ([program = "", ...args]) =>
    new Promise((resolve, reject) => {
      execFile(program, args, { timeout: OUTPUT_MS }, (error, stdout) => (error ? reject(error) : resolve(stdout)));
    }),
  become(words, input, env) {
    const [program = "", ...args] = words;
    const { execve } = process;
    if (execve !== undefined) closeSync(0);
    // A new descriptor gets the lowest free number.
    const file = namelessFile(input);
    if (file === 0) execve?.(program, words, env);
    // This process stays, so its own arguments must leave the process list. They may hold a token.
    process.title = "proconsul";
    const child = spawn(program, args, { env, stdio: [file, "inherit", "inherit"] });
    // After `child.kill`, Deno reports that the signal ended the child, even if it handled it.
    for (const signal of FORWARDED) process.on(signal, () => child.exitCode ?? process.kill(child.pid!, signal));
    return new Promise((resolve, reject) => {
      child.once("error", reject).once("exit", (code, signal) => resolve(code ?? 128 + system.signals[signal!]));
    });
  },
};

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** The file loses its name before it gets its content. It is in memory if the system has a folder for that. */
function namelessFile(content: Uint8Array): number {
  const create = (folder: string): number => {
    const path = join(folder, `proconsul-${crypto.randomUUID()}`);
    const file = openSync(path, "wx+", 0o600);
    unlinkSync(path);
    return file;
  };
  let file: number;
  try {
    file = create("/dev/shm");
  } catch {
    file = create(tmpdir());
  }
  for (let at = 0; at < content.length;) at += writeSync(file, content, at, content.length - at, at);
  return file;
}

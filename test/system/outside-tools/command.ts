// Runs third-party programs, and checks whether they are installed.
import { execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import "../../support/environment.ts";
import { WAIT_MS_MAX } from "../../support/eventually.ts";

const RUN_MS = WAIT_MS_MAX;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;

/** Returns a value for a test's `skip` option: false if the program is installed, or else the reason. */
export function missing(program: string): string | false {
  const found = (process.env.PATH ?? "").split(delimiter).some((folder) => existsSync(join(folder, program)));
  return found ? false : `${program} is not installed`;
}

/** Runs a program and returns its output. @throws Error if it fails or takes more than 30 s. */
export function run(program: string, args: readonly string[], input?: Uint8Array | string): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const child = execFile(
      program,
      args,
      { encoding: "buffer", timeout: RUN_MS, maxBuffer: OUTPUT_BYTES_MAX },
      (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`${program} ${args.join(" ")}: ${error.message}\n${stderr.toString()}`));
      },
    );
    child.stdin?.on("error", () => {});
    child.stdin?.end(input);
  });
}

/** Runs a program until `close` is called. `output` returns its output so far. */
export function start(program: string, args: readonly string[]): { output(): string; close(): Promise<void> } {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], timeout: RUN_MS });
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  return {
    output: () => output,
    close: async () => {
      child.kill("SIGKILL");
      await ended;
    },
  };
}

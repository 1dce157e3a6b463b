// Runs the command line against a server that is a real process.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { childEnvironment, toolCommand } from "../../support/process.ts";
import type { ServerProcess } from "./group.ts";

const run = promisify(execFile);

/** Returns what the command printed, with its warnings. @throws if it fails. */
export async function runTool(server: ServerProcess, ...words: string[]): Promise<string> {
  const [program, ...before] = toolCommand("node");
  const env = childEnvironment({ CONSUL_HTTP_ADDR: server.base });
  const { stdout, stderr } = await run(program as string, [...before, ...words], { env });
  return stdout + stderr;
}

// Connects the CLI to the process on Node, Bun and Deno: arguments in, exit code out.
import { runCli } from "../../src/cli/run.ts";
import { VERSION } from "../../src/version.ts";
import type { Runtime } from "./agent-instance.ts";
import { drain, nodeCliIo } from "./cli-io.ts";
import { runAgent } from "./run-agent.ts";

/** Runs one command line and ends the process with its exit code. */
export async function run(args: readonly string[], runtime: Runtime): Promise<void> {
  const version = { version: VERSION, revision: "", buildDate: "" };
  const code = await runCli(nodeCliIo(args, version, (words, backupStore) => runAgent(words, runtime, backupStore)));
  await drain();
  process.exit(code);
}

// Connects the CLI to the process on Node, Bun and Deno: arguments in, exit code out.
import { runCli } from "../../../src/cli/run.ts";
import { cliFeatures } from "../../../src/features/commands.ts";
import { COMMIT, VERSION } from "../../../src/version.ts";
import type { Runtime } from "../agent-instance.ts";
import { exitWith } from "./command-output.ts";
import { disarmDebugSignal } from "./debug-signal.ts";
import { nodeCliIo } from "./io.ts";

/** Runs one command line and ends the process with its exit code. Only a command that runs an agent loads one. */
export async function run(args: readonly string[], load: () => Promise<{ runtime: Runtime }>): Promise<void> {
  disarmDebugSignal();
  const version = { version: VERSION, revision: COMMIT, buildDate: "" };
  const io = nodeCliIo(args, version, async (words, backup) => {
    const { runAgent } = await import("../run-agent.ts");
    const { runtime } = await load();
    return runAgent(words, runtime, backup);
  });
  await exitWith(await runCli(io, cliFeatures));
}

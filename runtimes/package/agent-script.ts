// The entry of dist/agent-script.js: the `agent` command alone, for Node and Deno.
import { printable } from "../../src/cli/escape-control-characters.ts";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { OperationalError } from "../../src/types/error.ts";
import { exitWith, outputs } from "../node/cli/command-output.ts";
import { disarmDebugSignal } from "../node/cli/debug-signal.ts";

/**
 * Runs an agent, then exits the process.
 * @param words the arguments after `agent`
 * @param explain answers them if they are wrong, or ask for help
 */
export async function run(words: readonly string[], explain: () => Promise<void>): Promise<void> {
  const parsed = parseAgentFlags(words);
  if ("error" in parsed || parsed.values.args.length > 0) return explain();
  disarmDebugSignal();
  const isDeno = process.versions.deno !== undefined;
  // From here on, a closed pipe does not end the process.
  const { stderr } = outputs();
  const { runAgent } = await import("../node/run-agent.ts");
  const { runtime } = await (isDeno ? import("../deno/runtime.ts") : import("../node/runtime.ts"));
  const code = await runAgent(words, runtime).catch((error: unknown) => {
    if (!(error instanceof OperationalError)) throw error;
    stderr.write(`${printable(error.message)}\n`);
    return 1;
  });
  await exitWith(code);
}

// How the benchmarks start the programs that they measure, with the launcher of test/support/subprocess.ts.
import assert from "node:assert/strict";
import { join } from "node:path";
import { USER_ENVIRONMENT } from "../test/support/environment.ts";
import { runtimeCommand, type RuntimeName, RUNTIMES } from "../test/support/process.ts";
import type { SubprocessOptions } from "../test/support/subprocess.ts";
import { root } from "../test/support/suites.ts";

/** The program runs as it would for a user. Its errors show at once, and the benchmark spends no time on its log. */
export const MEASURED: SubprocessOptions = { env: USER_ENVIRONMENT, stdio: ["ignore", "ignore", "inherit"] };

/**
 * The command of one side of a comparison.
 * @param given what `--side NAME=COMMAND` gave. Without it, the side names the runtime on which this checkout runs.
 * @param tool the file of this checkout to run
 */
export function commandOf(side: string, given?: string | null, tool = "agent.ts"): string[] {
  if (typeof given === "string") return given.split(" ");
  assert(RUNTIMES.includes(side as RuntimeName), `${side} is not a runtime`);
  return [...runtimeCommand(side as RuntimeName), join(root, tool)];
}

// The `proconsul` command on Bun.
import { run } from "../node/cli/program.ts";
import { addCompressionStreams } from "./compression.ts";

/** Runs a command, then exits the process. @param args the arguments after the program name */
export async function main(args: readonly string[]): Promise<void> {
  await addCompressionStreams();
  await run(args, () => import("./runtime.ts"));
}

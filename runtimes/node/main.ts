// The `proconsul` command on Node.
import { run } from "./cli/program.ts";

/** Runs a command, then exits the process. @param args the arguments after the program name */
export const main = (args: readonly string[]): Promise<void> => run(args, () => import("./runtime.ts"));

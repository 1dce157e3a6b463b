// Asks before a command writes.
import type { FlagSpec } from "../config/flag-parser.ts";
import { CliError, type Invocation } from "./command.ts";

/** The flag of the commands that call `confirm`. */
export const yesFlag: FlagSpec = { name: "yes", type: "bool", usage: "Do not ask for confirmation." };

/** @throws CliError unless the user agrees. */
export async function confirm({ io, flags }: Invocation, question: string): Promise<void> {
  if (flags.bool("yes") || (await io.confirm?.(question)) === true) return;
  throw new CliError("Nothing was changed. To go ahead without being asked, add -yes.");
}

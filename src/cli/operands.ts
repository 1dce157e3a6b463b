// Checks the operand count against the command's usage line, where "..." means any number. This stops a command from
// silently ignoring an undocumented operand.
import type { FlagSpec } from "../config/flags.ts";
import type { Command } from "./command.ts";
import { program } from "./command.ts";

/** Returns an error message if there are too many operands or a flag follows them, otherwise null. */
export function operandsFault(command: Command, flags: readonly FlagSpec[], words: readonly string[]): string | null {
  if (command.passthrough || command.raw) return null;
  const { name, operands = "" } = command;
  const names = operands.split(" ").filter((each) => each !== "" && each !== "[options]");
  const isMany = names.includes("...");
  const flag = words
    .map((word) => /^--?([^=]+)/.exec(word)?.[1])
    .find((word) => flags.some((spec) => spec.name === word));
  const first = `Options come before the arguments: ${[program, name, `-${flag}`, ...names].join(" ")}`;
  if (isMany) return flag === undefined ? null : first;
  if (words.length <= names.length) return null;
  const needed = names.filter((each) => !each.startsWith("[")).length;
  const expected = needed > 0 && needed < names.length ? `${needed} or ${names.length}` : names.length;
  const fault = `Too many arguments (expected ${expected}, got ${words.length})`;
  if (flag !== undefined) return `${fault}\n${first}`;
  return /DATA|PAYLOAD/.test(operands) ? `${fault}. Text with spaces needs quotes.` : fault;
}

// Checks the operand count against the command's usage line, where "..." means any number. This stops a command from
// silently ignoring an undocumented operand.
import { type FlagSpec, parseFlags } from "../config/flag-parser.ts";
import { type CliCommand, program } from "./command.ts";

/** Commands without operands that change no data, and for which Consul ignores extra words. */
const HARMLESS =
  /^(?:members|info|keygen|version|monitor|reload|debug)$|^(?:acl|config|intention|connect|operator|services) .*\b(?:list|read|preview|list-peers|get-config|state|instances|exported-services)$/;

/** Returns a warning if the command runs without these extra words, otherwise null. An option is never dropped. */
export function ignoredOperands({ name }: CliCommand, words: readonly string[]): string | null {
  if (words.length === 0 || !HARMLESS.test(name) || words.some((word) => word.startsWith("-"))) return null;
  // The words are not repeated, because one may be a secret.
  return `Warning: "${name}" takes no arguments, so they are ignored.`;
}

/** Returns an error message if there are too many operands or a flag follows them, otherwise null. */
export function operandsFault(
  command: CliCommand,
  flags: readonly FlagSpec[],
  words: readonly string[],
): string | null {
  if (command.passthrough || command.raw || ignoredOperands(command, words) !== null) return null;
  const { name, operands = "" } = command;
  const names = (operands.match(/\[[^\]]*\]|\S+/g) ?? []).filter((each) => each !== "[options]");
  const isMany = operands.includes("...");
  const flag = words
    .map((word) => /^--?([^=]+)/.exec(word)?.[1])
    .map((word) => flags.find((spec) => spec.name === word))
    .find((spec) => spec !== undefined);
  const option = `-${flag?.name}${flag?.type === "bool" ? "" : "=VALUE"}`;
  const first = `Options come before the arguments: ${[program, name, option, ...names].join(" ")}`;
  if (isMany) return flag === undefined ? null : first;
  if (words.length <= names.length) return null;
  const needed = names.filter((each) => !each.startsWith("[")).length;
  const expected = needed > 0 && needed < names.length ? `${needed} or ${names.length}` : names.length;
  const fault = `Too many arguments (expected ${expected}, got ${words.length})`;
  if (flag !== undefined) return `${fault}\n${first}`;
  return /\b(?:DATA|PAYLOAD)\b/.test(operands) ? `${fault}. Text with spaces needs quotes.` : fault;
}

/**
 * Moves the flags in front of the operands, for commands that take flags anywhere. If a flag is invalid, it returns
 * words that include it, so that parsing them reports the error.
 */
export function flagsFirst(specs: readonly FlagSpec[], words: readonly string[]): readonly string[] {
  const flags: string[] = [];
  const operands: string[] = [];
  for (let rest = words; rest.length > 0;) {
    const parsed = parseFlags(specs, rest);
    if ("error" in parsed) return rest;
    const { args } = parsed.flags;
    flags.push(...rest.slice(0, rest.length - args.length));
    if (flags.at(-1) === "--") return [...flags, ...operands, ...args];
    operands.push(...args.slice(0, 1));
    rest = args.slice(1);
  }
  return [...flags, ...operands];
}

// Dispatches arguments to a command. Exit codes are 0 for success, 1 for failure and 127 for an unknown command. A
// command may define more.
import { ClientError } from "../client/transport.ts";
import { FlagValues, parseFlags } from "../config/flag-parser.ts";
import { OperationalError } from "../types/error.ts";
import { findCommand, loadCommands } from "./command-table.ts";
import { CliError, type CliFeatures, type CliCommand, Invocation, UsageError } from "./command.ts";
import { errorText } from "./error-text.ts";
import { commandHelp, flagsOf, helpHint, programHelp } from "./help.ts";
import type { CliIo } from "./io.ts";
import { flagsFirst, ignoredOperands, operandsFault } from "./operand-count.ts";
import { printable } from "./escape-control-characters.ts";

const NO_SUCH_COMMAND = 127;

/** Runs the command named by `io.args` and returns its exit code. Rejects only on a bug. */
export async function runCli(io: CliIo, features: CliFeatures): Promise<number> {
  const { args } = io;
  const named = args.findIndex((word) => !isHelpFlag(word));
  const first = args[named];
  if (first === "-v" || first === "-version" || first === "--version") {
    const { versionText } = await import("./commands/version.ts");
    io.stdout(`${versionText(io.version)}\n`);
    return 0;
  }
  if (named > 0 && !args[named]!.startsWith("-")) return helpOn(io, features, args.slice(named));
  const command = findCommand(await loadCommands(features.commands, args), args);
  if (command?.run === undefined) return explain(io, await loadCommands(features.commands), args);
  return runCommand(io, features, command as Required<CliCommand>, wordsAfter(command, args));
}

/** Answers "--help kv get" like "kv get --help". Later words are dropped, so that nothing can run. */
async function helpOn(io: CliIo, features: CliFeatures, words: readonly string[]): Promise<number> {
  const table = await loadCommands(features.commands);
  const command = findCommand(table, words);
  if (command === null) return explain(io, table, words);
  if (command.run === undefined) return explain(io, table, [...command.name.split(" "), "-h"]);
  return runCommand(io, features, command as Required<CliCommand>, ["-h"]);
}

/** Answers a command line that names nothing to run. */
async function explain(io: CliIo, table: readonly CliCommand[], args: readonly string[]): Promise<number> {
  const { misplacedFlag, unknownCommand } = await import("./suggest.ts");
  const group = findCommand(table, args);
  const words = group === null ? args : wordsAfter(group, args);
  const [word] = words;
  const help = group === null ? programHelp(table) : await helpOf(io, table, group);
  if ((group === null ? words.slice(0, 1) : words).some(isHelpFlag)) {
    io.stdout(`${help}\n`);
    return 0;
  }
  if (word === undefined) io.stderr(`${help}\n`);
  else if (word.startsWith("-")) io.stderr(`${group === null ? misplacedFlag(table, words) : help}\n`);
  else io.stderr(`${unknownCommand(table, group === null ? "" : `${group.name} `, word)}\n`);
  return group === null ? NO_SUCH_COMMAND : 1;
}

async function helpOf(io: CliIo, table: readonly CliCommand[], command: CliCommand): Promise<string> {
  return (await import("./shell-hints.ts")).helpFor(io.env, commandHelp(table, command));
}

function wordsAfter({ name }: CliCommand, args: readonly string[]): readonly string[] {
  return args.slice(name.split(" ").length);
}

/** Parses the words after a command's name, without running it. */
export function parseWords(
  command: CliCommand,
  words: readonly string[],
): { flags: FlagValues } | { fault: string } | { help: true } {
  if (command.raw) return { flags: new FlagValues(new Map(), words) };
  const specs = flagsOf(command);
  const parsed = parseFlags(specs, command.flagsAnywhere ? flagsFirst(specs, words) : words);
  if ("error" in parsed) return parsed.help ? { help: true } : { fault: parsed.error };
  if (!command.passthrough && asksHelp(parsed.flags.args)) return { help: true };
  const fault = operandsFault(command, specs, parsed.flags.args);
  return fault === null ? parsed : { fault };
}

async function runCommand(
  io: CliIo,
  features: CliFeatures,
  command: Required<CliCommand>,
  words: readonly string[],
): Promise<number> {
  const parsed = parseWords(command, words);
  if ("help" in parsed) {
    io.stdout(`${await helpOf(io, [], command)}\n`);
    return 0;
  }
  if ("fault" in parsed) {
    io.stderr(`${parsed.fault}\n${helpHint(command)}\n`);
    return command.failureCode ?? 1;
  }
  const ignored = ignoredOperands(command, parsed.flags.args);
  if (ignored !== null) io.stderr(`${ignored}\n`);
  if (command.streams) io.endWithReader?.();
  try {
    const call = new Invocation(io, parsed.flags, features, command);
    // Some commands can do without an agent, and then ignore the environment's address.
    if (command.http === "agent" && parsed.flags.string("http-addr")) call.requireOneAgent();
    return await command.run(call);
  } catch (error) {
    if (error instanceof UsageError) io.stderr(`${printable(error.message)}\n${helpHint(command)}\n`);
    else if (error instanceof CliError || error instanceof OperationalError) io.stderr(`${printable(error.message)}\n`);
    else if (error instanceof ClientError) io.stderr(`Error querying Consul agent: ${printable(errorText(error))}\n`);
    else throw error;
    return command.failureCode ?? 1;
  }
}

function isHelpFlag(word: string): boolean {
  return word === "-h" || word === "-help" || word === "--help";
}

/** Detects a help flag after the operands, as in "kv get key -h". */
function asksHelp(words: readonly string[]): boolean {
  const end = words.indexOf("--");
  return (end < 0 ? words : words.slice(0, end)).some(isHelpFlag);
}

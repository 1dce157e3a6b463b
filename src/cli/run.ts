// Dispatches arguments to a command. Exit codes are 0 for success, 1 for failure and 127 for an unknown command. A
// command may define more.
import { ClientError } from "../client/transport.ts";
import { FlagValues, parseFlags } from "../config/flags.ts";
import { OperationalError } from "../types/error.ts";
import { commandTable } from "./command-table.ts";
import { CliError, type Command, Invocation, UsageError } from "./command.ts";
import { versionText } from "./commands/version.ts";
import { errorText } from "./error-text.ts";
import { commandHelp, flagsOf, helpHint, programHelp } from "./help.ts";
import type { CliIo } from "./io.ts";
import { flagsFirst, ignoredOperands, operandsFault } from "./operands.ts";
import { printable } from "./printable.ts";
import { findCommand, misplacedFlag, unknownCommand } from "./suggest.ts";

const NO_SUCH_COMMAND = 127;

/** Runs the command named by `io.args` and returns its exit code. Rejects only on a bug. */
export async function runCli(io: CliIo, table: readonly Command[] = commandTable): Promise<number> {
  const { args } = io;
  const first = args[0];
  if (first !== undefined && first.startsWith("-")) return programFlag(io, table, first);
  const command = findCommand(table, args);
  if (command === null) {
    io.stderr(`${first === undefined ? programHelp(table) : unknownCommand(table, "", first)}\n`);
    return NO_SUCH_COMMAND;
  }
  return runCommand(io, table, command, args.slice(command.name.split(" ").length));
}

function programFlag(io: CliIo, table: readonly Command[], flag: string): number {
  if (isHelpFlag(flag)) {
    io.stdout(`${programHelp(table)}\n`);
    return 0;
  }
  if (flag === "-v" || flag === "-version" || flag === "--version") {
    io.stdout(`${versionText(io.version)}\n`);
    return 0;
  }
  io.stderr(`${misplacedFlag(table, io.args)}\n`);
  return NO_SUCH_COMMAND;
}

async function runCommand(
  io: CliIo,
  table: readonly Command[],
  command: Command,
  words: readonly string[],
): Promise<number> {
  const help = (): string => `${commandHelp(table, command)}\n`;
  if (command.run === undefined) {
    const [word = "-"] = words;
    if (!words.some(isHelpFlag)) {
      io.stderr(word.startsWith("-") ? help() : `${unknownCommand(table, `${command.name} `, word)}\n`);
      return 1;
    }
    io.stdout(help());
    return 0;
  }
  const parsed = command.raw
    ? { flags: new FlagValues(new Map(), words) }
    : parseFlags(flagsOf(command), command.flagsAnywhere ? flagsFirst(flagsOf(command), words) : words);
  const wanted = "error" in parsed ? parsed.help : !command.passthrough && !command.raw && asksHelp(parsed.flags.args);
  if (wanted) {
    io.stdout(help());
    return 0;
  }
  const fault = "error" in parsed ? parsed.error : operandsFault(command, flagsOf(command), parsed.flags.args);
  if ("error" in parsed || fault !== null) {
    io.stderr(`${fault}\n${helpHint(command)}\n`);
    return 1;
  }
  const ignored = ignoredOperands(command, parsed.flags.args);
  if (ignored !== null) io.stderr(`${ignored}\n`);
  try {
    return await command.run(new Invocation(io, parsed.flags, command.past));
  } catch (error) {
    if (error instanceof UsageError) io.stderr(`${printable(error.message)}\n${helpHint(command)}\n`);
    else if (error instanceof CliError || error instanceof OperationalError) io.stderr(`${printable(error.message)}\n`);
    else if (error instanceof ClientError) io.stderr(`Error querying Consul agent: ${printable(errorText(error))}\n`);
    else throw error;
    return 1;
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

// Generates the `-help` output from the command table.
import { type FlagSpec, usageText } from "../config/flag-parser.ts";
import { type CliCommand, program } from "./command.ts";
import { connectionFlags } from "./agent-address-and-token.ts";
import { atFlag } from "./moment.ts";

/** All flags a command takes. */
export function flagsOf(command: CliCommand): readonly FlagSpec[] {
  const own = [...(command.flags ?? []), ...(command.past ? [atFlag] : [])];
  return command.http ? [...own, ...connectionFlags] : own;
}

/** The program's help, which lists the top-level commands. */
export function programHelp(table: readonly CliCommand[]): string {
  return `Usage: ${program} [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n${list(table, "")}`;
}

/** The help for one command or group. */
export function commandHelp(table: readonly CliCommand[], command: CliCommand): string {
  const isGroup = command.run === undefined;
  const operands = isGroup ? "<subcommand> [options] [args]" : (command.operands ?? "[options]");
  const head = `Usage: ${program} ${command.name} ${operands}`.trimEnd();
  const body = indent(command.help ?? `${command.synopsis}.`);
  if (!isGroup) return usageText(`${head}\n\n${body}`, flagsOf(command));
  return `${head}\n\n${body}\n\nSubcommands:\n${list(table, `${command.name} `)}`;
}

/** The line after an error that points to the command's help. */
export function helpHint({ name }: Pick<CliCommand, "name">): string {
  return `Help: ${program} ${name} -h`;
}

/** Lists the direct subcommands of `prefix`. */
function list(table: readonly CliCommand[], prefix: string): string {
  const rows = table
    .filter(({ name, hidden }) => !hidden && name.startsWith(prefix) && !name.slice(prefix.length).includes(" "))
    .map(({ name, synopsis }): [string, string] => [name.slice(prefix.length), synopsis])
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, synopsis]) => `    ${name.padEnd(width)}    ${synopsis}`).join("\n");
}

function indent(text: string): string {
  return text
    .trim()
    .split("\n")
    .map((line) => (line === "" ? "" : `  ${line}`))
    .join("\n");
}

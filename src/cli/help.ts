// Generates the `-help` output from the command table.
import { type FlagSpec, usageText } from "../config/flag-parser.ts";
import { type CliCommand, program } from "./command.ts";
import { connectionFlags } from "./agent-address-and-token.ts";
import { atFlag } from "./moment.ts";

/**
 * The top-level commands by task, with the most used first. The features' commands stand here by name only, because
 * one order spans them and the core's. test/cli/run.test.ts fails for a command that is missing.
 */
const TASKS: readonly (readonly [title: string, names: string])[] = [
  ["Everyday work", "agent status services catalog kv lock run watch ui new"],
  ["Setting up", "init invite secrets validate plan apply dump try completion version"],
  ["Security", "acl login logout tls keygen keyring authority lock-out"],
  ["History and backups", "history diff undo snapshot backup recovery-file"],
  ["Operating a cluster", "members join leave force-leave maint reload operator event exec"],
  ["Monitoring and troubleshooting", "doctor alerts monitor info rtt debug"],
  ["Service mesh", "config intention connect xds"],
  ["Migration from Consul", "migrate"],
];

/** The top-level commands of `table`, grouped by task. */
export function commandsByTask(table: readonly CliCommand[]): { title: string; commands: CliCommand[] }[] {
  return TASKS.map(([title, names]) => ({
    title,
    commands: names.split(" ").flatMap((name) => table.find((command) => command.name === name) ?? []),
  }));
}

/** All flags a command takes. */
export function flagsOf(command: CliCommand): readonly FlagSpec[] {
  const own = [...(command.flags ?? []), ...(command.past ? [atFlag] : [])];
  return command.http ? [...own, ...connectionFlags] : own;
}

/** The program's help, which lists the top-level commands. Only their lines are indented: scripts rely on that. */
export function programHelp(table: readonly CliCommand[]): string {
  const tasks = commandsByTask(table);
  const width = widthOf(tasks.flatMap(({ commands }) => commands));
  return [
    `Usage: ${program} [--version] [--help] <command> [<args>]`,
    `To begin, run "${program} agent -dev", and then "${program} ui" beside it.\nAdd -h to any command for its options.`,
    "Available commands are:",
    ...tasks.map(({ title, commands }) => `${title}:\n${lines(commands, width)}`),
  ].join("\n\n");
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
    .map(({ name, synopsis }) => ({ name: name.slice(prefix.length), synopsis }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return lines(rows, widthOf(rows));
}

function widthOf(rows: readonly CliCommand[]): number {
  return Math.max(...rows.map(({ name }) => name.length));
}

function lines(rows: readonly CliCommand[], width: number): string {
  return rows.map(({ name, synopsis }) => `    ${name.padEnd(width)}    ${synopsis}`).join("\n");
}

function indent(text: string): string {
  return text
    .trim()
    .split("\n")
    .map((line) => (line === "" ? "" : `  ${line}`))
    .join("\n");
}

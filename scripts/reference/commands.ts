// The command reference, from the table that also produces `-help`.
import { loadCommands } from "../../src/cli/command-table.ts";
import { cliFeatures } from "../../src/features/commands.ts";
import { type Command, program } from "../../src/cli/command.ts";
import { connectionFlags } from "../../src/cli/agent-address-and-token.ts";
import type { FlagSpec } from "../../src/config/flag-parser.ts";
import { code, page, plain, table } from "./markdown.ts";

const commandTable = await loadCommands(cliFeatures.commands);

/** Renders the page. */
export function commandsPage(): string {
  const commands = commandTable.filter(({ hidden }) => !hidden).sort((a, b) => (a.name < b.name ? -1 : 1));
  const topLevel = commands.filter(({ name }) => !name.includes(" "));
  return page(
    "Commands",
    "Put options before arguments. Run any command with `-h` for details and examples.",
    "A command whose output pipe closes finishes its work and keeps its exit code, so `kv import … | head -1` imports every key. " +
      "Only `monitor`, `kv get` and `kv export` stop early, with exit code 0. If writing to standard output fails for another " +
      "reason, such as a full disk, the command reports that when it finishes, and exits with an error.",
    table(
      ["command", "purpose"],
      topLevel.map(({ name, synopsis }) => [`[${code(name)}](#${name})`, plain(synopsis)]),
    ),
    "## Connection options",
    "Every command that talks to an agent accepts these.",
    flagTable(connectionFlags),
    ...commands.flatMap(section),
  );
}

function section(command: Command): string[] {
  const { name, synopsis, operands = "[options]", flags = [] } = command;
  const isTopLevel = !name.includes(" ");
  if (command.run === undefined) return isTopLevel ? [`## ${name}`] : [];
  return [
    `${isTopLevel ? "##" : "###"} ${name}`,
    `${plain(synopsis)}: ${code(`${program} ${name} ${operands}`.trim())}`,
    flagTable(flags),
  ];
}

function flagTable(flags: readonly FlagSpec[]): string {
  const typeNames: Record<string, string> = { strings: "string, repeatable", "string-map": "pair, repeatable" };
  return table(
    ["option", "type", "meaning"],
    flags.map(({ name, type, usage }) => [code(`-${name}`), typeNames[type] ?? type, plain(usage)]),
  );
}

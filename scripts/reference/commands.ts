// The command reference, from the table that also produces `-help`.
import { loadCommands } from "../../src/cli/command-table.ts";
import { cliFeatures } from "../../src/features/commands.ts";
import { type CliCommand, program } from "../../src/cli/command.ts";
import { connectionFlags } from "../../src/cli/agent-address-and-token.ts";
import { commandsByTask } from "../../src/cli/help.ts";
import type { FlagSpec } from "../../src/config/flag-parser.ts";
import { code, codeList, joinAlike, page, plain, table } from "./markdown.ts";

const commandTable = await loadCommands(cliFeatures.commands);

/** Options that dozens of commands share. The page explains them once, and names them in each usage line. */
const OUTPUT_OPTIONS = [
  {
    shown: "-format=json",
    usage: /^"pretty" (\(the default\) or "json"|or "json"\. The default is pretty)\.$/,
    meaning: "prints JSON in place of the default, `-format=pretty`",
  },
  { shown: "-meta", usage: /^Also show hashes and Raft indexes\.$/, meaning: "also shows hashes and Raft indexes" },
];

/** Fewer shared options than this are quicker to read again than to look up at another command. */
const MIN_SHARED_FLAGS = 3;

/** Renders the page. */
export function commandsPage(): string {
  const commands = commandTable.filter(({ hidden }) => !hidden).sort((a, b) => (a.name < b.name ? -1 : 1));
  return page(
    "Commands",
    "Put options before arguments. A command without a usage line takes no arguments. Run any command with `-h` for details and examples.",
    "A command whose output pipe closes finishes its work and keeps its exit code, so `kv import … | head -1` imports every key. " +
      "Only `monitor`, `kv get` and `kv export` stop early, with exit code 0. If writing to standard output fails for another " +
      "reason, such as a full disk, the command reports that when it finishes, and exits with an error.",
    table(
      ["task", "command", "purpose"],
      commandsByTask(commands).flatMap((task) =>
        task.commands.map((command, at) => [
          at === 0 ? `**${task.title}**` : "",
          linkTo(command),
          plain(command.synopsis),
        ]),
      ),
    ),
    "## Connection options",
    "Every command that talks to an agent accepts these.",
    flagTable(connectionFlags),
    "## Output options",
    "A command accepts these if its usage line shows them.",
    OUTPUT_OPTIONS.map(({ shown, meaning }) => `- ${code(shown)} ${meaning}.`).join("\n"),
    ...commands.flatMap((command, at) => section(command, commands.slice(0, at))),
  );
}

function section(command: CliCommand, earlier: readonly CliCommand[]): string[] {
  const { name, synopsis, operands = "[options]", flags = [] } = command;
  const isTopLevel = !name.includes(" ");
  if (command.run === undefined) return isTopLevel ? [`## ${name}`] : [];
  const output = OUTPUT_OPTIONS.filter(({ usage }) => flags.some((flag) => usage.test(flag.usage)));
  const usageLine = [program, name, ...output.map(({ shown }) => `[${shown}]`), operands].join(" ").trim();
  const shared = sharedFlags(command, earlier);
  return [
    `${isTopLevel ? "##" : "###"} ${name}`,
    // Without operands or output options, the usage line would only repeat the heading.
    operands === "[options]" && output.length === 0 ? `${plain(synopsis)}.` : `${plain(synopsis)}: ${code(usageLine)}`,
    shared
      ? `It shares these options with ${linkTo(shared.other)}: ${codeList(shared.flags.map((flag) => `-${flag.name}`))}.`
      : "",
    flagTable(ownFlags(command).filter((flag) => !shared?.flags.includes(flag))),
  ];
}

const linkTo = ({ name }: CliCommand): string => `[${code(name)}](#${name.replaceAll(" ", "-")})`;

const ownFlags = ({ flags = [] }: CliCommand): FlagSpec[] =>
  flags.filter((flag) => !OUTPUT_OPTIONS.some(({ usage }) => usage.test(flag.usage)));

/** Finds the earlier command about the same thing that has most of this one's options, as `create` has for `update`. */
function sharedFlags(
  command: CliCommand,
  earlier: readonly CliCommand[],
): { other: CliCommand; flags: FlagSpec[] } | undefined {
  const parentOf = ({ name }: CliCommand): string => name.replace(/ ?\S+$/, "");
  const isSame = (a: FlagSpec, b: FlagSpec): boolean => a.name === b.name && a.type === b.type && a.usage === b.usage;
  return earlier
    .filter((other) => parentOf(other) === parentOf(command))
    .map((other) => ({ other, flags: ownFlags(command).filter((a) => other.flags?.some((b) => isSame(a, b))) }))
    .filter(({ flags }) => flags.length >= MIN_SHARED_FLAGS)
    .sort((a, b) => b.flags.length - a.flags.length)[0];
}

function flagTable(flags: readonly FlagSpec[]): string {
  const typeNames: Record<string, string> = { strings: "string, repeatable", "string-map": "pair, repeatable" };
  const rows = flags.map(({ name, type, usage }) => [
    code(`-${name}`),
    typeNames[type] ?? type,
    // The type already says so.
    plain(type in typeNames ? usage.replace(/ May be (repeated|given repeatedly)\./, "") : usage),
  ]);
  return table(["option", "type", "meaning"], joinAlike(rows));
}

// Derives from the command table what a shell can offer after each command.
import type { FlagSpec } from "../../config/flag-parser.ts";
import { type CliCommand, program } from "../command.ts";
import { flagsOf } from "../help.ts";

/** A word to offer, with a short description. */
export interface CompletionChoice {
  readonly name: string;
  readonly about: string;
}

/** A flag. Its name has no dash. */
export interface FlagChoice extends CompletionChoice {
  readonly value: "none" | "path" | "text";
}

/** What may follow one command. */
export interface Choices {
  /** Includes the program's name: "proconsul kv get". */
  readonly command: string;
  readonly subcommands: readonly CompletionChoice[];
  readonly flags: readonly FlagChoice[];
  readonly takesFiles: boolean;
}

const HELP: FlagSpec = { name: "help", type: "bool", usage: "Shows the help." };
const ROOT: CliCommand = {
  name: "",
  synopsis: "",
  flags: [{ name: "version", type: "bool", usage: "Prints the version." }],
};
const PATH = /\b(?:file|dir|directory|folder|path)$/i;

/** Returns the choices for the program itself, followed by those for each visible command. */
export function choicesOf(table: readonly CliCommand[]): Choices[] {
  const visible = table.filter(({ hidden }) => !hidden).sort((a, b) => (a.name < b.name ? -1 : 1));
  return [ROOT, ...visible].map((command) => ({
    command: `${program} ${command.name}`.trim(),
    subcommands: visible
      .filter(({ name }) => name.replace(/ ?\S+$/, "") === command.name)
      .map(({ name, synopsis }) => ({ name: name.slice(command.name.length).trim(), about: synopsis })),
    flags: [...flagsOf(command), HELP].map(({ name, type, usage, placeholder }) => ({
      name,
      about: usage.replaceAll(/\s+/g, " ").replace(/(?<!\.)\.(?: .*|$)/, ""),
      value: type === "bool" ? "none" : PATH.test(placeholder ?? name) ? "path" : "text",
    })),
    takesFiles: /FILE|DIR|COMMAND/.test(command.operands ?? ""),
  }));
}

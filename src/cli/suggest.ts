// Suggestions for unknown commands and misplaced flags.
import { agentFlagSpecs } from "../config/agent-flags.ts";
import { eitherOf, nearest } from "../util/did-you-mean.ts";
import { findCommand } from "./command-table.ts";
import { type CliCommand, program } from "./command.ts";

/** The error line for an unknown command. `prefix` is its group, such as "kv ", or "" at the top level. */
export function unknownCommand(table: readonly CliCommand[], prefix: string, word: string): string {
  const names = table.filter(({ hidden }) => !hidden).map(({ name }) => name);
  const siblings = names.filter((name) => name.startsWith(prefix) && !name.slice(prefix.length).includes(" "));
  const meant = nearest(prefix + word, siblings);
  // Suggest "kv put" for "put".
  if (meant.length === 0) meant.push(...names.filter((name) => name.endsWith(` ${word}`)).slice(0, 3));
  const known = `Unknown command "${prefix}${word}".`;
  if (meant.length === 0) return `${known} "${program} ${prefix}-h" lists the available commands.`;
  return `${known} Did you mean ${eitherOf(meant.map((name) => `"${program} ${name}"`))}?`;
}

/** The error line for a flag given before the command. */
export function misplacedFlag(table: readonly CliCommand[], words: readonly string[]): string {
  const flag = (words[0] as string).replace(/=.*/s, "");
  const commands = words.map((_, at) => findCommand(table, words.slice(at)));
  const isAgents = agentFlagSpecs.some(({ name }) => name === flag.replace(/^--?/, ""));
  const name = commands.find((command) => command !== null)?.name ?? (isAgents ? "agent" : "<command>");
  return `Options come after the command: ${program} ${name} ${flag}`;
}

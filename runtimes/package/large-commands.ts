// Which commands run from dist/command-script.js. For the others, reading that script takes about as long as their
// modules do, and more memory.

/** Each needs over a hundred modules. None runs for long. */
export const LARGE_COMMANDS: readonly string[] = [
  "apply",
  "backup list",
  "backup restore",
  "backup verify",
  "completion",
  "dump",
  "migrate check",
  "plan",
  "secrets create",
  "validate",
];

/**
 * The name of the large command that these arguments run, or null. Help that lists commands loads all of them, so it
 * counts as a large command named "help".
 */
export function largeCommand(args: readonly string[]): string | null {
  const name = LARGE_COMMANDS.find((each) => each.split(" ").every((word, at) => word === args[at])) ?? null;
  const asksHelp = /^(?:-h|--?help)$/.test(args.at(-1) ?? "-h");
  return asksHelp && (name !== null || args.length <= 2) ? "help" : name;
}

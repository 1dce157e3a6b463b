// A hint is a command line that a message or a help text tells the user to run. Hints are written for sh, and this file
// rewrites them for Windows. There, a program cannot tell whether it was typed in cmd or in PowerShell, since npm
// starts it through either. So a hint fits both, or is given once for each.
import { isOnWindows } from "../util/system-shell.ts";
import type { CliIo } from "./io.ts";

/** A word of sh that expands nothing. A part in angle brackets is for the user to fill in. */
const WORD = /(?:[\w./:=,@+-]|'[^'"]*'|"[^"$`\\]*"|\\'|<\w[\w .]*>)+/g;
const PLAIN = /^(?:[\w./:=\\-]|<\w[\w .]*>)+$/;

/** Whether the user types in cmd or PowerShell. Git for Windows brings its own sh, which sets MSYSTEM. */
export const hasWindowsShell = (env: CliIo["env"]): boolean => isOnWindows(env) && !env.MSYSTEM;

/** Returns the lines that tell the user to run `command`. One that Windows has no words for is marked as sh's. */
export function hintLines(env: CliIo["env"], command: string): string[] {
  if (!hasWindowsShell(env)) return [command];
  const [program = "", ...words] = command.match(WORD) ?? [];
  const forms = command.replaceAll(WORD, "").trim() === "" ? windowsForms(program, words) : null;
  if (forms === null) return [`In sh: ${command}`];
  const [powerShell, cmd] = forms;
  return powerShell === cmd ? [cmd] : [`In PowerShell: ${powerShell}`, `In cmd: ${cmd}`];
}

/** The lines of `hintLines` as one indented text. */
export const hint = (env: CliIo["env"], command: string): string => `  ${hintLines(env, command).join("\n  ")}`;

/** Rewrites the examples in a command's help. */
export const helpFor = (env: CliIo["env"], help: string): string =>
  help.replaceAll(/^( +\$ )((?:\\\n|.)*)/gm, (whole, prompt: string, command: string) =>
    hasWindowsShell(env) ? prompt + hintLines(env, command.replaceAll(/\\\n */g, "")).join(`\n${prompt}`) : whole,
  );

function windowsForms(program: string, words: string[]): [powerShell: string, cmd: string] | null {
  if (program === "export") {
    const pairs = words.map(unquoted).map((pair) => pair.split(/=(.*)/s) as [string, string]);
    return [
      pairs.map(([name, value]) => `$env:${name} = ${forPowerShell(value)}`).join("; "),
      pairs.map(([name, value]) => `set ${name}=${value.replaceAll(/[%^&|<>()]/g, "^$&")}`).join("&& "),
    ];
  }
  if (program === "cd") {
    const dir = unquoted(words.at(-1) ?? "")
      .replaceAll("/", "\\")
      .replace(/^-/, ".\\-");
    // In cmd, `cd` stays on its drive. In PowerShell, brackets are a pattern.
    const verb = /^(?:\w:|\\\\)/.test(dir) ? "pushd" : "cd";
    if (/^[\w.:\\-]+$/.test(dir)) return [`${verb} ${dir}`, `${verb} ${dir}`];
    return [`${verb} ${/[[\]`]/.test(dir) ? "-LiteralPath " : ""}${forPowerShell(dir)}`, `${verb} ${forCmd(dir)}`];
  }
  if (!["proconsul", "npx", "npm"].includes(program)) return null;
  // PowerShell splits -flag=value at a dot. A switch, which needs its "=", has a plain value.
  const apart = words.flatMap((word) => /^(-[\w-]+)=(.*[^\w-].*)$/.exec(word)?.slice(1) ?? word);
  const line = (quote: (text: string) => string): string =>
    [program, ...apart.map((word) => (PLAIN.test(word) ? word : quote(unquoted(word))))].join(" ");
  return [line(forPowerShell), line(forCmd)];
}

const unquoted = (word: string): string => word.replaceAll(/'([^']*)'|"([^"]*)"|\\(')/g, "$1$2$3");

/** PowerShell takes typographic quotes for plain ones. */
const forPowerShell = (text: string): string =>
  /[$`\u201c-\u201e]/.test(text) ? `'${text.replaceAll(/['\u2018-\u201b]/g, "$&$&")}'` : `"${text}"`;

/** cmd expands variables between quotes too. */
const forCmd = (text: string): string =>
  text
    .split("%")
    .map((part) => `"${part.replace(/\\+$/, "$&$&")}"`)
    .join("^%");

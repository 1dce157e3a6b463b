// How programs are started and ended. On Windows only cmd.exe runs batch files, and it runs their arguments too
// unless they are quoted its way: https://learn.microsoft.com/en-us/windows-server/administration/windows-commands/cmd
import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { statSync } from "node:fs";
import { win32 } from "node:path";
import { CMD_WORDS, systemShell } from "../../../src/util/system-shell.ts";
import { ifAvailable } from "./system-answers.ts";
import { HAS_PERMISSION_SANDBOX } from "../workarounds.ts";

/** The arguments of `spawn`. */
type Launch = [program: string, args: string[], options: SpawnOptions];
type Env = NodeJS.ProcessEnv;

const IS_WINDOWS = process.platform === "win32";
/** Windows ignores dots and spaces at the end of a name. */
const BATCH = /\.(?:bat|cmd)[. ]*$/i;
/** cmd has no escape for "%" between quotes, but it does not expand a variable's value again. */
const PERCENT = "PROCONSUL_PERCENT";

/** The words that make this system's shell run `line`. */
export const shellWords = (line: string): string[] => systemShell(line, IS_WINDOWS);

/** The arguments with which `spawn` starts `words` on this system. @throws Error if it cannot. */
export function launchOf([program = "", ...args]: readonly string[], options: SpawnOptions): Launch {
  return IS_WINDOWS ? windowsLaunch([program, args, options], isFileOnDisk) : [program, args, options];
}

/** @param isFile returns null if it may not look. @throws Error for a missing batch file, or an unsafe argument. */
export function windowsLaunch([program, args, given]: Launch, isFile: (path: string) => boolean | null): Launch {
  // There are no process groups. A detached program has no console, and PowerShell then skips its script.
  const options = { ...given, detached: false, windowsHide: given.detached === true };
  const { env = process.env } = given;
  const inCmd = (line: string, flags: string[], added: Env): Launch => [
    systemProgram("cmd.exe", env),
    [...flags, ...CMD_WORDS.slice(1), `"${line}"`],
    { ...options, env: { ...env, ...added }, windowsVerbatimArguments: true },
  ];
  if ([program, ...args.slice(0, -1)].join("\0") === CMD_WORDS.join("\0")) return inCmd(args.at(-1)!, [], {});
  const batch = findBatch(program, env, isFile);
  if (batch === null) return [program, args, options];
  return inCmd([batch, ...args].map(forBatch).join(" "), ["/v:off"], { [PERCENT]: "%" });
}

/** Returns null for any other program. A name such as "npm" means a batch file if no executable has it. */
function findBatch(program: string, env: Env, isFile: (path: string) => boolean | null): string | null {
  if (/\.(?:exe|com)$/i.test(program)) return null;
  const listed = (variable(env, "PATH") ?? "").replaceAll('"', "").split(";").filter(Boolean);
  const folders = /[\\/:]/.test(program) ? ["."] : listed;
  const paths = (where: string[], ...endings: string[]): string[] =>
    where.flatMap((folder) => endings.map((ending) => win32.resolve(folder, program + ending)));
  if (!BATCH.test(program)) {
    if (paths([...folders, "."], ".exe", ".com").some(isFile)) return null;
    return paths(folders, ".bat", ".cmd").find(isFile) ?? null;
  }
  const candidates = paths([...folders, "."], "");
  const found = candidates.find(isFile);
  // Only Deno may not look, and it can start a batch file by itself.
  if (found !== undefined || candidates.some((path) => isFile(path) === null)) return found ?? null;
  // cmd would exit with 1, which makes a check only warn.
  throw Object.assign(new Error("no such file"), { code: "ENOENT" });
}

function forBatch(word: string): string {
  if (/[\r\n]/.test(word)) throw new Error("a batch file cannot take an argument with a line break: remove it");
  if (/^[\w./:\\-]+$/.test(word)) return word;
  // Backslashes before a quote are doubled for the programs to which the file passes its arguments.
  const escaped = word.replaceAll(/(?<!\\)\\+(?="|$)/g, "$&$&").replaceAll('"', '""');
  return `"${escaped.replaceAll("%", `%${PERCENT}%`)}"`;
}

const isFileOnDisk = (path: string): boolean | null =>
  ifAvailable(() => statSync(path, { throwIfNoEntry: false })?.isFile() === true) ??
  (HAS_PERMISSION_SANDBOX ? null : false);

const variable = (env: Env, name: string): string | undefined =>
  Object.entries(env).find(([key]) => key.toUpperCase() === name)?.[1];

/** By its whole path, because Windows would look in the working directory first. */
const systemProgram = (name: string, env: Env): string =>
  win32.join(variable(env, "SYSTEMROOT") ?? "C:\\Windows", "System32", name);

/** Signals a child. Windows has no signals, so there it ends the child with all that it has started. */
export function killChild(child: ChildProcess, signal: NodeJS.Signals): void {
  const alone = (): void => void child.kill(signal);
  // The ID of a child that has ended may be another program's by now.
  if (!IS_WINDOWS || child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return alone();
  const args = ["/f", "/t", "/pid", String(child.pid)];
  try {
    // Detached, so that it finishes even if this process exits first.
    spawn(systemProgram("taskkill.exe", process.env), args, { stdio: "ignore", detached: true, windowsHide: true })
      .on("error", alone)
      .on("exit", alone);
  } catch {
    alone();
  }
}

// The processes of this machine: from /proc on Linux (proc_pid_stat(5)), and from `ps` on other Unix systems.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { ifAvailable } from "./system-answers.ts";

/** One process, at one moment. */
export interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** The `ps` of macOS shows no sessions, so there it is the group. */
  readonly session: number;
  readonly leadsSession: boolean;
  readonly hasTerminal: boolean;
  /** It has ended, and only its parent has yet to notice. */
  readonly isZombie: boolean;
  /** Whether it has a handler for the signal with this number. True if unknown. */
  catches(signal: number): boolean;
  /** Its command line, split at spaces too, because a program may have replaced it with a title. */
  words(): string[];
  /** The first word, without the folder. For a script, that is the interpreter. */
  name(): string;
  /** Whether it was started with this text in its environment. */
  inherited(text: string): boolean;
}

/** The names of shells. A login shell has a dash in front. */
export const SHELL: RegExp = /^-?(?:(?:a|ba|da|k|mk|z|c|tc|fi)?sh|busybox|nu|pwsh)$/;
/** The names of the programs that containers have as process 1. They end when their child does. */
export const INIT: RegExp = /^(?:tini|dumb-init|docker-init|podman-init|catatonit)/;

/** Reads a file of a process. Empty if the process has ended, or the system does not tell. */
export const procFile = (pid: number | string, name: string): string =>
  ifAvailable(() => readFileSync(`/proc/${pid}/${name}`, "latin1")) ?? "";

/** Deno reads /proc only with all permissions, and after `unshare --pid` it may show another namespace. */
export const hasProc = (): boolean => ifAvailable(() => readlinkSync("/proc/self")) === String(process.pid);

/** All processes by their ID, or null if the system does not tell. */
export function processTable(): Map<number, ProcessRow> | null {
  const rows = ifAvailable(hasProc() ? rowsOfProc : rowsOfPs);
  return rows && new Map(rows.map((row) => [row.pid, row]));
}

/** Finds a few processes by their ID. With /proc it reads only those, however many the machine has. */
export function processLookup(): (pid: number) => ProcessRow | null {
  if (hasProc()) return procRow;
  const table = processTable();
  return (pid) => table?.get(pid) ?? null;
}

const rowsOfProc = (): ProcessRow[] =>
  readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? (procRow(Number(name)) ?? []) : []));

/** One process from /proc, or null. */
export function procRow(pid: number): ProcessRow | null {
  const stat = procFile(pid, "stat");
  if (stat === "") return null;
  // The second field is a name, which may have spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const field = (position: number): number => Number(fields[position - 3]);
  return {
    pid,
    parent: field(4),
    group: field(5),
    session: field(6),
    leadsSession: field(6) === pid,
    hasTerminal: field(7) !== 0,
    // The state is that of the first thread. The others may still hold a port.
    isZombie: fields[0] === "Z" && field(20) <= 1,
    catches: (signal) => ((field(34) >>> (signal - 1)) & 1) === 1,
    ...commandOf(() => procFile(pid, "cmdline")),
    inherited: (text) => procFile(pid, "environ").includes(text),
  };
}

/** All processes from `ps`. @throws Error if it fails */
export function rowsOfPs(): ProcessRow[] {
  const columns = ["pid", "ppid", "pgid", "tpgid", "stat", "command"].flatMap((name) => ["-o", `${name}=`]);
  // "e" adds the environment to the command.
  const text = execFileSync("/bin/ps", ["axeww", ...columns], {
    encoding: "latin1",
    maxBuffer: 2 ** 28,
    stdio: "pipe",
  });
  return [...text.matchAll(/^ *(\d+) +(\d+) +(\d+) +(-?\d+) +(\S+) +(.*)$/gm)].map(
    ([, pid, parent, group, foreground, state = "", command = ""]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
      session: Number(group),
      leadsSession: state.includes("s"),
      hasTerminal: Number(foreground) > 0,
      isZombie: state.startsWith("Z"),
      catches: () => true,
      ...commandOf(() => command),
      inherited: (wanted) => command.includes(wanted),
    }),
  );
}

function commandOf(read: () => string): Pick<ProcessRow, "words" | "name"> {
  const words = (): string[] => read().replaceAll("\0", " ").split(" ");
  return { words, name: () => basename(words()[0]!) };
}

// Starts a program for a command such as `run` or `lock`, and tracks all its descendants. The program may be a shell or
// `npm`, so a signal to the first process alone could leave the real work running. Each "look" below is one reading of
// the system's process table. See src/features/deploy/DESIGN.md.
import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { ChildExit, ChildHandle, CliSignal, SpawnOptions } from "../../../src/cli/io.ts";
import { killChild, launchOf } from "../host/launch.ts";
import { INIT, type ProcessRow, processLookup, processTable, SHELL } from "../host/process-table.ts";
import { ifAvailable } from "../host/system-answers.ts";
import { type ProgramGuard, startGuard } from "./guard.ts";

type Signal = CliSignal | "SIGKILL";

const IS_WINDOWS = process.platform === "win32";
const LOOK_MS = 100;
/** Ctrl-C may end the program before this process hears of it. A failure is told this much later, to keep the order. */
const SIGNAL_LAG_MS = 50;
const SCRIPT_VARIABLE = "npm_lifecycle_event=";
/** By name, the programs that pass SIGTERM and SIGINT on to their child, which may take a second one as "hurry". */
const FORWARDERS: readonly [name: RegExp, when: (parent: ProcessRow, child: ProcessRow) => boolean][] = [
  [/^(?:p?npm$|tini)/, () => true],
  [/^deno$/, (parent) => parent.words()[1] === "task"],
  // `bun start` may run a file or a script of package.json, and only a script gets this variable.
  [/^bun$/, (parent, child) => child.inherited(SCRIPT_VARIABLE) && !parent.inherited(SCRIPT_VARIABLE)],
];

let sharesGroup: boolean | undefined;

/** Whether job control and /dev/tty need the program in our group. A container's init may signal that whole group. */
function isAtTerminal(): boolean {
  const rowOf = processLookup();
  const self = rowOf(process.pid);
  if (self === null) return [0, 1, 2].some((fd) => process.getBuiltinModule("node:tty").isatty(fd));
  const maker = rowOf(rowOf(self.group)?.parent ?? 0);
  const isInit = maker !== null && (INIT.test(maker.name()) || (maker.pid === 1 && !SHELL.test(maker.name())));
  return self.hasTerminal && !isInit;
}

/** Implements `CliIo.spawn`. */
export class ProcessTree implements ChildHandle {
  readonly exit: Promise<ChildExit>;
  #child: ChildProcess | undefined;
  #guard: ProgramGuard | undefined;
  /**
   * At a terminal, the program shares our process group. It then gets a variable of this name, by which its orphans can
   * be recognized, because they inherit it.
   */
  readonly #mark: string | undefined;
  /** The IDs of the processes at the last look. */
  #known = new Set<number>();
  #stop: { signal: Signal; told: Set<number>; deaf: Set<number> } | undefined;
  #ended: Promise<void> | undefined;

  constructor(words: readonly string[], { stdin, env }: SpawnOptions) {
    const detached = !IS_WINDOWS && !(sharesGroup ??= isAtTerminal());
    if (!IS_WINDOWS && !detached) this.#mark = `PROCONSUL_PROGRAM_${crypto.randomUUID().slice(0, 8)}`;
    this.exit = new Promise<ChildExit>((resolve, reject) => {
      if (!IS_WINDOWS) this.#guard = startGuard(this.#mark);
      const input = stdin === "inherit" ? "inherit" : stdin === "none" ? "ignore" : "pipe";
      const marked = this.#mark === undefined ? env : { ...env, [this.#mark]: "1" };
      const child = spawn(...launchOf(words, { env: marked, detached, stdio: [input, "inherit", "inherit"] }));
      this.#child = child;
      if (child.pid !== undefined) this.#guard?.watch(child.pid);
      child.once("error", reject).once("exit", (code, signal) => {
        if (code === 0) return resolve({ code, signal });
        const exit = { code, signal, ...(signal !== null && { signalNumber: constants.signals[signal] }) };
        // After a stall, timers run before the signals that have come meanwhile.
        setTimeout(() => setImmediate(resolve, exit), SIGNAL_LAG_MS);
      });
      if (stdin instanceof Uint8Array) child.stdin?.on("error", () => {}).end(stdin);
    }).catch((error: NodeJS.ErrnoException) => {
      const why = error.code === "ENOENT" ? "executable file not found in $PATH" : error.message;
      throw new Error(`exec: ${JSON.stringify(words[0])}: ${why}`, { cause: error });
    });
  }

  kill(signal: Signal): void {
    if (!this.#isFirstRunning()) return;
    if (IS_WINDOWS) killChild(this.#child!, signal);
    // After `child.kill`, Deno reports that the signal ended the child, even if it handled it.
    else send(this.#child!.pid!, signal);
  }

  killAll(signal: Signal): void {
    const members = this.#members();
    if (members === null) {
      if (IS_WINDOWS || this.#mark !== undefined) this.kill(signal);
      else if (this.#child?.pid !== undefined) send(-this.#child.pid, signal);
      return;
    }
    this.#stop = { signal, told: new Set(), deaf: new Set() };
    this.#tell(members, members);
  }

  running(): string[] {
    return (this.#members() ?? []).map((row) => `${row.name()} (${row.pid})`);
  }

  ended(): Promise<void> {
    return (this.#ended ??= this.#follow());
  }

  async release(): Promise<void> {
    await this.#guard?.dismiss();
  }

  async #follow(): Promise<void> {
    let hasExited = false;
    const exit = this.exit.catch(() => {}).then(() => void (hasExited = true));
    // A process that forks and ends during a look hides its child from that look.
    for (let emptyLooks = 0; emptyLooks < 2;) {
      if (!hasExited && this.#stop === undefined) await Promise.race([exit, sleep(LOOK_MS)]);
      else {
        const members = this.#members() ?? [];
        const isBusy = this.#stop === undefined ? members.length > 0 : this.#tellOrphans(members);
        emptyLooks = isBusy || !hasExited ? 0 : emptyLooks + 1;
        if (emptyLooks === 0) await (hasExited ? sleep(LOOK_MS) : Promise.race([exit, sleep(LOOK_MS)]));
      }
    }
  }

  /** Sends the stop signal to those of `rows` that have not had it, unless their parent passes it on. */
  #tell(rows: readonly ProcessRow[], members: readonly ProcessRow[]): void {
    const { signal, told, deaf } = this.#stop!;
    const isPassedOn = signal === "SIGTERM" || signal === "SIGINT";
    const byId = new Map(members.map((row) => [row.pid, row]));
    for (const row of rows) {
      const parent = byId.get(row.parent);
      if (told.has(row.pid) || (isPassedOn && parent !== undefined && passesOn(parent, row))) continue;
      told.add(row.pid);
      if (signal !== "SIGTERM" && !row.catches(constants.signals[signal])) deaf.add(row.pid);
      send(row.pid, signal);
    }
  }

  /**
   * What a process starts after the signal is its own business, such as a script's clean-up, until it ends. Returns
   * whether there is anything to wait for.
   */
  #tellOrphans(members: readonly ProcessRow[]): boolean {
    const { signal, told, deaf } = this.#stop!;
    // Another user's processes refuse it, and would be waited for in vain.
    if (signal === "SIGKILL") return members.filter((row) => send(row.pid, signal)).length > 0;
    const orphans = members.filter((row) => row.pid !== this.#child!.pid && !this.#known.has(row.parent));
    // A shell makes its background jobs ignore SIGINT and SIGQUIT, and few programs end on SIGWINCH.
    for (const { pid } of orphans) if (deaf.delete(pid)) send(pid, "SIGTERM");
    const untold = orphans.filter((row) => !told.has(row.pid));
    if (untold.length > 0) this.#tell(withDescendants(untold, members), members);
    return members.length > 0;
  }

  /** The program's live processes, parents first, so that none replaces a worker. Null if the system does not tell. */
  #members(): ProcessRow[] | null {
    const first = this.#child?.pid;
    const table = IS_WINDOWS || first === undefined ? null : processTable();
    if (table === null) return null;
    const live = [...table.values()].filter((row) => !row.isZombie);
    const ownSession = table.get(process.pid)?.session;
    const found = live.filter(
      (row) =>
        (row.pid === first && this.#isFirstRunning()) ||
        this.#known.has(row.pid) ||
        (this.#mark === undefined ? row.session === first : row.session === ownSession && row.inherited(this.#mark)),
    );
    const ids = new Set(found.map((row) => row.pid));
    const members = withDescendants(
      found.filter((row) => !ids.has(row.parent)),
      live.filter((row) => ids.has(row.pid) || !row.leadsSession),
    );
    this.#known = new Set(members.map((row) => row.pid));
    return members;
  }

  #isFirstRunning(): boolean {
    return this.#child?.pid !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }
}

const passesOn = (parent: ProcessRow, child: ProcessRow): boolean =>
  FORWARDERS.some(([name, when]) => name.test(parent.name()) && when(parent, child));

function withDescendants(roots: readonly ProcessRow[], rows: readonly ProcessRow[]): ProcessRow[] {
  const children = Map.groupBy(rows, (row) => row.parent);
  const all = new Set(roots);
  for (const { pid } of all) for (const child of children.get(pid) ?? []) all.add(child);
  return [...all];
}

/** Returns false if the process has ended, or is another user's. */
const send = (pid: number, signal: Signal): boolean => ifAvailable(() => process.kill(pid, signal)) !== null;

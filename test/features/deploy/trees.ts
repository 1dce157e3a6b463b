// Programs that consist of several processes, and what `run` and `lock` must do with them on every runtime.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { killIfRunning } from "../../support/kill-tree.ts";
import { launch, type Launched } from "./processes.ts";

/** It reports each signal, and after one, it ends as soon as the file "finish" exists. */
const WORKER = `
  const { existsSync } = require("node:fs");
  let isTold = false;
  for (const name of ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP"])
    process.on(name, () => ((isTold = true), console.log("got " + name)));
  setInterval(() => isTold && existsSync(__dirname + "/finish") && process.exit(0), 20);
  console.log("worker " + process.pid);`;

/** Whether a process exists, and is no zombie. */
export const isRunning = (pid: number): boolean => {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
};

/** One test's service, folder and commands. */
export class Scene {
  readonly name = `s${crypto.randomUUID()}`;
  readonly dir: string;
  /** A line for a shell that runs the worker. */
  readonly worker: string;
  readonly #t: TestContext;
  readonly #tool: readonly string[];
  readonly #base: string;

  constructor(t: TestContext, tool: readonly string[], base: string) {
    this.#t = t;
    this.#tool = tool;
    this.#base = base;
    const { path, remove } = temporaryDir();
    this.dir = path;
    t.after(remove);
    this.worker = `${process.execPath} ${this.write("worker.cjs", WORKER)}`;
  }

  write(name: string, text: string): string {
    writeFileSync(join(this.dir, name), text, { mode: 0o755 });
    return join(this.dir, name);
  }

  finish = (): void => void this.write("finish", "");
  /** The words of `run`, up to the program. */
  run = (...flags: string[]): string[] => [...this.#tool, "run", `-name=${this.name}`, ...flags, "--"];
  lock = (line: string): string[] => [...this.#tool, "lock", this.name, line];

  /** The words that run a line as the script "start". */
  npm(start: string): string[] {
    this.write("package.json", JSON.stringify({ scripts: { start } }));
    return ["npm", "--no-update-notifier", "--silent", "--prefix", this.dir, "start"];
  }

  /** Workers that it announces end with the test, even if the command has left them. */
  launch(words: readonly string[]): Launched {
    const started = launch(this.#t, words, this.#base);
    this.#t.after(() =>
      workersOf(started)
        .filter(isRunning)
        .forEach((pid) => killIfRunning(pid, "SIGKILL")),
    );
    return started;
  }

  /** Waits for this many workers, and for a healthy instance. */
  async healthy(words: readonly string[], workers = 1): Promise<Launched> {
    const started = this.launch(words);
    await says(started, "as healthy");
    await eventually(started.output, async () => workersOf(started).length === workers && (await this.count()) === 1);
    return started;
  }

  async get(path: string, method = "GET"): Promise<string> {
    return (await fetch(`${this.#base}/v1/${path}`, { method })).text();
  }

  count = async (query = "?passing"): Promise<number> =>
    JSON.parse(await this.get(`health/service/${this.name}${query}`)).length;
}

export const workersOf = ({ output }: Launched): number[] =>
  [...output().matchAll(/worker (\d+)\s/g)].map(([, pid]) => Number(pid));

/** The signals that the workers have reported. */
export const signalsOf = ({ output }: Launched): string[] => output().match(/(?<=got )SIG\w+/g) ?? [];

export const says = ({ output }: Launched, text: string): Promise<true> =>
  eventually(
    () => `"${text}" in: ${output()}`,
    () => output().includes(text),
  );

/** Waits for the end of the command itself, and asserts that no worker has outlived it. Returns its code. */
export async function endOf(started: Launched): Promise<number | null> {
  await eventually(started.output, () => (started.child.exitCode ?? started.child.signalCode) !== null);
  assert.deepEqual(workersOf(started).filter(isRunning), [], started.output());
  return started.code;
}

/** Tries `run` and `lock` of the command `tool`, at the agent `base`. */
export async function checkTrees(t: TestContext, tool: readonly string[], base: string): Promise<void> {
  await t.test(
    "a signal to the group drains, and then reaches an orphan, another group and a child once",
    async (t) => {
      const scene = new Scene(t, tool, base);
      const script = `(${scene.worker} &); bash -c 'set -m; ${scene.worker} &'; ${scene.worker}; echo never`;
      const run = await scene.healthy([...scene.run("-grace=1h"), "sh", "-c", script], 3);
      process.kill(-run.child.pid!, "SIGTERM");
      await says(run, "has left discovery");
      assert.deepEqual(signalsOf(run), []);
      run.child.kill("SIGINT");
      await eventually(run.output, () => signalsOf(run).length === 3);
      assert.equal(run.child.exitCode, null);
      scene.finish();
      assert.deepEqual([await endOf(run), signalsOf(run)], [143, ["SIGTERM", "SIGTERM", "SIGTERM"]]);
    },
  );

  await t.test("SIGKILL to the group ends the whole program", async (t) => {
    const scene = new Scene(t, tool, base);
    const script = `bash -c 'set -m; ${scene.worker} &'; ${scene.worker}; :`;
    const run = await scene.healthy([...scene.run(), "sh", "-c", script], 2);
    process.kill(-run.child.pid!, "SIGKILL");
    await eventually(run.output, () => !workersOf(run).some(isRunning));
  });

  await t.test("the death of a script that waits for `run` drains", async (t) => {
    const scene = new Scene(t, tool, base);
    scene.finish();
    const script = `${scene.run("-grace=0s").join(" ")} ${scene.worker}; :`;
    const run = await scene.healthy(["sh", "-c", script]);
    run.child.kill("SIGTERM");
    await run.code;
    assert.match(run.output(), /shell that waited.*has left discovery.*got SIGTERM/s);
  });

  for (const signal of ["SIGQUIT", "SIGUSR2"] as const)
    await t.test(`${signal} makes \`lock\` stop the whole program before it releases the lock`, async (t) => {
      const scene = new Scene(t, tool, base);
      const lock = scene.launch(scene.lock(`${scene.worker}; :`));
      await says(lock, "worker ");
      lock.child.kill(signal);
      await says(lock, "got SIGTERM");
      assert.match(await scene.get(`kv/${scene.name}/.lock`), /"Session"/);
      scene.finish();
      assert.deepEqual([await endOf(lock), await scene.get(`kv/${scene.name}/.lock`)], [0, ""]);
    });
}

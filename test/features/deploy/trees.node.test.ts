// `run`, `lock` and `watch` with npm, inits, nginx and terminals. runtimes.node.test.ts has what differs by runtime.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { after, before, test, type TestContext } from "node:test";
import { procRow, type ProcessRow, rowsOfPs } from "../../../runtimes/node/host/process-table.ts";
import { eventually, HUNG_MS } from "../../support/eventually.ts";
import { killIfRunning } from "../../support/kill-tree.ts";
import { freePorts } from "../../support/ports.ts";
import { type AgentProcess, startAgent, toolCommand } from "../../support/process.ts";
import type { Launched } from "./processes.ts";
import { endOf, isRunning, says, Scene, signalsOf, workersOf } from "./trees.ts";

const NAMESPACE = ["unshare", "--map-root-user", "--pid", "--kill-child", "--mount-proc"];
let agent: AgentProcess;
before(async () => void (agent = await startAgent()));
after(() => agent.kill());

/** @param needs a command that succeeds if this machine can run the test */
function scenario(title: string, act: (scene: Scene, t: TestContext) => Promise<void>, needs = ["true"]): void {
  const works = process.platform === "linux" && spawnSync(needs[0]!, needs.slice(1)).status === 0;
  test(title, { timeout: HUNG_MS, skip: !works && `needs Linux and ${needs[0]}` }, (t) =>
    act(new Scene(t, toolCommand("node"), agent.base), t),
  );
}

const childOf = (pid: number): number => parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "latin1"));
const inTerminal = (line: string): string[] => ["script", "-qefc", line, "/dev/null"];

/** Sends SIGTERM, and expects a drain, and then that signal once at the worker. */
async function drains(scene: Scene, run: Launched, pid = run.child.pid!): Promise<void> {
  process.kill(pid, "SIGTERM");
  await says(run, "got SIGTERM");
  scene.finish();
  await run.code;
  assert.match(run.output(), /has left discovery.*got SIGTERM/s);
  assert.deepEqual([signalsOf(run), await scene.count("")], [["SIGTERM"], 0]);
}

scenario("the server behind `npm start` and its shell gets the signal, and is waited for", async (scene) => {
  const run = await scene.healthy([...scene.run("-grace=0s"), ...scene.npm(`${scene.worker}; :`)]);
  await drains(scene, run);
  assert.equal(await endOf(run), 143);
});

for (const runner of ["npm", "bun", "deno"] as const)
  scenario(`a script of ${runner} gets the signal only from ${runner}`, async (scene) => {
    const npm = scene.npm(runner === "deno" ? scene.worker : `exec ${scene.worker}`);
    const [program] = toolCommand(runner === "npm" ? "node" : runner);
    // By the name that it has when it is installed.
    symlinkSync(program!, `${scene.dir}/${runner}`);
    const other = [`${scene.dir}/${runner}`, runner === "bun" ? "run" : "task", `--cwd=${scene.dir}`, "start"];
    const words = runner === "npm" ? npm : ["env", "-u", "npm_lifecycle_event", ...other];
    const run = await scene.healthy([...scene.run("-grace=0s"), ...words]);
    // A stopped process keeps its signals where they can be seen, and passes none on.
    const pids = [procRow(workersOf(run)[0]!)!.parent, workersOf(run)[0]!];
    const status = (pid: number): string => readFileSync(`/proc/${pid}/status`, "latin1");
    const hasSignal = (pid: number): boolean => /ShdPnd:.*[4-7c-f]...$/m.test(status(pid));
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    await eventually("they are stopped", () => pids.every((pid) => status(pid).includes("(stopped)")));
    run.child.kill("SIGTERM");
    await eventually("the parent has the signal", () => hasSignal(pids[0]!));
    await eventually("all are sent", () => status(run.child.pid!).includes("(sleeping)"));
    assert.ok(!hasSignal(pids[1]!));
    for (const pid of pids) process.kill(pid, "SIGCONT");
    scene.finish();
    assert.deepEqual([await endOf(run), signalsOf(run)], [0, ["SIGTERM"]]);
  });

scenario("other signals go to the first process, and -kill-after ends them all", async (scene) => {
  const script = `trap 'echo reloads' HUP; ${scene.worker} & while :; do wait; done`;
  const run = await scene.healthy([...scene.run("-grace=0s", "-kill-after=300ms"), "sh", "-c", script]);
  run.child.kill("SIGHUP");
  await says(run, "reloads");
  run.child.kill("SIGTERM");
  await endOf(run);
  assert.match(run.output(), /so it gets SIGKILL/);
  assert.doesNotMatch(run.output(), /got SIGHUP/);
});

scenario("a script's clean-up is left alone, and a job that ignores SIGINT gets SIGTERM", async (scene) => {
  const script = `trap 'sleep 0.3 && echo cleaned; exit' INT; sleep 1000 & echo "worker $!"; wait`;
  const run = await scene.healthy([...scene.run("-grace=0s"), "sh", "-c", script]);
  run.child.kill("SIGINT");
  await endOf(run);
  assert.match(run.output(), /cleaned/);
});

for (const code of [0, 3])
  scenario(`what a script leaves when it exits with ${code} is stopped, after the catalog is told`, async (scene) => {
    const script = `${scene.worker} & until [ -e ${scene.dir}/exit ]; do sleep 0.05; done; exit ${code}`;
    const run = await scene.healthy([...scene.run("-kill-after=1h", "-interval=1h"), "sh", "-c", script]);
    scene.write("exit", "");
    await says(run, "got SIGTERM");
    await eventually(run.output, async () => (await scene.count()) === 0);
    assert.equal(await scene.count(""), code === 0 ? 0 : 1);
    scene.finish();
    assert.equal(await endOf(run), code);
    assert.match(run.output(), /what it left is stopped: node \(\d+\)/);
  });

scenario("a signal that ends the program just before `run` gets it is no crash", async (scene) => {
  const run = await scene.healthy([...scene.run(), "sh", "-c", 'echo "worker $$"; exec sleep 1000']);
  run.child.kill("SIGSTOP");
  process.kill(workersOf(run)[0]!, "SIGTERM");
  await eventually("it has ended", () => !isRunning(workersOf(run)[0]!));
  run.child.kill("SIGTERM");
  run.child.kill("SIGCONT");
  assert.deepEqual([await endOf(run), await scene.count("")], [143, 0]);
});

for (const init of [["tini", "-s", "-g", "--"], ["dumb-init"]])
  for (const hasTerminal of [false, true])
    scenario(
      `${init[0]} signals the group${hasTerminal ? " at a terminal" : ""}, and \`run\` drains`,
      async (scene) => {
        const words = [...init, ...scene.run("-grace=300ms"), ...scene.worker.split(" ")];
        const run = await scene.healthy(hasTerminal ? inTerminal(`exec ${words.join(" ")}`) : words);
        await drains(scene, run, hasTerminal ? childOf(run.child.pid!) : run.child.pid!);
      },
      [init[0]!, "--version"],
    );

scenario("`run` as the script of `npm start` drains when npm is stopped", async (scene) => {
  await drains(scene, await scene.healthy(scene.npm(`A=1 ${scene.run("-grace=0s").join(" ")} ${scene.worker} | cat`)));
});

scenario("`run` outlives a script that has started it in the background", async (scene, t) => {
  const waits = `until [ -e ${scene.dir}/exit ]; do sleep 0.05; done`;
  const script = `nohup ${scene.run("-grace=0s", "-interval=500ms").join(" ")} ${scene.worker} & ${waits}`;
  const run = await scene.healthy(["sh", "-c", script]);
  const pid = procRow(workersOf(run)[0]!)!.parent;
  t.after(() => isRunning(pid) && killIfRunning(pid, "SIGKILL"));
  scene.write("exit", "");
  await eventually("the script has ended", () => run.child.exitCode === 0);
  // Each registration takes a heartbeat, which is twice as long as a look at the shell.
  for (let round = 0; round < 3; round++) {
    await scene.get(`agent/service/deregister/${scene.name}`, "PUT");
    await eventually(run.output, async () => (await scene.get("agent/services")).includes(scene.name));
  }
  await drains(scene, run, pid);
  assert.doesNotMatch(run.output(), /shell/);
});

scenario(
  "as process 1, `run` does not wait for zombies",
  async (scene) => {
    const run = scene.launch([
      ...NAMESPACE,
      ...scene.run("-grace=0s"),
      "sh",
      "-c",
      "(sleep 1000 &); echo up; sleep 1000; :",
    ]);
    await Promise.all([says(run, "as healthy"), says(run, "up\n")]);
    process.kill(childOf(run.child.pid!), "SIGTERM");
    assert.equal(await run.code, 143);
    assert.doesNotMatch(run.output(), /shell/);
  },
  [...NAMESPACE, "true"],
);

scenario(
  "behind a shell that is process 1, or the child of an init, `run` says what to change",
  async (scene) => {
    for (const init of [[], ["tini", "--"]]) {
      const run = scene.launch([...NAMESPACE, ...init, "sh", "-c", `${scene.run().join(" ")} true; :`]);
      await run.code;
      assert.match(run.output(), /cannot drain. Start it with "exec proconsul run"/);
    }
  },
  [...NAMESPACE, "tini", "--version"],
);

scenario(
  "nginx drains on SIGQUIT, and finishes its request",
  async (scene) => {
    const [port] = await freePorts(1);
    scene.write("file", "x".repeat(150_000));
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
    const config = `daemon off; user root; pid pid; worker_processes 2; events {}
      http { access_log off; ${paths.join(" ")} server { listen 127.0.0.1:${port}; root .; limit_rate 50k; } }`;
    const nginx = ["nginx", "-e", "stderr", "-p", scene.dir, "-c", scene.write("nginx.conf", config)];
    const run = await scene.healthy([...scene.run(`-port=${port}`, "-grace=0s", "-stop-signal=SIGQUIT"), ...nginx], 0);
    const reply = await fetch(`http://127.0.0.1:${port}/file`);
    run.child.kill("SIGQUIT");
    assert.deepEqual([(await reply.text()).length, await run.code], [150_000, 0]);
    assert.match(run.output(), /has left discovery/);
    assert.doesNotMatch(run.output(), /alert|exited on signal/);
  },
  ["nginx", "-v"],
);

scenario("at a terminal, the program reads /dev/tty, and Ctrl-Z, fg and Ctrl-C reach it", async (scene) => {
  const program = scene.write("program", `echo "worker $$"; while read -r line </dev/tty; do echo "read $line"; done`);
  const shell = scene.launch(inTerminal("exec bash --norc --noediting +o history -i"));
  const type = (keys: string): void => void shell.child.stdin!.write(keys);
  const isStopped = (): boolean => /\) T /.test(readFileSync(`/proc/${workersOf(shell)[0]}/stat`, "latin1"));
  type(`${scene.run("-grace=1h").join(" ")} sh ${program}\n`);
  await says(shell, "as healthy");
  type("one\n");
  await says(shell, "read one");
  type("\x1a");
  await says(shell, "Stopped");
  await eventually(shell.output, isStopped);
  type("fg; echo code $?; exit\n");
  await eventually(shell.output, () => !isStopped());
  type("two\n");
  await says(shell, "read two");
  type("\x03");
  await says(shell, "code 130");
  assert.equal(await scene.count(""), 0);
});

for (const signal of ["SIGTERM", "SIGKILL"] as const)
  scenario(`at a terminal, ${signal} to \`run\` ends its orphans, and nothing else in the group`, async (scene) => {
    const run = `${scene.run("-grace=0s").join(" ")} sh -c '(${scene.worker} &); ${scene.worker}; :'`;
    const script = `${run} & echo "run $!"; (sleep 1000 & echo "other $!"); read -r _`;
    const shell = await scene.healthy(inTerminal(`exec sh ${scene.write("script", script)}`), 2);
    const pidOf = (name: string): number => Number(new RegExp(`${name} (\\d+)`).exec(shell.output())![1]);
    scene.finish();
    process.kill(pidOf("run"), signal);
    await eventually(shell.output, () => ![pidOf("run"), ...workersOf(shell)].some(isRunning));
    assert.ok(isRunning(pidOf("other")));
  });

scenario("a lost lock stops the whole program, and `lock` waits for it", async (scene) => {
  const lock = scene.launch(scene.lock(`(${scene.worker} &); ${scene.worker}; :`));
  await eventually(lock.output, () => workersOf(lock).length === 2);
  await scene.get(`session/destroy/${JSON.parse(await scene.get(`kv/${scene.name}/.lock`))[0].Session}`, "PUT");
  await eventually(lock.output, () => signalsOf(lock).length === 2);
  scene.finish();
  await endOf(lock);
});

scenario("`lock` stops the job of a shell that is killed, but leaves a daemon of one that exits", async (scene) => {
  const killed = scene.launch(scene.lock('sleep 1000 & echo "worker $!"; kill -9 $$'));
  await says(killed, "worker ");
  await endOf(killed);
  const exited = scene.launch(scene.lock('sleep 1000 >/dev/null 2>&1 & echo "worker $!"'));
  assert.deepEqual([await exited.code, workersOf(exited).map(isRunning)], [0, [true]]);
});

scenario("a signal to `watch` stops all of its handler", async (scene) => {
  const watch = scene.launch([...toolCommand("node"), "watch", "-type=nodes", `${scene.worker}; :`]);
  await says(watch, "worker ");
  scene.finish();
  watch.child.kill("SIGTERM");
  assert.equal(await endOf(watch), 0);
});

scenario(
  "`ps`, which macOS has in place of /proc, tells the same",
  async (scene) => {
    const { pid } = scene.launch(["env", `MARK=${scene.name}`, "sleep", "1000"]).child;
    await eventually("it runs", () => procRow(pid!)!.name() === "sleep");
    const facts = (row: ProcessRow): unknown[] => [JSON.stringify(row), row.name(), row.inherited(scene.name)];
    assert.deepEqual(facts(rowsOfPs().find((row) => row.pid === pid)!), facts(procRow(pid!)!));
  },
  ["/bin/ps", "-A"],
);

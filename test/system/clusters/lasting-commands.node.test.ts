// Commands that keep running outlive their token and their server, with real agents, files and processes.
import assert from "node:assert/strict";
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createClient } from "../../../src/client/command-client.ts";
import { launch, type Launched } from "../../features/deploy/processes.ts";
import { eventually, eventuallyWorks, HUNG_MS } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { type RuntimeName, RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { GroupProcesses } from "./group.ts";

const ROOT = "00000000-0000-4000-8000-000000000001";
const ACL = `acl { enabled = true, default_policy = "deny", tokens { initial_management = "${ROOT}", agent = "${ROOT}" } }`;
const RULES = ["key", "session", "service"].map((kind) => `${kind}_prefix "" { policy = "write" }`).join("\n");
const READS = ["node", "agent"].map((kind) => `${kind}_prefix "" { policy = "read" }`).join("\n");
/** Says that it runs, and then answers its check with the status in the file that it is given. */
const APP = `
  const [port, file] = process.argv.slice(1);
  require("node:http")
    .createServer((_, reply) => reply.writeHead(Number(require("node:fs").readFileSync(file)) || 500).end())
    .listen(port, "127.0.0.1", () => console.log("started"));`;
const HOLD = ["-shell=false", "job", process.execPath, "-e", 'console.log("started"); setInterval(() => {}, 1000)'];

const rootAt = (address: string): ReturnType<typeof createClient> => createClient({ address, token: ROOT });
const says = (command: Launched, text: string): Promise<unknown> =>
  eventually(
    () => `"${text}" in:\n${command.output()}`,
    () => command.output().includes(text) || (command.child.exitCode !== null && assert.fail(command.output())),
  );

async function servers(t: TestContext): Promise<GroupProcesses> {
  const group = await GroupProcesses.start(["node", "node", "node"], { raftMultiplier: 2, words: ["-hcl", ACL] });
  t.after(() => group.stop());
  return group;
}

/** Returns a function that asks the agent through `ui`. */
async function signIn(ui: Launched): Promise<(path: string, init?: RequestInit) => Promise<Response>> {
  await says(ui, "Press Ctrl-C");
  const [, base, code] = /(http:\/\/[\d.:]+)\/ui\/#code=(\w+)/.exec(ui.output())!;
  const pass = await (
    await fetch(`${base}/ui/pass`, { method: "POST", headers: { "X-Proconsul-Pass": code! } })
  ).text();
  return (path, init) => fetch(`${base}/v1/${path}`, { ...init, headers: { "X-Proconsul-Pass": pass } });
}

test("rotating the token in a file harms no command that keeps running", { timeout: HUNG_MS }, async (t) => {
  const group = await servers(t);
  const [server] = group.servers;
  const root = rootAt(server!.base);
  const args = [`-retry-join=${server!.serfAddress}`, "-hcl", ACL];
  const agent = await startAgentProcess(toolCommand("node"), { role: "client", token: ROOT, args });
  t.after(() => agent.stop());
  const create = <T>(path: string, body: object): Promise<T> =>
    root.transport.write("PUT", `acl/${path}`, {}, {}, body);
  await eventuallyWorks("a policy", () => create("policy", { Name: "app", Rules: `${RULES}\n${READS}` }));
  let token = await create<{ AccessorID: string; SecretID: string }>("token", { Policies: [{ Name: "app" }] });
  const secrets = [token.SecretID];

  // Kubernetes links the file through a folder's link, and swaps that.
  const file = join(agent.dir, "token");
  const mount = (text: string): void => {
    const folder = join(agent.dir, `v${secrets.length}`);
    mkdirSync(folder);
    writeFileSync(join(folder, "token"), text);
    symlinkSync(folder, join(agent.dir, "next"));
    renameSync(join(agent.dir, "next"), join(agent.dir, "data.d"));
  };
  mount(token.SecretID);
  symlinkSync("data.d/token", file);
  const replace = (text: string): void => {
    writeFileSync(`${file}.new`, text);
    renameSync(`${file}.new`, file);
  };

  const start = (runtime: RuntimeName, command: string, ...words: string[]): Launched =>
    launch(t, [...toolCommand(runtime), ...command.split(" "), `-token-file=${file}`, ...words], agent.base);
  const health = join(agent.dir, "health");
  writeFileSync(health, "200");
  const [port] = (await freePorts(1)).map(String) as [string];
  const app = ["-name=web", `-port=${port}`, "-check=/", "-interval=1s", "-grace=0s", process.execPath, "-e", APP];
  const run = start("node", "run", ...app, port, health);
  await eventually("the client's node is alive", async () => (await root.health.node("n1")).value.length > 0);
  const lock = start("bun", "lock", ...HOLD);
  const watch = start("deno", "watch", "-type=key", "-key=k", "cat");
  const monitor = start("node", "monitor", "-log-level=debug");
  const ui = start("node", "ui", "-no-browser");
  const wait = start("node", "services wait", "-name=late", "-timeout=4m");
  await Promise.all([says(run, "registered as healthy"), says(lock, "started"), says(watch, "null")]);
  const askUi = await signIn(ui);
  const holder = async (): Promise<string | undefined> => (await root.kv.get("job/.lock")).value?.Session;
  const session = await holder();
  const checks = async (): Promise<string> =>
    (await root.health.checks("web")).value
      .map(({ Status }) => Status)
      .sort()
      .join();
  const catalogShows = (states: string): Promise<unknown> =>
    eventually(
      () => `"${states}"\n${run.output()}\n${agent.log()}`,
      async () => (await checks()) === states,
    );
  await catalogShows("passing");

  for (const write of [mount, (text: string) => writeFileSync(file, `\ufeff${text}\r\n`), replace]) {
    const old = token;
    token = await create(`token/${old.AccessorID}/clone`, {});
    secrets.push(token.SecretID);
    write(token.SecretID);
    await root.transport.write("DELETE", `acl/token/${old.AccessorID}`);

    const value = `round-${secrets.length}`;
    assert.equal((await askUi("kv/k", { method: "PUT", body: value })).status, 200);
    await says(watch, btoa(value));
    assert.deepEqual([await holder(), await checks()], [session, "passing"]);
  }

  // The agent has taken the registration with the first token.
  writeFileSync(health, "500");
  await catalogShows("critical");
  writeFileSync(health, "200");
  await catalogShows("passing");
  const drain = start("node", "services drain", "-id=web", "-force", "-grace=0s");
  assert.equal(await drain.code, 0, drain.output());
  await catalogShows("critical,passing");
  const undrain = start("node", "services drain", "-id=web", "-end");
  assert.equal(await undrain.code, 0, undrain.output());
  await rootAt(agent.base).agent.registerService({ Name: "late" });
  assert.equal(await wait.code, 0, wait.output());
  assert.deepEqual([await holder(), lock.output(), monitor.child.exitCode], [session, "started\n", null]);
  assert.doesNotMatch(watch.output(), /errored/);

  for (const command of [run, lock]) command.child.kill("SIGTERM");
  await Promise.all([run.code, lock.code]);
  await catalogShows("");
  assert.equal(await holder(), undefined, lock.output());
  for (const command of [run, lock, watch, monitor, ui, wait])
    assert.ok(!secrets.some((secret) => command.output().includes(secret)));
});

test("`monitor` and `debug` go on when their server ends the old token's streams", { timeout: HUNG_MS }, async (t) => {
  const agent = await startAgentProcess(toolCommand("node"), { token: ROOT, args: ["-hcl", ACL] });
  t.after(() => agent.stop());
  const { transport, kv } = rootAt(agent.base);
  const file = join(agent.dir, "token");
  const issue = async (): Promise<string> => {
    const body = { Policies: [{ Name: "global-management" }] };
    const made = await transport.write<{ AccessorID: string; SecretID: string }>("PUT", "acl/token", {}, {}, body);
    writeFileSync(file, made.SecretID);
    return made.AccessorID;
  };
  const old = await issue();
  const start = (command: string, ...words: string[]): Launched =>
    launch(t, [...toolCommand("node"), command, `-token-file=${file}`, ...words], agent.base);
  const debug = start("debug", "-capture=logs", "-duration=5m", `-output=${join(agent.dir, "out")}`);
  await says(debug, "Capturing");
  const monitor = start("monitor", "-log-level=debug");
  const logs = (key: string): Promise<unknown> =>
    eventually(monitor.output, async () => {
      await kv.get(key);
      assert.equal(monitor.child.exitCode, null, monitor.output());
      return monitor.output().includes(key);
    });
  await logs("before-rotation");
  const last = await issue();
  await transport.write("DELETE", `acl/token/${old}`);
  await logs("after-rotation");
  debug.child.kill("SIGINT");
  assert.equal(await debug.code, 0);
  assert.doesNotMatch(debug.output(), /Could not capture/);

  await transport.write("DELETE", `acl/token/${last}`);
  await monitor.code;
  assert.match(monitor.output(), /Remote side ended the monitor/);
});

test("a token from a pipe lasts, on every runtime", { timeout: HUNG_MS }, async (t) => {
  const agent = await startAgentProcess(toolCommand("node"), { token: ROOT, args: ["-hcl", ACL] });
  t.after(() => agent.stop());
  for (const runtime of RUNTIMES)
    for (const line of [`"$@" -token-file <(echo ${ROOT})`, `echo ${ROOT} | "$@" -token-file /dev/stdin`]) {
      const lock = launch(t, ["bash", "-c", `${line} job echo held`, "-", ...toolCommand(runtime), "lock"], agent.base);
      assert.deepEqual([await lock.code, lock.output()], [0, "held\n"], `${runtime}: ${line}`);
    }
});

for (const signal of ["SIGKILL", "SIGSTOP"] as const)
  test(`with a list, commands outlive the leader's ${signal}`, { timeout: HUNG_MS }, async (t) => {
    const group = await servers(t);
    const leader = await group.leader();
    const others = group.servers.filter((server) => server !== leader);
    const root = rootAt(others[0]!.base);
    await eventuallyWorks("all are in the catalog", async () => (await root.catalog.nodes()).value.length === 3);
    const flags = [`-http-addr=${[leader, ...others].map(({ base }) => base).join()}`, `-token=${ROOT}`];
    const start = (runtime: RuntimeName, command: string, ...words: string[]): Launched =>
      launch(t, [...toolCommand(runtime), ...command.split(" "), ...flags, ...words], leader.base);
    const lock = start("node", "lock", ...HOLD);
    const watch = start("bun", "watch", "-type=key", "-key=k", "cat");
    const askUi = await signIn(start("deno", "ui", "-no-browser"));
    await Promise.all([says(lock, "started"), says(watch, "null")]);
    const session = (await root.kv.get("job/.lock")).value?.Session;

    await leader.signal(signal);
    await group.leader(others);
    const snapshot = join(group.dir, "state.snap");
    for (const [runtime, command, words, output] of [
      ["node", "kv increment", ["k"], /^1\n$/],
      ["bun", "event", ["-name=deploy"], /^Event ID: /],
      ["deno", "members", [], /s1.*\ns2.*\ns3/],
      ["node", "snapshot save", [snapshot], /^Saved and verified/],
      ["bun", "snapshot restore", ["-dry-run", snapshot], /This was a dry run/],
    ] as const) {
      const ran = start(runtime, command, ...words);
      assert.equal(await ran.code, 0, ran.output());
      assert.match(ran.output(), output);
    }
    assert.equal(await (await askUi("kv/k?raw")).text(), "1");
    await says(watch, `"Value":"${btoa("1")}"`);
    // An ordinary session would end with its node's health.
    await eventuallyWorks("the node has failed", async () =>
      (await root.health.node(leader.name)).value.some(({ Status }) => Status === "critical"),
    );
    assert.deepEqual([(await root.kv.get("job/.lock")).value?.Session, lock.output()], [session, "started\n"]);
    lock.child.kill("SIGTERM");
    assert.equal(await lock.code, 0, lock.output());
    assert.equal((await root.kv.get("job/.lock")).value, null);

    for (const server of others) await server.signal(signal);
    const failed = start("node", "kv put", "k", "v");
    assert.equal(await failed.code, 1);
    assert.match(failed.output(), /no agent in -http-addr answers:(?:\n {2}http:.*){3}\n$/);
  });

// The single executable, alone in a folder and without any JavaScript runtime on the PATH. Also covers what is made
// from it: the Debian package and shell completion. Needs dpkg-dev, redis-server, zsh, fish and script.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, linkSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { type Binary, buildBinary } from "../../../scripts/binary.ts";
import { buildCommit } from "../../../scripts/build-commit.ts";
import { buildDebian } from "../../../scripts/debian.ts";
import { checkRun } from "../../features/deploy/processes.ts";
import { checkTrees } from "../../features/deploy/trees.ts";
import { type AgentProcessOptions, eventually, startAgentProcess, temporaryDir } from "../../support/process.ts";
import { freePorts } from "../../support/ports.ts";
import { checkTour } from "./console-examples.ts";
import { checkStream } from "./xds-stream.ts";

const dir = temporaryDir();
const which = (program: string) =>
  spawnSync("sh", ["-c", `command -v ${program}`])
    .stdout.toString()
    .trim();
const needs = (program: string) => ({ skip: which(program) === "" && `${program} is not installed` });

function folder(name: string, files: Record<string, string> = {}): string {
  const path = join(dir.path, name);
  mkdirSync(path);
  for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), text);
  return path;
}

const alone = folder("alone");
const PATH = folder("tools");
const tool = join(alone, "proconsul");
const run = (args: string[], cwd = alone) => execFileSync(tool, args, { cwd, env: { PATH }, encoding: "utf8" });
let binary: Binary;

async function start(t: TestContext, options: AgentProcessOptions = {}) {
  const agent = await startAgentProcess(["env", "-i", `PATH=${PATH}`, "AWS_EC2_METADATA_DISABLED=true", tool], options);
  t.after(() => agent.stop());
  return agent;
}

before(async () => {
  binary = await buildBinary(folder("build"));
  linkSync(binary.executable, tool);
  for (const name of "bash sh curl dig grep sed tr sleep echo".split(" "))
    if (which(name).startsWith("/")) symlinkSync(which(name), join(PATH, name));
});
after(() => dir.remove());

test("the executable runs the tour and serves the web page", needs("dig"), async (t) => {
  const agent = await start(t, { node: "vm" });
  await checkTour(agent, { cwd: alone, PATH, tool: "./proconsul" });
  const script = /src="[^"]*(page-\w+\.js)"/.exec(await (await fetch(`${agent.base}/ui/`)).text())?.[1];
  assert.match(await (await fetch(`${agent.base}/ui/${script}`)).text(), /Includes Preact/);
});

test("the executable runs a program as a service", async (t) => {
  const { base } = await start(t);
  await checkRun(t, [tool], base);
  await checkTrees(t, [tool], base);
});

test("the executable serves xDS", async (t) => {
  const [port] = (await freePorts(1)) as [number];
  await start(t, { args: [`-grpc-port=${port}`] });
  await checkStream(port);
});

test("the executable ignores .env and bunfig.toml, and handles --version itself instead of Bun", async (t) => {
  const { base } = await start(t);
  const cwd = folder("project", {
    ".env": "LOADED=yes",
    "bunfig.toml": 'preload = ["./a.js"]',
    "a.js": "console.log('preloaded')",
  });
  assert.equal(run(["lock", `-http-addr=${base}`, "a", 'echo "[$LOADED]"'], cwd), "[]\n");
  assert.match(
    run(["--version"], cwd),
    new RegExp(`^Proconsul v.*\n${buildCommit() && `Revision ${buildCommit()}\n`}`),
  );
});

test("the executable loads certificates, TLS and cloud auto-join on demand", async (t) => {
  const cwd = folder("tls");
  run(["tls", "ca", "create"], cwd);
  run(["tls", "cert", "create", "-server"], cwd);
  const defaults = {
    ca_file: join(cwd, "consul-agent-ca.pem"),
    cert_file: join(cwd, "dc1-server-consul-0.pem"),
    key_file: join(cwd, "dc1-server-consul-0-key.pem"),
    verify_outgoing: true,
  };
  const server = await start(t, { config: { tls: { defaults } } });
  const annotations = { "consul.hashicorp.com/auto-join-port": String(server.ports["serf-lan"]) };
  const pods = { items: [{ metadata: { annotations }, status: { phase: "Running", podIP: "127.0.0.1" } }] };
  const api = createServer((_, reply) => reply.end(JSON.stringify(pods))).listen(0, "127.0.0.1");
  t.after(() => api.close());
  await once(api, "listening");
  writeFileSync(
    join(cwd, "kube"),
    `current-context: x
contexts: [{name: x, context: {cluster: c}}]
clusters: [{name: c, cluster: {server: "http://127.0.0.1:${(api.address() as AddressInfo).port}"}}]`,
  );
  const args = [`-retry-join=provider=k8s kubeconfig="${cwd}/kube"`];
  await start(t, { role: "client", node: "joined", args, config: { tls: { defaults } } });
  assert.match(run(["members", `-http-addr=${server.base}`]), /joined .* alive/);
});

test("the executable spawns itself to verify a backup", async (t) => {
  const to = `file://${folder("archive")}`;
  const { base } = await start(t, { config: { backup: { to } } });
  const status = async () => (await fetch(`${base}/v1/operator/backup`)).text();
  await eventually("the proof has run", async () => /"ProvenAgeMs": ?\d/.test(await status()));
  assert.match(run(["backup", "list", to]), /snapshot proven/);
});

test("the executable keeps snapshots in Redis, in the format of 0.1.0", needs("redis-server"), async (t) => {
  const port = String((await freePorts(1))[0]);
  const server = spawn("redis-server", ["--bind", "127.0.0.1", "--port", port, "--save", ""], {
    cwd: folder("redis"),
    stdio: "ignore",
  });
  t.after(() => server.kill());
  const redis = (...words: string[]) => spawnSync("redis-cli", ["-p", port, ...words]).stdout.toString();
  await eventually("Redis answers", () => redis("ping") === "PONG\n");
  const { base } = await start(t);
  const url = `redis://127.0.0.1:${port}/0/a/b_c`;
  run(["snapshot", "save", `-http-addr=${base}`, url]);
  assert.match(redis("get", "a:b_c"), /^base64:/);
  assert.equal(redis("rename", "a:b_c", "a:b_5fc"), "OK\n");
  assert.match(run(["snapshot", "restore", `-http-addr=${base}`, url]), /Restored/);
});

test("the executable writes all of a long output to a slow reader", () => {
  const output = execFileSync("sh", ["-c", '"$0" completion fish | { read -r line; sleep 1; tail -n 1; }', tool]);
  assert.match(output.toString(), /proconsul xds status.*\n$/);
});

test("the licences cover the runtime, the agent's packages and the page's packages", () => {
  for (const name of ["Bun", "hono", "preact"])
    assert.match(readFileSync(binary.licences, "utf8"), new RegExp(`^${name} \\d`, "m"));
  assert.match(readFileSync(binary.licences, "utf8"), /^@bufbuild\/protobuf, and the descriptors of Envoy/m);
});

test("the Debian package has a working command, a valid conffile and the unit", needs("dpkg-gencontrol"), () => {
  const tree = join(dir.path, "deb");
  execFileSync("dpkg-deb", ["--raw-extract", buildDebian(binary, "none"), tree]);
  const read = (path: string) => readFileSync(join(tree, path), "utf8");
  assert.match(read("DEBIAN/control"), /^Depends: adduser, libc6/m);
  assert.equal(read("DEBIAN/conffiles"), "/etc/proconsul.d/proconsul.hcl\n");
  assert.match(read("usr/lib/systemd/system/proconsul.service"), /^ExecStart=\/usr\/bin\/proconsul agent/m);
  assert.ok(!existsSync(join(tree, "var")), "dpkg must not own the data");
  const bind = folder("bind", { "bind.hcl": 'bind_addr = "127.0.0.1"' });
  execFileSync(join(tree, "usr/bin/proconsul"), ["validate", join(tree, "etc/proconsul.d"), bind]);
});

/** What is typed before Tab, and the last word afterwards. */
const COMPLETIONS = [
  ["memb", "members"],
  ["operator raft list", "list-peers"],
  ["kv get -stale -recu", "-recurse"],
  ["agent -bootstrap-e", "-bootstrap-expect"],
  ["agent -config-file=sam", "-config-file=sample.hcl"],
  ["members -ca-file sam", "sample.hcl"],
  ["validate sam", "sample.hcl"],
  ["validate -qui", "-quiet"],
  ["validate -config-format sam", "sam"],
  ["kv get sam", "sam"],
  ["kv get memb", "memb"],
] as const;

function inShell(shell: string, [program, ...args]: string[], input = ""): string {
  const cwd = folder(shell, { "sample.hcl": "", _proconsul: run(["completion", shell]) });
  const env = { PATH: `${alone}:${process.env.PATH}`, HOME: cwd, TERM: "vt100" };
  return execFileSync(program!, args, { cwd, env, input, encoding: "utf8", timeout: 120_000 });
}

for (const [shell, flags, setup] of [
  ["bash", "--norc", "source ./_proconsul"],
  ["zsh", "-f", "fpath=($PWD $fpath); autoload compinit; compinit -uD"],
] as const)
  test(`Tab completion works in ${shell}`, needs(shell), () => {
    const lines = [
      setup,
      'proconsul() { echo "last"=${@: -1}; }',
      ...COMPLETIONS.map(([typed]) => `proconsul ${typed}\t`),
      "exit\n",
    ];
    const output = inShell(shell, ["script", "-qec", `${shell} ${flags} -i`, "/dev/null"], lines.join("\n"));
    assert.deepEqual(
      output.match(/(?<=last=)\S*\w/g),
      COMPLETIONS.map(([, word]) => word),
    );
  });

test("Tab completion works in fish", needs("fish"), () => {
  const lines = COMPLETIONS.map(([typed]) => `echo (complete -C 'proconsul ${typed}' | cut -f1)`);
  const output = inShell("fish", ["fish", "--no-config", "-c", `source _proconsul; ${lines.join(";")}`]);
  assert.equal(output, COMPLETIONS.map(([typed, word]) => (typed.endsWith(word) ? "\n" : `${word}\n`)).join(""));
});

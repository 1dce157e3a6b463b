// Each finding of `doctor` is provoked in real processes, and is gone after the commands that it prints. Commands that
// would change this machine are not run: `apply` gives their effect to the agent's process instead.
// doctor.node.test.ts does the same for the tokens, and for a backup that is unproven or failing.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { FakeIo } from "../../cli/fake-io.ts";
import { runCli } from "../../support/commands.ts";
import { childEnvironment, runtimeCommand, startAgentProcess, toolCommand } from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";
import { forShell } from "../../../src/util/shell-word.ts";
import { Machine } from "../init/machines.ts";

const DAY_MS = 86_400_000;
const ALONE = ["-server", "-bootstrap-expect=1"];
const UNSHARE = ["--map-root-user", "--mount", "--net"];
const canUnshare = spawnSync("unshare", [...UNSHARE, "ip", "link", "set", "lo", "up"]).status === 0;

/** Runs a line in a shell of the machine, and returns its output. @throws if it fails */
async function type(machine: Machine, line: string, token = ""): Promise<string> {
  const tool = `proconsul() { ${toolCommand("bun").map(forShell).join(" ")} "$@"; }`;
  const [program, ...words] = [...machine.wrapper, "sh", "-ec", `${tool}\n${line}`];
  const env = childEnvironment({ CONSUL_HTTP_ADDR: `127.0.0.1:${machine.ports.http}`, CONSUL_HTTP_TOKEN: token });
  return (await promisify(execFile)(program, words, { cwd: machine.dir, env })).stdout;
}

/** `doctor`, asked at one agent. */
function doctorAt(machine: Machine, token = "") {
  const ask = async (flags: string): Promise<string> => {
    if (machine.wrapper.length > 0) return type(machine, `proconsul doctor ${flags} 2>&1 || true`, token);
    // It is asked many times, so it runs in this process if that can reach the agent.
    const io = new FakeIo(["doctor", `-http-addr=127.0.0.1:${machine.ports.http}`, `-token=${token}`, flags]);
    Object.defineProperty(io, "fetch", { value: fetch });
    await runCli(io);
    return io.out + io.err;
  };
  const until = async (what: string, flags: string, holds: (out: string) => boolean): Promise<string> => {
    let out = "";
    await machine
      .until(what, async () => holds((out = await ask(flags))))
      .catch((error: Error) => {
        throw new Error(`${error.message}\n${out}`);
      });
    return out;
  };
  return {
    /** Waits for a finding, and returns its remedy as it is printed. */
    async finds(problem: RegExp): Promise<{ words: string; commands: string[] }> {
      const out = await until(`doctor finds ${problem}`, "-format=pretty", (text) => problem.test(text));
      const block = out.split("\n\n").find((each) => problem.test(each))!;
      const [, words, ...commands] = block.split("\n");
      return { words, commands: commands.map((line) => line.replace(/^ +\$ /, "")) };
    },
    passes: (...checks: string[]) =>
      until(`${checks.join(", ")} pass`, "-format=json", (text) => {
        return text.startsWith("{") && checks.every((check) => JSON.parse(text).Passed.includes(check));
      }),
  };
}

/** Gives the effect of a command for the whole machine to the agent alone. */
async function apply(machine: Machine, command: string): Promise<void> {
  if (command === "timedatectl set-ntp true") return writeFileSync(join(machine.dir, "clock-is-set"), "");
  assert.equal(command, "systemctl restart proconsul");
  await machine.kill();
  machine.start();
}

const listens = (machine: Machine): Promise<void> =>
  machine.until("it leads", async () => (await machine.api("GET", "status/leader", "")).json);

test("`doctor` suggests working fixes for renewal, backup, server count, clock and failed-server problems", async (t) => {
  const [s1, s2, s3] = await Promise.all(["s1", "s2", "s3"].map((name) => Machine.create(t, name, "bun")));
  // The agent signs its certificate 21 days ago, and first looks at it again half a minute after its start.
  s1.aheadMs = -21 * DAY_MS;
  await s1.setUp();
  const { token } = s1;
  const doctor = doctorAt(s1, token);
  await s1.untilNodes(token, ["s1"]);
  await apply(s1, "timedatectl set-ntp true");
  s1.aheadMs = 0;
  const [restart] = (await doctor.finds(/^WARNING certificates: .* has not been renewed/m)).commands;
  await apply(s1, restart);
  await doctor.passes("certificates");

  const backup = await doctor.finds(/backup: There is no continuous backup/);
  await type(s1, backup.commands[0]);
  const block = /backup \{.*\}/
    .exec(backup.words)![0]
    .replace("s3://<bucket>/<path>", `file://${s1.dir}/archive`)
    .replace("<path>", s1.dir);
  for (const { configDir } of [s1, s2, s3]) {
    mkdirSync(configDir, { recursive: true });
    writeFileSync(join(configDir, "backup.hcl"), block);
  }
  await apply(s1, backup.commands[1]);
  await doctor.passes("backup");

  const autopilot = (await s1.api("GET", "operator/autopilot/configuration", token)).json;
  await s1.api("PUT", "operator/autopilot/configuration", token, { ...autopilot, ServerStabilizationTime: "1ms" });
  const add = async (machine: Machine, [invite, init]: string[]): Promise<void> => {
    const invitation = (await type(s1, invite, token)).trim();
    await type(machine, `echo ${invitation} | ${init} -config-dir=${machine.configDir} ${machine.flags.join(" ")}`);
    machine.start();
  };
  s2.aheadMs = 10_000;
  await add(s2, (await doctor.finds(/failure-tolerance: The datacenter has only one voting server/)).commands);
  await apply(s2, (await doctor.finds(/clocks: The clock of s2 is \d+ s ahead of that of s1/)).commands[0]);
  await add(s3, (await doctor.finds(/server-count: 2 servers vote/)).commands);
  await doctor.passes("clocks", "server-count", "failure-tolerance");

  await s3.kill();
  await apply(s3, (await doctor.finds(/CRITICAL failure-tolerance: .*Not healthy: s3/)).commands[0]);
  await doctor.passes("failure-tolerance");
});

test("`doctor` suggests working fixes for the open-file limit, the heap and expiring certificates", async (t) => {
  const machine = await Machine.create(t, "n1");
  const doctor = doctorAt(machine);
  const at = (name: string): string => join(machine.dir, name);
  // The names are not the defaults, so a remedy that leaves them out makes a certificate that agents refuse.
  await type(machine, "proconsul tls ca create -domain=corp -days=20");
  await type(machine, "proconsul tls cert create -server -dc=dc2 -domain=corp -days=5");
  const install = (stem: string): void => {
    renameSync(at(`${stem}.pem`), at("cert.pem"));
    renameSync(at(`${stem}-key.pem`), at("key.pem"));
  };
  install("dc2-server-corp-0");
  const files = 'ca_file = "corp-agent-ca.pem", cert_file = "cert.pem", key_file = "key.pem"';
  const start = async (...profile: string[]): Promise<void> => {
    const ballast = `export NODE_OPTIONS="$NODE_OPTIONS --import=${new URL("ballast.ts", import.meta.url)}"`;
    await machine.kill();
    machine.wrapper = ["sh", "-ec", [...profile, ballast, 'exec "$@"'].join("\n"), "sh"];
    machine.start([
      ...machine.flags,
      ...ALONE,
      "-datacenter=dc2",
      "-domain=corp",
      `-hcl=tls { defaults { ${files} } }`,
    ]);
    machine.wrapper = [];
    await listens(machine);
  };

  await start("ulimit -n 1024", "export NODE_OPTIONS=--max-old-space-size=360");
  const [raiseFiles] = (await doctor.finds(/open-files: The agent may open only 1024 files/)).commands;
  const [raiseHeap] = (await doctor.finds(/heap: The heap has used \d+% of its 360 MiB/)).commands;
  // The remedy is for root. A test cannot go past its own hard limit.
  const hardLimit = Number(execFileSync("sh", ["-c", "ulimit -Hn"], { encoding: "utf8" })) || Infinity;
  await start(
    raiseFiles.replace(/\d+$/, (count) => String(Math.min(Number(count), hardLimit))),
    raiseHeap,
  );
  await doctor.passes("open-files", "heap");

  const [issue, reload] = (await doctor.finds(/CRITICAL certificates: The certificate in cert\.pem expires/)).commands;
  await type(machine, issue);
  install("dc2-server-corp-0");
  await type(machine, reload);
  const [found, reissue, reloadAgain] = (await doctor.finds(/^WARNING certificates: The CA certificate in corp-/m))
    .commands;
  const { Certificates } = (await machine.api("GET", "agent/doctor", "")).json;
  assert.ok(Certificates.find(({ Kind }) => Kind === "cert").ExpiresMs > Date.now() + 300 * DAY_MS);
  await type(machine, `mkdir new; cd new; ${found}; ${reissue}`);
  appendFileSync(at("corp-agent-ca.pem"), readFileSync(at("new/corp-agent-ca.pem")));
  install("new/dc2-server-corp-0");
  await type(machine, reloadAgain);
  await doctor.passes("certificates");
});

test("`doctor` suggests a working fix for an agent on an older release", async (t) => {
  const server = await Machine.create(t, "s1", "bun");
  const doctor = doctorAt(server);
  server.start([...server.flags, ...ALONE]);
  await listens(server);
  const client = { role: "client", node: "c1", args: [`-retry-join=127.0.0.1:${server.ports["serf-lan"]}`] } as const;
  const old = await startAgentProcess([...runtimeCommand("bun"), releasedTool()], client);
  t.after(() => old.stop());
  const { commands } = await doctor.finds(/versions: The agents run different versions: 0\.8\.0\S* \(c1\), /);
  // This stands for the package's upgrade and the restart, which keep the data directory and the ports.
  assert.deepEqual(commands, ["systemctl restart proconsul"]);
  process.kill(old.pid!, "SIGKILL");
  const upgraded = await Machine.create(t, "c1", "bun");
  Object.assign(upgraded.ports, old.ports);
  await upgraded.until("the old one has ended", async () => (await upgraded.api("GET", "agent/self", "")).status === 0);
  upgraded.start([...upgraded.flags, `-data-dir=${old.dir}/data`, ...client.args]);
  await listens(upgraded);
  await doctor.passes("versions");
  const members = (await server.api("GET", "agent/members", "")).json;
  assert.equal(members.find(({ Name }) => Name === "c1").Status, 1);
});

test(
  "`doctor` suggests working fixes for a full disk and exposed ports",
  { skip: !canUnshare && "it needs namespaces" },
  async (t) => {
    const machine = await Machine.create(t, "n1", "bun");
    const doctor = doctorAt(machine);
    // This process holds a network with only loopback, and mounts that nobody else sees, until its input ends.
    const holder = spawn("unshare", [...UNSHARE, "sh", "-c", "echo; exec cat"]);
    t.after(() => holder.stdin.end());
    await once(holder.stdout, "data");
    machine.wrapper = ["nsenter", `--target=${holder.pid}`, "-U", "-m", "-n", "--preserve-credentials", "env", "-C"];
    machine.wrapper.push(machine.dir);
    await type(machine, "ip link set lo up; mkdir disk; mount -t tmpfs -o size=64m,nr_inodes=1000 none disk");
    const everywhere = ["-bind=0.0.0.0", "-advertise=127.0.0.1"];
    machine.start([...machine.flags, ...ALONE, ...everywhere, `-data-dir=${machine.dir}/disk/my data`]);

    const [init] = (await doctor.finds(/CRITICAL ports: .*act as a server/)).commands;
    for (const [fill, problem] of [
      ["head -c $(($(df -B1 --output=avail . | tail -n 1) - 4000000)) /dev/zero > big", /disk: .* 9\d% of its space/],
      ["touch $(seq 920)", /disk: .* 9\d% of its inodes/],
    ] as const) {
      await type(machine, `mkdir disk/logs; cd disk/logs; ${fill}`);
      const listed = await type(machine, (await doctor.finds(problem)).commands[0]);
      // The last line is the whole disk.
      const largest = listed.trimEnd().split("\n").at(-2)!.split("\t")[1];
      assert.match(largest, /\/disk\/logs$/);
      await type(machine, `rm -r ${forShell(largest)}`);
      await doctor.passes("disk");
    }

    await machine.kill();
    await type(machine, [init, `-config-dir=${machine.configDir}`, ...machine.flags, ...everywhere].join(" "));
    machine.start();
    await doctorAt(machine, machine.token).passes("ports");
  },
);

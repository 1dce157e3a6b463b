// Rolling deploys under load, with the manual's lines and tokens, on three servers with ACLs and TLS.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import type { ServiceEntry } from "../../../src/client/types.ts";
import { eventually, eventuallyWorks, pace, temporaryDir } from "../../support/eventually.ts";
import { killIfRunning } from "../../support/kill-tree.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, RUNTIMES, toolCommand } from "../../support/process.ts";
import { captures, read } from "../../system/docs/files.ts";
import type { Machine } from "../init/machines.ts";
import { Fleet } from "../init/secrets/fleet.ts";
import { launch, type Launched } from "./processes.ts";
import { callersOf, DNS_TTL_MS, type Tally, underLoad } from "./rolling-callers.ts";
import { type Program, PROGRAMS, writePrograms } from "./rolling-programs.ts";

const lineOf = (page: string, pattern: RegExp): string =>
  captures(read(`docs/${page}.md`), pattern)[0] ?? assert.fail(`${page}.md has no line like ${pattern}`);

const MANUAL = {
  create: lineOf("deploying", /^(proconsul acl token create-app web .*)/gm),
  rotate: lineOf("operating/acl-tokens", /^(new=\$\(proconsul acl token clone (?:.*&&\n)+.*)/gm),
  run: lineOf("deploying", /^ExecStart=\S+ (run .*?) -- /gm),
  wait: lineOf("deploying", /^systemctl restart web && proconsul (services wait .*-stable.*)/gm),
  drain: lineOf("deploying", /^proconsul (services drain .*?) && systemctl restart/gm),
  endDrain: lineOf("deploying", /&& proconsul (services drain .*-end.*)/gm),
};
/** How long a bad version serves before it dies. */
const CRASH_MS = 3000;

export interface Rollout {
  /** Each is a service with two instances. They are deployed side by side. */
  readonly programs: readonly (keyof typeof PROGRAMS)[];
  /** `services drain` and a check by the agent take the place of `run`. */
  readonly isWithoutRun?: boolean;
  /** The commands that take turns as `proconsul`. The default is one for each runtime. */
  readonly tools?: readonly (readonly string[])[];
  /** For `run`. */
  readonly flags?: readonly string[];
}

interface Instance {
  readonly service: keyof typeof PROGRAMS;
  readonly id: string;
  readonly port: number;
  version: number;
  running?: Launched;
}

export class Site {
  readonly #t: TestContext;
  readonly #rollout: Rollout;
  readonly #fleet: Fleet;
  readonly #servers: readonly Machine[];
  readonly #dir = temporaryDir();
  readonly #instances: Instance[] = [];
  readonly #tools: readonly (readonly string[])[];
  /** A server that lives. */
  #asked: Machine;

  private constructor(t: TestContext, rollout: Rollout, fleet: Fleet, servers: readonly Machine[]) {
    this.#t = t;
    this.#rollout = rollout;
    this.#fleet = fleet;
    this.#servers = servers;
    this.#asked = servers[0]!;
    this.#tools = rollout.tools ?? RUNTIMES.map(toolCommand);
    t.after(() => {
      for (const pid of this.#instances.flatMap(processesOf)) killIfRunning(pid, "SIGKILL");
      this.#dir.remove();
    });
  }

  /** Returns once the first version of each service runs. */
  static async start(t: TestContext, rollout: Rollout): Promise<Site> {
    const fleet = await Fleet.create(t);
    const servers: Machine[] = [];
    for (const runtime of RUNTIMES) servers.push(await fleet.machine(`on-${runtime}`, runtime));
    const ttl = `-hcl=dns_config { service_ttl { "*" = "${DNS_TTL_MS}ms" } }`;
    for (const server of servers) fleet.startServer(server, fleet.secrets, [ttl]);
    await fleet.untilVoters(servers[0]!, servers);
    const site = new Site(t, rollout, fleet, servers);
    await site.#forEachService((service) => site.#addService(service));
    return site;
  }

  /** Deploys both instances of each service in turn. With `hasFaults`, the tokens are rotated and then a server dies. */
  async deploy(rounds: number, hasFaults = false): Promise<Tally> {
    const { programs } = this.#rollout;
    await this.#manage("callers", MANUAL.create);
    const token = readFileSync(this.#tokenFile("callers"), "utf8").trim();
    let turns = 0;
    let faults = Promise.resolve();
    const startFaults = (): void => {
      const turn = turns++ / programs.length;
      if (turn === Math.floor(rounds / 2)) faults = faults.then(() => this.#forEachService((it) => this.#rotate(it)));
      if (turn === rounds) faults = faults.then(() => this.#killServer());
      // It is awaited after the deploys.
      faults.catch(() => {});
    };
    return underLoad(this.#t, await callersOf(this.#t, this.#servers, token, programs), async () => {
      await this.#forEachService(async (service) => {
        for (let round = 0; round < rounds; round++)
          for (const instance of this.#instancesOf(service)) {
            if (hasFaults) startFaults();
            await this.#stop(instance);
            await this.#start(instance);
          }
      });
      await faults;
    });
  }

  /** Starts to deploy a version that passes its check, and is then killed, as for a lack of memory. */
  deployCrash(): Promise<void> {
    return this.#forEachService(async (service) => {
      const [first, second] = this.#instancesOf(service) as [Instance, Instance];
      await this.#stop(first);
      const running = this.#launch(first);
      const wait = this.#command(first, MANUAL.wait);
      await eventually(running.output, async () => (await this.#faultsOf(first))?.length === 0);
      await pace(CRASH_MS);
      process.kill(Number(readFileSync(join(this.#folder(first), "server.pid"), "utf8")), "SIGKILL");

      assert.equal(await wait.code, 2, `the deploy would go on: ${wait.output()}`);
      assert.match(wait.output(), /SIGKILL|137/);
      assert.equal(await this.#ended(first), 137, running.output());
      assert.match(String(await this.#faultsOf(first)), /^critical: .*(SIGKILL|137)/);
      assert.deepEqual(await this.#faultsOf(second), [], "the old version still serves");
      const status = await this.#fleet.run(this.#asked, "status");
      assert.match(status.out, new RegExp(`${first.id} .*\\n +\\| The program .*(SIGKILL|137)`));
    });
  }

  /** Lets every service finish, so that a failure names all that have failed. */
  async #forEachService(work: (service: Instance["service"]) => Promise<void>): Promise<void> {
    const { programs } = this.#rollout;
    const results = await Promise.allSettled(programs.map(work));
    const failures = results.flatMap((it, at) =>
      it.status === "rejected" ? `${programs[at]}: ${it.reason.stack}` : [],
    );
    assert.ok(failures.length === 0, failures.join("\n\n"));
  }

  async #addService(service: Instance["service"]): Promise<void> {
    await this.#manage(service, MANUAL.create);
    const ports = await freePorts(2);
    const instances = ports.map((port, at) => ({ service, id: `${service}-${at + 1}`, port, version: 0 }));
    this.#instances.push(...instances);
    if (this.#rollout.isWithoutRun)
      for (const { id: ID, port: Port } of instances) {
        // With this interval, only the end of maintenance runs the check.
        const Check = { HTTP: `http://127.0.0.1:${Port}/health`, Interval: "24h" };
        const token = readFileSync(this.#tokenFile(service), "utf8").trim();
        const body = { ID, Name: service, Address: "127.0.0.1", Port, Check };
        await this.#asked.api("PUT", "agent/service/register", token, body);
        await this.#asked.api("PUT", `agent/service/maintenance/${ID}?enable=true`, token);
      }
    await Promise.all(instances.map((instance) => this.#start(instance)));
  }

  async #start(instance: Instance): Promise<void> {
    this.#launch(instance);
    const version = async (): Promise<string> => (await fetch(`http://127.0.0.1:${instance.port}/version`)).text();
    const { isWithoutRun } = this.#rollout;
    if (isWithoutRun) await eventuallyWorks("the program listens", version);
    await this.#succeed(instance, isWithoutRun ? MANUAL.endDrain : MANUAL.wait);
    assert.equal(await version(), String(instance.version));
  }

  #launch(instance: Instance): Launched {
    const { before = [], flags = [], words }: Program = PROGRAMS[instance.service];
    const folder = this.#folder(instance);
    mkdirSync(folder, { recursive: true });
    writePrograms(folder, instance.port, String(++instance.version));
    const run = [...this.#words(instance, MANUAL.run), "-address=127.0.0.1", ...flags, ...(this.#rollout.flags ?? [])];
    const line = this.#rollout.isWithoutRun ? words : [...before, ...run, "--", ...words];
    const variables = [`PORT=${instance.port}`, `VERSION=${instance.version}`];
    return (instance.running = launch(this.#t, ["env", "-C", folder, ...variables, ...line], ""));
  }

  async #stop(instance: Instance): Promise<void> {
    const { signal = "SIGTERM", codes }: Program = PROGRAMS[instance.service];
    if (this.#rollout.isWithoutRun) await this.#succeed(instance, MANUAL.drain);
    const { child, output } = instance.running!;
    assert.ok(child.kill(signal), `it had ended: ${output()}`);
    const code = await this.#ended(instance);
    assert.ok(codes.includes(code!), `it ended with ${code ?? child.signalCode}: ${output()}`);
  }

  /** Waits for the process that the supervisor knows, asserts that it has left no other, and returns its exit code. */
  async #ended(instance: Instance): Promise<number | null> {
    const { child, output } = instance.running!;
    if (child.exitCode === null && child.signalCode === null) await once(child, "exit");
    assert.deepEqual(processesOf(instance), [], `processes stay behind: ${output()}`);
    return child.exitCode;
  }

  async #rotate(service: string): Promise<void> {
    const old = readFileSync(this.#tokenFile(service), "utf8").trim();
    const { AccessorID } = (await this.#asked.api("GET", "acl/token/self", old)).json;
    await this.#manage(service, MANUAL.rotate.replaceAll("ACCESSOR", AccessorID));
    await eventually(
      "the old token is gone",
      async () => (await this.#asked.api("GET", "acl/token/self", old)).status === 403,
    );
  }

  /** Kills the leader, unless it holds no instance. */
  async #killServer(): Promise<void> {
    const { json: leader } = await this.#asked.api("GET", "status/leader", "");
    const entries = (await Promise.all(this.#rollout.programs.map((service) => this.#entries(service)))).flat();
    const held = (server: Machine): number => entries.filter(({ Node }) => Node.Node === server.name).length;
    const holders = this.#servers.filter(held);
    const leading = holders.find(({ host }) => leader.startsWith(`${host}:`));
    const victim = leading ?? holders[0]!;
    this.#asked = this.#servers.find((server) => server !== victim)!;
    await victim.kill();
    this.#t.diagnostic(`killed ${leading ? "the leader" : "a follower"}, which held ${held(victim)} instances`);
  }

  /** Runs lines of the manual with the management token. */
  async #manage(service: string, lines: string): Promise<void> {
    const script = lines
      .replace("-o web", `-o ${process.getuid!()}`)
      .replaceAll(/\/etc\/web\/token|\bweb\b/g, (found) => (found === "web" ? service : this.#tokenFile(service)));
    const define = `proconsul() { ${toolCommand("node")
      .map((word) => `'${word}'`)
      .join(" ")} "$@"; }`;
    const { host, ports } = this.#asked;
    const env = childEnvironment({ CONSUL_HTTP_ADDR: `${host}:${ports.http}`, CONSUL_HTTP_TOKEN: this.#fleet.token });
    await promisify(execFile)("bash", ["-eo", "pipefail", "-c", `${define}\n${script}`], { env });
  }

  /** A line of the manual for this instance, as a machine without an agent runs it. */
  #words({ service, id, port, version }: Instance, line: string): string[] {
    const own = new Map(Object.entries({ web: service, "web-1": id, 8080: String(port) }));
    const addresses = this.#servers.map(({ host, ports }) => `https://${host}:${ports.https}`);
    const turn = this.#instances.findIndex((each) => each.id === id) + version;
    return [
      ...this.#tools[turn % this.#tools.length]!,
      ...line
        .replace(/ -token-file \S+/, "")
        .split(" ")
        .map((word) => own.get(word) ?? word),
      `-http-addr=${addresses.join()}`,
      `-ca-file=${join(this.#fleet.secrets, "agent-ca.pem")}`,
      `-token-file=${this.#tokenFile(service)}`,
    ];
  }

  #command(instance: Instance, line: string): Launched {
    return launch(this.#t, this.#words(instance, line), "");
  }

  async #succeed(instance: Instance, line: string): Promise<void> {
    const { code, output } = this.#command(instance, line);
    if ((await code) === 0) return;
    const logs = this.#servers.map(({ name, log }) => `--- ${name}\n${log.slice(-1500)}`);
    assert.fail([`${line}: ${output()}`, instance.running?.output(), ...logs].join("\n"));
  }

  #entries(service: string): Promise<ServiceEntry[]> {
    const ask = async () => (await this.#asked.api("GET", `health/service/${service}`, this.#fleet.token)).json;
    return eventually("the catalog answers", ask);
  }

  /** The instance's checks that do not pass. Undefined if no living server has it. */
  async #faultsOf({ service, id }: Instance): Promise<string[] | undefined> {
    const lives = ({ Checks }: ServiceEntry): boolean =>
      Checks.every(({ CheckID, Status }) => CheckID !== "serfHealth" || Status === "passing");
    const entry = (await this.#entries(service)).filter(lives).find(({ Service }) => Service.ID === id);
    return entry?.Checks.filter(({ Status }) => Status !== "passing").map((it) => `${it.Status}: ${it.Output}`);
  }

  #instancesOf(service: string): Instance[] {
    return this.#instances.filter((each) => each.service === service);
  }

  #folder({ id }: Instance): string {
    return join(this.#dir.path, id);
  }

  #tokenFile(service: string): string {
    return join(this.#dir.path, service, "token");
  }
}

/** The living processes in the session of the instance's last start. That covers orphans, and other process groups. */
function processesOf({ running }: Instance): number[] {
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => {
      try {
        const [state, , , session] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ");
        return state !== "Z" && Number(session) === running?.child.pid;
      } catch {
        return false;
      }
    });
}

// A datacenter from `init`, with a network namespace for each machine, a receiver of alerts, and an app's key and
// service. Agents have their default ports, and find their own address.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { childEnvironment, toolCommand } from "../../support/process.ts";
import { Network } from "../clusters/network.ts";
import { Machine } from "../../features/init/machines.ts";
import { forShell } from "../../../src/util/shell-word.ts";
import { Receiver } from "./receiver.ts";

const PORTS = { http: 8500, https: 8501, dns: 8600, server: 8300, "serf-lan": 8301, "serf-wan": 8302 };
const APP_ADDRESS = "10.1.2.3";
const run = promisify(execFile);

export interface Layout {
  /**
   * The machines that are set up. A name that begins with "s" is a server's, and the first bootstraps the datacenter.
   */
  readonly machines: readonly string[];
  /** How many more machines `add` may make. */
  readonly spare?: number;
  /** Puts each data directory on a file system of 128 MiB. Only the machine's own commands see its files. */
  readonly smallDisks?: boolean;
  /** Further settings of every server. */
  readonly serverHcl?: (site: Site) => string;
  /** Further variables of every process, as `NAME=value`. */
  readonly environment?: readonly string[];
  /** Further flags of a machine's `init`. */
  readonly initFlags?: (machine: Machine) => string;
}

export class Site {
  readonly network: Network;
  /** A folder that all machines see, and that outlives them. */
  readonly shared: string;
  /** The machines that belong to the datacenter, by name. */
  readonly machines: Map<string, Machine> = new Map();
  receiver!: Receiver;
  token = "";
  readonly #t: TestContext;
  readonly #layout: Layout;
  /** Every machine that was made, by its place in the network. */
  readonly #made: Machine[] = [];
  #mounts: string[] = [];

  private constructor(t: TestContext, layout: Layout) {
    this.#t = t;
    this.#layout = layout;
    this.network = Network.make(layout.machines.length + (layout.spare ?? 0), "private");
    const { path, remove } = temporaryDir();
    this.shared = path;
    t.after(async () => {
      await Promise.all(this.#made.map((machine) => machine.kill()));
      this.network.remove();
      remove();
    });
  }

  static async create(t: TestContext, layout: Layout): Promise<Site> {
    const site = new Site(t, layout);
    site.receiver = await new Receiver().listen(t, site.network.ownAddress);
    await site.#serveSystemCommands();
    if (layout.smallDisks) await site.#holdMounts();
    const [first, ...others] = layout.machines;
    const firstServer = await site.add(first!);
    await site.init(firstServer);
    site.token = (await site.type(firstServer, `cat ${firstServer.dataDir}/management.token`)).trim();
    site.start(firstServer);
    await firstServer.untilNodes(site.token, [firstServer.name]);
    for (const name of others) await site.join(await site.add(name));
    await site.untilWhole();
    const app = { Node: "outside", Address: APP_ADDRESS, Service: { Service: "app", Port: 80 } };
    assert.equal((await firstServer.api("PUT", "catalog/register", site.token, app)).status, 200);
    await site.type(firstServer, "proconsul kv put app/colour red");
    return site;
  }

  /** A machine of the datacenter. */
  at(name: string): Machine {
    return this.machines.get(name) ?? assert.fail(`there is no machine ${name}`);
  }

  /** A machine's number in `network`. */
  placeOf(name: string): number {
    return this.#made.indexOf(this.at(name));
  }

  /** A new machine with empty disks. It takes the place of an earlier one of that name in `machines`. */
  async add(name: string): Promise<Machine> {
    const { address, enter } = this.network.places[this.#made.length]!;
    const machine = await Machine.create(this.#t, name, this.#made.length % 2 === 0 ? "bun" : "node");
    Object.assign(machine, { host: address, ports: PORTS });
    machine.wrapper = [...this.#mounts, ...enter, "env", "-C", machine.dir, ...(this.#layout.environment ?? [])];
    this.#made.push(machine);
    this.machines.set(name, machine);
    mkdirSync(machine.configDir);
    writeFileSync(join(machine.configDir, "site.hcl"), this.#settingsOf(name));
    if (this.#layout.smallDisks) {
      const [program, ...words] = this.#mounts;
      mkdirSync(machine.dataDir);
      await run(program!, [...words, "mount", "-t", "tmpfs", "-o", "size=128m", "none", machine.dataDir]);
    }
    return machine;
  }

  /** The flags that a packaged `init` would not need. */
  placeFlags({ name, configDir, dataDir }: Machine): string {
    return `-node=${name} -config-dir=${configDir} -data-dir=${dataDir}`;
  }

  /** Runs `init`, with an invitation if there is one. */
  init(machine: Machine, invitation?: string): Promise<string> {
    const init = `proconsul init ${this.placeFlags(machine)} ${this.#layout.initFlags?.(machine) ?? ""}`;
    return this.type(machine, invitation === undefined ? init : `echo ${invitation} | ${init} -join=-`);
  }

  /** Invites a new machine, sets it up and starts it. */
  async join(machine: Machine, inviter: Machine = [...this.machines.values()][0]!): Promise<void> {
    const invitation = await this.type(inviter, `proconsul invite create${isServer(machine.name) ? " -server" : ""}`);
    await this.init(machine, invitation.trim());
    this.start(machine);
  }

  start(machine: Machine): void {
    machine.start([`-config-dir=${machine.configDir}`]);
  }

  /** Stops the agent with SIGTERM if it runs, and starts it. Like systemd, this returns when the agent listens. */
  async restart(machine: Machine): Promise<void> {
    await machine.stop();
    this.start(machine);
    await machine.until("it listens", async () => (await machine.api("GET", "agent/version", this.token)).status);
  }

  /** Gives a machine a new address. Its agent goes on running. */
  move(name: string): void {
    this.network.move(this.placeOf(name));
    this.at(name).host = this.network.places[this.placeOf(name)]!.address;
  }

  /** Ends a machine for good. */
  async lose(name: string): Promise<void> {
    await this.at(name).kill();
    this.machines.delete(name);
  }

  /** Runs a line in a shell of the machine, with the management token, and returns its output. @throws if it fails */
  async type(machine: Machine, line: string): Promise<string> {
    const system = `curl -sSf --unix-socket ${this.shared}/system http://system/${this.#made.indexOf(machine)} -d`;
    const script = [
      `proconsul() { ${toolCommand("bun").map(forShell).join(" ")} "$@"; }`,
      ...["systemctl", "timedatectl"].map((name) => `${name}() { ${system} "${name} $*"; }`),
      line,
    ];
    const [program, ...words] = [...machine.wrapper, "sh", "-ec", script.join("\n")];
    const running = run(program!, words, { env: childEnvironment({ CONSUL_HTTP_TOKEN: this.token }) });
    running.child.stdin!.end();
    return running.then(
      ({ stdout }) => stdout,
      ({ stdout, stderr }) => assert.fail(`${machine.name}$ ${line}\n${stdout}${stderr}`),
    );
  }

  /** Waits until every machine sees all others alive at their present addresses, and all servers vote. */
  async untilWhole(): Promise<void> {
    const all = [...this.machines.values()];
    const addresses = all.map(({ name, host }) => `${name} ${host}`).sort();
    const servers = all.filter(({ name }) => isServer(name)).map(({ name }) => `${name} true`);
    for (const machine of all) {
      await machine.untilNodes(this.token, [...this.machines.keys()]);
      await this.#untilListed(machine, `catalog/nodes?filter=Node!=outside`, addresses, (nodes) =>
        nodes.map(({ Node, Address }) => `${Node} ${Address}`),
      );
    }
    await this.#untilListed(all[0]!, "operator/raft/configuration", servers.sort(), ({ Servers }) =>
      Servers.map(({ Node, Voter }) => `${Node} ${Voter}`),
    );
  }

  /** Waits until every agent takes a write, and gives the app's key and its DNS answer. */
  async untilServing(): Promise<void> {
    for (const machine of this.machines.values())
      await machine.until(`${machine.name} serves the app`, async () => {
        const wrote = await machine.api("PUT", "kv/probe", this.token, {});
        const { json } = await machine.api("GET", "kv/app/colour", this.token);
        const found = await run("dig", [
          "+short",
          "+tries=1",
          `@${machine.host}`,
          "-p8600",
          "app.service.consul",
        ]).catch(() => null);
        return wrote.json === true && json?.[0].Value === btoa("red") && found?.stdout === `${APP_ADDRESS}\n`;
      });
  }

  async #untilListed(machine: Machine, path: string, wanted: string[], linesOf: (json) => string[]): Promise<void> {
    let seen = "";
    await eventually(`${path} at ${machine.name} lists ${wanted}`, async () => {
      const { json, text } = await machine.api("GET", path, this.token);
      seen = json === null ? text : linesOf(json).sort().join();
      return seen === wanted.join();
    }).catch((error: Error) => assert.fail(`${error.message}, but ${seen}\n${machine.log}`));
  }

  #settingsOf(name: string): string {
    const all = 'client_addr = "0.0.0.0"\n';
    if (!isServer(name)) return all;
    return `${all}autopilot { server_stabilization_time = "1s" }
alerts {
  receivers   = [{ name = "ops", url = "${this.receiver.url}" }]
  after       = "3s"
  clear_after = "3s"
}
${this.#layout.serverHcl?.(this) ?? ""}`;
  }

  /** No init system runs here. So its commands come to this process, which gives their effect to one agent. */
  async #serveSystemCommands(): Promise<void> {
    const obey = async (machine: Machine, command: string): Promise<void> => {
      if (command === "timedatectl set-ntp true") {
        machine.aheadMs = 0;
        return writeFileSync(join(machine.dir, "clock-is-set"), "");
      }
      if (command === "systemctl stop proconsul") return machine.stop();
      if (command === "systemctl reload proconsul") return machine.signal("SIGHUP");
      assert.match(command, /^systemctl (?:restart|start|enable --now) proconsul$/);
      await this.restart(machine);
    };
    const server = createServer(async (request, reply) => {
      const command = Buffer.concat(await request.toArray()).toString();
      await obey(this.#made[Number(request.url!.slice(1))]!, command).catch((error: Error) => {
        this.#t.diagnostic(error.message);
        reply.statusCode = 500;
      });
      reply.end();
    });
    await once(server.listen(join(this.shared, "system")), "listening");
    this.#t.after(() => server.close());
  }

  /** A process holds mounts that only the machines see, until its input ends. */
  async #holdMounts(): Promise<void> {
    const holder = spawn("unshare", ["--mount", "sh", "-c", "echo; exec cat"]);
    this.#t.after(() => holder.stdin.end());
    await once(holder.stdout, "data");
    this.#mounts = ["nsenter", `--target=${holder.pid}`, "--mount"];
  }
}

const isServer = (name: string): boolean => name.startsWith("s");

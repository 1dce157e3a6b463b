// Private machines, each in a network namespace. The scene's own namespace stands for Cloudflare. It has only loopback,
// so a Worker reaches a machine through the connector or not at all.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { forShell } from "../../../../src/util/shell-word.ts";
import { type TestAuthority, testAuthority } from "../../../support/test-authority.ts";
import { root } from "../../docs/files.ts";
import { sceneCommand, shell } from "../../network/namespace.ts";
import { Program } from "../shop/program.ts";
import { EXAMPLE, onWorker } from "./recipes.ts";

const CONNECTOR = "10.0.0.1";
const DATACENTER = "datacenter.example.workers.dev";

/** A step of a call through the tunnel: "sent" once it has a connection, and a code if it fails. */
export interface TunnelEvent {
  /** When the call reached the connector, by `Date.now`. */
  startedAt: number;
  method: string;
  host: string;
  path: string;
  outcome: string;
}

export class Site {
  readonly tunnelSocket = join(tmpdir(), "tunnel");
  readonly programs = new Map<Program, string>();
  /** Stands for the CAs that Cloudflare and the machines trust. */
  authority!: TestAuthority;
  readonly #internetSocket = join(tmpdir(), "internet");
  #connector!: Program;

  /** Runs a scene, and ends the process. If it fails, the programs' logs are printed. */
  static async play(scene: (site: Site) => Promise<void>): Promise<never> {
    const site = new Site();
    try {
      await site.#open(sceneCommand());
      await scene(site);
    } catch (error) {
      for (const [{ log }, title] of site.programs)
        console.error(`--- ${title}\n${log.split("\n").slice(-15).join("\n")}`);
      console.error(error);
      process.exit(1);
    }
    process.exit(0);
  }

  async #open(tool: string[]): Promise<void> {
    const hosts = join(tmpdir(), "hosts");
    writeFileSync(hosts, `127.0.0.1 localhost\n${CONNECTOR} ${DATACENTER}\n`);
    writeFileSync(join(tmpdir(), "proconsul"), `#!/bin/sh\nexec ${tool.map(forShell).join(" ")} "$@"\n`, {
      mode: 0o755,
    });
    shell(`mount -t tmpfs none /run; mount --bind ${hosts} /etc/hosts
      ip netns add lan; ip -n lan link add bridge type bridge
      ip -n lan address add ${CONNECTOR}/16 dev bridge; ip -n lan link set bridge up`);
    this.authority = await testAuthority(tmpdir());
    const route = /[\d.]+\/\d+/.exec(onWorker.line("cloudflared tunnel route"))![0];
    const words = [
      process.execPath,
      join(import.meta.dirname, "connector-child.ts"),
      this.tunnelSocket,
      this.#internetSocket,
      route,
    ];
    this.#connector = this.start("lan", `exec ${words.map(forShell).join(" ")}`);
    await this.#connector.until("the tunnel is open", () => existsSync(this.tunnelSocket));
  }

  /** Runs a line in a shell in that namespace, in the example's folder. */
  start(namespace: string, line: string, variables: Record<string, string> = {}): Program {
    const PATH = [tmpdir(), join(root, "node_modules/.bin"), process.env.PATH].join(":");
    const all = { PATH, NODE_EXTRA_CA_CERTS: this.authority.file, ...variables };
    const program = new Program(["ip", "netns", "exec", namespace, "sh", "-ec", line], EXAMPLE, all);
    this.programs.set(program, `${namespace}$ ${line}`);
    return program;
  }

  add(name: string, address: string): Machine {
    shell(`ip netns add ${name}; ip -n lan link add ${name} type veth peer name eth0 netns ${name}
      ip -n lan link set ${name} master bridge up; ip -n ${name} address add ${address}/16 dev eth0
      ip -n ${name} link set eth0 up; ip -n ${name} link set lo up`);
    assert.deepEqual(Object.keys(networkInterfaces()), ["lo"]);
    return new Machine(this, name, address);
  }

  /** Gives the Worker at `base` the public name that it has in the manual. @returns that URL */
  async publish(base: string): Promise<string> {
    const { cert, key } = await this.authority.issue(DATACENTER);
    const port = Number(new URL(base).port);
    createServer({ cert, key }, (socket) => pipeline(socket, connect(port, "127.0.0.1"), socket, () => {})).listen(
      this.#internetSocket,
    );
    return `https://${DATACENTER}`;
  }

  /** What the tunnel has carried so far. */
  events(): TunnelEvent[] {
    return this.#connector.log
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  }
}

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #site: Site;

  constructor(site: Site, name: string, address: string) {
    this.#site = site;
    this.name = name;
    this.address = address;
  }

  /** All machines share one file system, so the manual's paths move into a folder for each. */
  #withOwnPaths(text: string): string {
    return text.replaceAll(/\/(?:etc|var)\//g, (top) => join(tmpdir(), this.name, top));
  }

  write(path: string, text: string): void {
    mkdirSync(join(this.#withOwnPaths(path), ".."), { recursive: true });
    writeFileSync(this.#withOwnPaths(path), this.#withOwnPaths(text));
  }

  start(line: string, variables: Record<string, string> = {}): Program {
    return this.#site.start(this.name, `exec ${this.#withOwnPaths(line)}`, variables);
  }

  /** Runs a command that must succeed, and returns its output. */
  async type(line: string, variables: Record<string, string> = {}): Promise<string> {
    const program = this.start(line, variables);
    assert.equal(await program.ended, 0, `${this.name}$ ${line}\n${program.log}`);
    this.#site.programs.delete(program);
    return program.log.trim();
  }

  /** Finds one of its processes by the command line. */
  pidOf(command: RegExp): number {
    const pids = shell(`ip netns pids ${this.name}`).trim().split("\n");
    const found = pids.find((pid) => command.test(readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ")));
    return Number(found ?? assert.fail(`${command} does not run on ${this.name}`));
  }

  /** Runs a command that creates a token, and returns the secret. */
  async createToken(line: string, variables: Record<string, string>): Promise<string> {
    return /SecretID:\s+(\S+)/.exec(await this.type(line, variables))![1]!;
  }

  /** Starts the agent, and waits until it has a leader. */
  async startAgent(): Promise<Program> {
    const agent = this.start("proconsul agent -config-dir=/etc/proconsul.d");
    const ask = "sh -c 'curl -s http://127.0.0.1:8500/v1/status/leader || true'";
    await agent.until(`${this.name} has a leader`, async () => /^".+"$/.test(await this.type(ask)));
    return agent;
  }

  /** Starts the example's service with the manual's line, and waits until it is healthy. */
  async startService(id: string, version: string): Promise<Program> {
    const run = this.start(onWorker.line("proconsul run").replace("api-1", id), { VERSION: version });
    await this.type(`proconsul services wait -token-file /etc/api/token -id ${id}`);
    return run;
  }
}

// Runs a datacenter's servers as real processes, each with its own data directory. They use loopback unless `places`
// says otherwise.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { toolFile } from "../../support/built.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, runtimeCommand, type RuntimeName } from "../../support/process.ts";
import { portFlags, Subprocess } from "../../support/subprocess.ts";
import { LOOK_MS, SICKNESS_FILE, type Sickness } from "./sick-machine.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const SICK_MACHINE = join(root, "test/system/clusters/sick-machine.ts");
const ANSWER_MS = 20_000;
const LOG_CHARS_MAX = 1_000_000;

/** Where a server runs: its address, and the prefix that runs a command there. */
export interface Place {
  readonly address: string;
  readonly enter: readonly string[];
}

export interface GroupOptions {
  /** One for each server; loopback when absent. */
  places?: readonly Place[];
  /** `performance.raft_multiplier`; the default when absent. */
  raftMultiplier?: number;
  /** Extra command-line arguments for every server. */
  words?: readonly string[];
  /** Enables disk and clock faults (`ServerProcess.sicken`). */
  canSicken?: boolean;
  /** The tool's entry file at first start, such as an earlier version's. The default is the current version. */
  tool?: string;
  /** The same for each server, in a group of mixed versions. */
  tools?: readonly string[];
}

export interface Ports {
  readonly http: number;
  readonly server: number;
  readonly serf: number;
}

export const LOOPBACK: Place = { address: "127.0.0.1", enter: [] };

/** The command line of one server of a group. */
function serverWords(
  name: string,
  at: Place,
  ports: Ports,
  expect: number,
  dataDir: string,
  join_: readonly string[],
  options: GroupOptions,
): string[] {
  const { raftMultiplier, words = [] } = options;
  return [
    "agent",
    "-server",
    `-bootstrap-expect=${expect}`,
    `-node=${name}`,
    `-bind=${at.address}`,
    `-client=${at.address}`,
    ...portFlags({ http: ports.http, server: ports.server, "serf-lan": ports.serf, grpc: -1, dns: -1, "serf-wan": -1 }),
    `-data-dir=${dataDir}`,
    ...join_.map((address) => `-retry-join=${address}`),
    ...(raftMultiplier === undefined ? [] : ["-hcl", `performance { raft_multiplier = ${raftMultiplier} }`]),
    ...words,
  ];
}

/** An agent at a place, which can be killed and started again with the same command line. */
export class ServerProcess extends Subprocess {
  readonly name: string;
  readonly host: string;
  readonly httpPort: number;
  readonly base: string;
  readonly serverAddress: string;
  readonly serfAddress: string;
  readonly runtime: RuntimeName;
  readonly #enter: readonly string[];
  readonly #words: readonly string[];
  /** The file that lists the injected faults, or null if they are disabled. */
  readonly #sicknessFile: string | null;
  /** The tool's entry file for the next start. */
  tool: string;

  constructor(
    name: string,
    runtime: RuntimeName,
    at: Place,
    ports: Ports,
    words: readonly string[],
    sicknessFile: string | null,
    tool: string = toolFile(),
  ) {
    super(LOG_CHARS_MAX);
    this.tool = tool;
    this.name = name;
    this.host = at.address;
    this.httpPort = ports.http;
    this.base = `http://${at.address}:${ports.http}`;
    this.serverAddress = `${at.address}:${ports.server}`;
    this.serfAddress = `${at.address}:${ports.serf}`;
    this.runtime = runtime;
    this.#enter = at.enter;
    this.#words = words;
    this.#sicknessFile = sicknessFile;
  }

  start(): void {
    const file = this.#sicknessFile;
    const command = [
      ...this.#enter,
      ...runtimeCommand(this.runtime),
      ...(file === null ? [] : [this.runtime === "node" ? "--import" : "--preload", SICK_MACHINE]),
      this.tool,
      ...this.#words,
    ];
    this.spawn(command, { env: childEnvironment(file === null ? {} : { [SICKNESS_FILE]: file }) });
  }

  /** Injects disk and clock faults, and waits until they apply. An empty object clears them. */
  async sicken(sickness: Sickness): Promise<void> {
    assert(this.#sicknessFile !== null, "the group was started with `canSicken`");
    writeFileSync(this.#sicknessFile, JSON.stringify(sickness));
    await sleep(2 * LOOK_MS);
  }

  async send(
    method: string,
    path: string,
    body?: string,
    timeoutMs: number = ANSWER_MS,
  ): Promise<{ status: number; text: string }> {
    const response = await fetch(`${this.base}${path}`, {
      method,
      signal: AbortSignal.timeout(timeoutMs),
      ...(body === undefined ? {} : { body }),
    });
    return { status: response.status, text: await response.text() };
  }

  /** Returns `Stats.raft`, or null if the server does not respond. */
  async raft(): Promise<Record<string, string> | null> {
    try {
      const { text } = await this.send("GET", "/v1/agent/self", undefined, 2000);
      return (JSON.parse(text) as { Stats: { raft: Record<string, string> } }).Stats.raft;
    } catch {
      return null;
    }
  }
}

export class GroupProcesses {
  readonly servers: readonly ServerProcess[];
  readonly dir: string;
  readonly #add: (name: string, runtime: RuntimeName, at: Place) => Promise<ServerProcess>;

  constructor(
    servers: readonly ServerProcess[],
    dir: string,
    add: (name: string, runtime: RuntimeName, at: Place) => Promise<ServerProcess>,
  ) {
    this.servers = servers;
    this.dir = dir;
    this.#add = add;
  }

  /** Starts a server on each runtime named, and waits until they have a leader. */
  static async start(runtimes: readonly RuntimeName[], options: GroupOptions = {}): Promise<GroupProcesses> {
    const dir = mkdtempSync(join(tmpdir(), "proconsul-group-"));
    const places = options.places ?? runtimes.map(() => LOOPBACK);
    const free = await freePorts(runtimes.length * 3);
    const ports = runtimes.map((_, i) => portsOf(places[i] as Place, free.slice(i * 3)));
    // The gossip addresses that each server joins.
    const seeds = ports.map(({ serf }, i) => `${(places[i] as Place).address}:${serf}`);
    const make = (name: string, runtime: RuntimeName, at: Place, own: Ports, tool = options.tool): ServerProcess =>
      new ServerProcess(
        name,
        runtime,
        at,
        own,
        serverWords(name, at, own, runtimes.length, join(dir, name), seeds, options),
        options.canSicken === true ? join(dir, `${name}.sickness`) : null,
        tool,
      );
    const servers = runtimes.map((runtime, i) =>
      make(`s${i + 1}`, runtime, places[i] as Place, ports[i] as Ports, options.tools?.[i]),
    );
    const group = new GroupProcesses(servers, dir, async (name, runtime, at) =>
      make(name, runtime, at, portsOf(at, await freePorts(3))),
    );
    try {
      for (const server of servers) server.start();
      await group.leader();
    } catch (error) {
      await group.stop();
      throw error;
    }
    return group;
  }

  /** Starts one more server, which joins the group. */
  async add(name: string, runtime: RuntimeName, at: Place = LOOPBACK): Promise<ServerProcess> {
    const server = await this.#add(name, runtime, at);
    server.start();
    (this.servers as ServerProcess[]).push(server);
    return server;
  }

  /** The leader, as soon as a majority of `among` names it. @throws Error with the logs after three minutes. */
  async leader(among: readonly ServerProcess[] = this.servers): Promise<ServerProcess> {
    return eventually(
      () => `there is a leader\n${this.logs()}`,
      async () => {
        const named = await Promise.all(
          among.map((server) =>
            server.send("GET", "/v1/status/leader", undefined, 2000).then(
              ({ text }) => text,
              () => "",
            ),
          ),
        );
        return among.find(
          (server) => named.filter((text) => text === `"${server.serverAddress}"`).length * 2 > among.length,
        );
      },
    );
  }

  /** Waits until all servers are up, agree on the leader and have caught up with it. Returns the leader. */
  async settled(): Promise<ServerProcess> {
    return eventually(
      () => `the servers agree\n${this.logs()}`,
      async () => {
        const leader = await this.leader();
        const wanted = Number((await leader.raft())?.applied_index);
        const behind = await Promise.all(
          this.servers.map(async (server) => {
            const at = await server.raft();
            const isKnown = at !== null && (at.state === "Leader") === (server === leader);
            return !isKnown || !(Number(at.applied_index) >= wanted);
          }),
        );
        return !behind.includes(true) && leader;
      },
    );
  }

  logs(): string {
    return this.servers.map(({ name, log }) => `--- ${name}\n${log.slice(-4000)}`).join("\n");
  }

  /** @param keep keeps the data directories for debugging. */
  async stop(keep = false): Promise<void> {
    await Promise.all(this.servers.map((server) => server.signal("SIGKILL")));
    if (!keep) rmSync(this.dir, { recursive: true, force: true });
  }
}

/** A server in its own network namespace can use the default ports. */
function portsOf(at: Place, free: readonly number[]): Ports {
  if (at.enter.length > 0) return { http: 8500, server: 8300, serf: 8301 };
  const [http, server, serf] = free as [number, number, number];
  return { http, server, serf };
}

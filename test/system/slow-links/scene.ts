// The agents of one test, each in its own network namespace, and the links between them. They run the current version,
// unless a test or PROCONSUL_TEST_TOOL names the entry file of another build, such as a release's dist/cli.js.
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { toolFile } from "../../support/built.ts";
import { eventuallyWorks, temporaryDir } from "../../support/eventually.ts";
import type { RuntimeName } from "../../support/process.ts";
import { type TestAuthority, testAuthority } from "../../support/test-authority.ts";
import { GroupProcesses, type Place, ServerProcess } from "../clusters/group.ts";
import { Network } from "../clusters/network.ts";
import { type Link, Links } from "./links.ts";
import { DNS_PORT, put } from "./requests.ts";

/** The entry file of the build under test. */
export const TOOL = process.env.PROCONSUL_TEST_TOOL ?? toolFile();
const PLACES = 4;
const PORTS = { http: 8500, server: 8300, serf: 8301 };
const LOG_CHARS = 4000;
const KEY = randomBytes(32).toString("base64");

type Config = Record<string, unknown>;

/** How all agents of a scene run. */
export interface Setup {
  readonly runtime: RuntimeName;
  /** Adds a gossip key and mutual TLS. */
  readonly isSecured?: boolean;
  readonly config?: Config;
  /** Servers can be given a slow disk. */
  readonly canSicken?: boolean;
}

export const SETUPS: readonly Setup[] = [
  { runtime: "node" },
  { runtime: "bun" },
  { runtime: "deno" },
  { runtime: "node", isSecured: true },
];

/** With these settings, a server that waits for the CPU causes no election. */
export const BUSY_MACHINE = { performance: { election_timeout: "2s" } };

export type SetupName = RuntimeName | `${RuntimeName}, secured`;

export const nameOf = ({ runtime, isSecured }: Setup): SetupName => (isSecured ? `${runtime}, secured` : runtime);

export interface Row {
  readonly title: string;
  /** The setups of the full matrix. The default is `SETUPS`. */
  readonly setups?: readonly Setup[];
  /** Which of them an ordinary run takes. The default is the first. */
  readonly usual?: SetupName | "all";
  /** Why this machine cannot run it, or false. */
  readonly skip?: () => string | false;
  play(scene: Scene): Promise<void>;
}

/** The three servers of a datacenter. */
export interface Servers {
  readonly all: readonly ServerProcess[];
  readonly leader: ServerProcess;
  readonly followers: readonly [ServerProcess, ServerProcess];
}

/** Runs `play` in a new scene, and removes the scene. @throws Error with the agents' logs */
export async function inScene(setup: Setup, play: (scene: Scene) => Promise<void>): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const dir = stack.adopt(temporaryDir(), (made) => made.remove());
  const { places } = stack.adopt(Network.make(PLACES), (network) => network.remove());
  const links = stack.adopt(await Links.start(places), (made) => made.stop());
  const authority = setup.isSecured ? await testAuthority(dir.path) : null;
  const scene = stack.adopt(new Scene(setup, dir.path, places, links, authority), (made) => made.stop());
  try {
    await play(scene);
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${scene.logs()}`, { cause: error });
  }
}

export class Scene {
  readonly links: Links;
  readonly #setup: Setup;
  readonly #dir: string;
  readonly #free: Place[];
  readonly #authority: TestAuthority | null;
  readonly #groups: GroupProcesses[] = [];
  readonly #clients: ServerProcess[] = [];
  readonly #programs: ServerProcess[] = [];

  constructor(setup: Setup, dir: string, places: readonly Place[], links: Links, authority: TestAuthority | null) {
    this.links = links;
    this.#setup = setup;
    this.#dir = dir;
    this.#free = [...places];
    this.#authority = authority;
  }

  /** Where the next agent will run, for a link that must be slow before it starts. */
  get next(): { host: string } {
    return { host: this.#free[0]!.address };
  }

  get runtime(): RuntimeName {
    return this.#setup.runtime;
  }

  /** Reserves a place for something other than an agent. */
  takePlace(): Place {
    return this.#free.shift()!;
  }

  /** Takes the next place for a program that is no agent, and gives it a directory. */
  machine(name: string): { place: Place; dir: string } {
    const dir = join(this.#dir, name);
    mkdirSync(dir);
    return { place: this.#free.shift()!, dir };
  }

  /** Starts dc1 with three servers. Each pair has such a link from the start. */
  async threeServers(link: Link = {}, tools = [TOOL, TOOL, TOOL]): Promise<Servers> {
    await this.links.among(
      this.#free.slice(0, 3).map(({ address }) => ({ host: address })),
      link,
    );
    const group = await this.#group(tools, "dc1", {});
    const leader = await group.settled();
    const followers = group.servers.filter((server) => server !== leader) as [ServerProcess, ServerProcess];
    return { all: group.servers, leader, followers };
  }

  /** Starts a datacenter with one server. */
  async datacenter(name: string, config: Config = {}, tool = TOOL): Promise<ServerProcess> {
    return (await this.#group([tool], name, config)).servers[0]!;
  }

  /** Starts a client agent in dc1, or what `config` makes of it, and waits until it can write. */
  async clientAgent({ leader }: Pick<Servers, "leader">, tool = TOOL, config: Config = {}): Promise<ServerProcess> {
    const client = await this.agent("client", { ...config, retry_join: [leader.serfAddress] }, tool);
    await eventuallyWorks("the client agent can write", () => put(client, "ready", "x"));
    return client;
  }

  /** Starts a client agent in dc1, and waits only until it answers. */
  async agent(name: string, config: Config, tool = TOOL): Promise<ServerProcess> {
    const place = this.takePlace();
    const file = await this.#configFile(config.server ? "server" : "client", "dc1", {
      node_name: name,
      data_dir: join(this.#dir, name),
      bind_addr: place.address,
      client_addr: place.address,
      ...config,
    });
    const words = ["agent", `-config-file=${file}`];
    const client = new ServerProcess(name, this.#setup.runtime, place, PORTS, words, null, tool);
    this.#clients.push(client);
    client.start();
    await eventuallyWorks(`${name} answers`, async () => (await client.send("GET", "/v1/agent/self")).status > 0);
    return client;
  }

  /** Starts dc1 with two servers. */
  twoServers(config: Config): Promise<GroupProcesses> {
    return this.#group([TOOL, TOOL], "dc1", config);
  }

  /** A folder that ends with the scene. */
  get dir(): string {
    return this.#dir;
  }

  /** Starts a script. It gets SIGTERM at the end, so that it can stop its own children. */
  program(
    name: string,
    place: Place,
    file: string,
    words: readonly string[],
    runtime: RuntimeName = "node",
  ): ServerProcess {
    const program = new ServerProcess(name, runtime, place, PORTS, words, null, file);
    this.#programs.push(program);
    program.start();
    return program;
  }

  logs(): string {
    return [...this.#groups.flatMap(({ servers }) => servers), ...this.#clients, ...this.#programs]
      .map(({ name, host, log }) => `--- ${name} at ${host}\n${log.slice(-LOG_CHARS)}`)
      .join("\n");
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.signal("SIGKILL")));
    await Promise.all(this.#groups.map((group) => group.stop()));
    await Promise.all(this.#programs.map((program) => program.signal("SIGTERM")));
  }

  async #group(tools: readonly string[], datacenter: string, config: Config): Promise<GroupProcesses> {
    const size = tools.length;
    const places = this.#free.splice(0, size);
    const file = await this.#configFile("server", datacenter, config);
    const words = [`-config-file=${file}`, `-dns-port=${DNS_PORT}`, ...(size === 1 ? ["-serf-wan-port=8302"] : [])];
    const runtimes = places.map(() => this.#setup.runtime);
    const group = await GroupProcesses.start(runtimes, {
      places,
      words,
      tools,
      canSicken: this.#setup.canSicken === true,
    });
    this.#groups.push(group);
    return group;
  }

  async #configFile(role: string, datacenter: string, config: Config): Promise<string> {
    const certificate = await this.#authority?.issue(`${role}.${datacenter}.consul`);
    const security = certificate && {
      encrypt: KEY,
      tls: {
        defaults: { ...certificate.files, verify_outgoing: true },
        internal_rpc: { verify_incoming: true, verify_server_hostname: true },
      },
    };
    const file = join(this.#dir, `${role}-${datacenter}.json`);
    const common = { datacenter, retry_interval: "1s", retry_interval_wan: "1s" };
    writeFileSync(file, JSON.stringify({ ...common, ...security, ...this.#setup.config, ...config }));
    return file;
  }
}

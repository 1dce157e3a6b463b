// Machines for the tests of `init`. Each has its own folders and ports, and runs the real command.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { TestContext } from "node:test";
import { toolFile } from "../../support/built.ts";
import { eventually, removeDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, runtimeCommand, type RuntimeName } from "../../support/process.ts";
import { portFlags, Subprocess } from "../../support/subprocess.ts";

const PORTS = ["http", "https", "dns", "server", "serf-lan", "serf-wan"];
const MOVED_CLOCK = fileURLToPath(new URL("moved-clock.ts", import.meta.url));

export interface Ran {
  code: number | null;
  out: string;
  err: string;
}

export interface Answer {
  status: number;
  text: string;
  json: ReturnType<typeof JSON.parse>;
}

export class Machine {
  readonly name: string;
  readonly runtime: RuntimeName;
  readonly dir: string = mkdtempSync(join(tmpdir(), "proconsul-init-"));
  readonly configDir: string = join(this.dir, "etc");
  readonly dataDir: string = join(this.dir, "data");
  ports: Record<string, number> = {};
  /** Its address. On another one than loopback, the agent must be started with `-client`. */
  host = "127.0.0.1";
  /** Added to the wall clock of its processes. */
  aheadMs = 0;
  /** Words before each of its commands, such as a shell that lowers a limit. */
  wrapper: string[] = [];
  /** Replaces the runtime and the tool, such as with older ones. */
  command: string[] | null = null;
  #agent = new Subprocess();
  /** All its agents and commands. */
  readonly #started: Subprocess[] = [];
  #isDiscarded = false;

  private constructor(name: string, runtime: RuntimeName) {
    this.name = name;
    this.runtime = runtime;
  }

  static async create(t: TestContext, name: string, runtime: RuntimeName = "node"): Promise<Machine> {
    const machine = new Machine(name, runtime);
    const free = await freePorts(PORTS.length);
    machine.ports = Object.fromEntries(PORTS.map((each, at) => [each, free[at]!]));
    t.after(() => machine.#discard());
    return machine;
  }

  /** A test that has failed may still be running, so nothing may start after this. */
  async #discard(): Promise<void> {
    this.#isDiscarded = true;
    await Promise.all(this.#started.map((each) => each.end()));
    removeDir(this.dir);
  }

  /** The flags that let many machines share this host. */
  get flags(): string[] {
    // A test may add a port that has no flag, such as the gateway's.
    const ports = portFlags(Object.fromEntries(PORTS.map((name) => [name, this.ports[name]!])));
    return [`-node=${this.name}`, `-bind=${this.host}`, `-data-dir=${this.dataDir}`, ...ports];
  }

  /** What the agent has printed since its last start. */
  get log(): string {
    return this.#agent.log;
  }

  get token(): string {
    return readFileSync(join(this.dataDir, "management.token"), "utf8").trim();
  }

  #spawn(words: readonly string[], env: Record<string, string>): Subprocess {
    const clock = this.aheadMs === 0 ? [] : [`--${this.runtime === "node" ? "import" : "preload"}=${MOVED_CLOCK}`];
    const more = { CONSUL_HTTP_ADDR: `${this.host}:${this.ports.http}`, AHEAD_MS: String(this.aheadMs), ...env };
    const command = this.command ?? [...runtimeCommand(this.runtime), ...clock, toolFile()];
    assert.ok(!this.#isDiscarded, `the test of ${this.name} has ended`);
    const options = { cwd: this.dir, env: childEnvironment(more), stdio: "pipe" } as const;
    this.#started.push(new Subprocess().spawn([...this.wrapper, ...command, ...words], options));
    return this.#started.at(-1)!;
  }

  async run(
    words: readonly string[],
    { input = "", env = {} }: { input?: string; env?: Record<string, string> } = {},
  ): Promise<Ran> {
    const { child } = this.#spawn(words, env);
    const ran: Ran = { code: null, out: "", err: "" };
    child.stdout!.on("data", (chunk) => (ran.out += chunk));
    child.stderr!.on("data", (chunk) => (ran.err += chunk));
    child.stdin!.on("error", () => {}).end(input);
    [ran.code] = await once(child, "close");
    return ran;
  }

  /** Runs `init`, or `init -join=-` with an invitation. */
  init(invitation?: string, ...more: string[]): Promise<Ran> {
    const joining = invitation === undefined ? [] : ["-join=-"];
    return this.run(["init", `-config-dir=${this.configDir}`, ...this.flags, ...joining, ...more], {
      input: invitation,
    });
  }

  /** Like `init`, and then starts the agent. */
  async setUp(invitation?: string): Promise<Ran> {
    const ran = await this.init(invitation);
    assert.equal(ran.code, 0, ran.err);
    this.start();
    return ran;
  }

  start(
    words: string[] = [`-config-dir=${this.configDir}`, `-client=${this.host}`],
    env: Record<string, string> = {},
  ): void {
    this.#agent = this.#spawn(["agent", ...words], env);
  }

  /** Waits until the agent has ended. */
  exitCode(): Promise<number | null> {
    return this.#agent.ended;
  }

  /** Stops the agent as a service manager does. */
  stop(): Promise<void> {
    return this.#agent.signal("SIGTERM");
  }

  get pid(): number {
    return this.#agent.pid;
  }

  signal(name: NodeJS.Signals): void {
    void this.#agent.signal(name);
  }

  kill(): Promise<void> {
    return this.#agent.signal("SIGKILL");
  }

  /** A request to the agent's HTTP port. The status is 0 if nothing listens. */
  async api(method: string, path: string, token: string, body?: object): Promise<Answer> {
    const options = { method, headers: { "X-Consul-Token": token }, body: body && JSON.stringify(body) };
    const reply = await fetch(`http://${this.host}:${this.ports.http}/v1/${path}`, options).catch(() => null);
    const text = (await reply?.text()) ?? "";
    return { status: reply?.status ?? 0, text, json: reply?.ok && text !== "" ? JSON.parse(text) : null };
  }

  /** Waits for a condition, and shows the agent's log if it never holds. */
  async until(what: string, holds: () => unknown): Promise<void> {
    await eventually(what, async () => Boolean(await holds())).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.log}`);
    });
  }

  /** Waits until these nodes, and no others, pass their gossip check in the catalog. */
  untilNodes(token: string, names: readonly string[]): Promise<void> {
    return this.until(`${this.name} sees ${names.join(", ")}`, async () => {
      const { json } = await this.api("GET", "health/state/passing?filter=CheckID==serfHealth", token);
      return json?.map(({ Node }: { Node: string }) => Node).join() === names.toSorted().join();
    });
  }

  async invite(token: string, ...flags: string[]): Promise<string> {
    const ran = await this.run(["invite", "create", ...flags], { env: { CONSUL_HTTP_TOKEN: token } });
    assert.equal(ran.code, 0, ran.err);
    return ran.out;
  }
}

/** The first server of a new datacenter, once it leads. */
export async function firstServer(t: TestContext, runtime: RuntimeName = "node"): Promise<Machine> {
  const machine = await Machine.create(t, "s1", runtime);
  await machine.setUp();
  await machine.untilNodes(machine.token, ["s1"]);
  return machine;
}

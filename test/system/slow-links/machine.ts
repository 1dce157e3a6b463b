// A place of a scene without one of our agents: an operator's laptop, or a Consul.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { eventuallyWorks, temporaryDir } from "../../support/eventually.ts";
import { grpcTlsOff } from "../../features/migration/consul/lab.ts";
import { childEnvironment, runtimeCommand, type RuntimeName } from "../../support/process.ts";
import type { Place } from "../clusters/group.ts";
import { type Scene, TOOL } from "./scene.ts";

/** What a command has written. In a terminal, all of it is in `out`. */
export interface Running {
  readonly out: string;
  readonly err: string;
  readonly code: Promise<number | null>;
  type(keys: string): void;
}

export class Machine implements AsyncDisposable {
  readonly host: string;
  readonly #place: Place;
  readonly #runtime: RuntimeName;
  readonly #dir = temporaryDir();
  readonly #children: { child: ChildProcess; closed: Promise<unknown> }[] = [];

  constructor(scene: Scene) {
    this.#place = scene.takePlace();
    this.#runtime = scene.runtime;
    this.host = this.#place.address;
  }

  path(name: string): string {
    return join(this.#dir.path, name);
  }

  /** Runs one of our commands against an agent. */
  run({ base }: { base: string }, ...words: string[]): Running {
    return this.#start([...runtimeCommand(this.#runtime), TOOL, ...words], { CONSUL_HTTP_ADDR: base });
  }

  /** The same in a pseudo-terminal. */
  runInTerminal({ base }: { base: string }, ...words: string[]): Running {
    const line = [...runtimeCommand(this.#runtime), TOOL, ...words].map((word) => `'${word}'`).join(" ");
    const env = { CONSUL_HTTP_ADDR: base, TERM: "xterm", SHELL: "/bin/sh" };
    return this.#start(["script", "-qec", `exec ${line}`, "/dev/null"], env);
  }

  /** Starts the `consul` on the PATH as a server, and returns its URL. */
  async startConsul(): Promise<string> {
    const ports = Object.entries({ dns: -1, ...grpcTlsOff("consul") }).map(([name, port]) => `${name} = ${port}`);
    this.#start([
      ..."consul agent -server -bootstrap -node=consul".split(" "),
      `-bind=${this.host}`,
      `-client=${this.host}`,
      `-data-dir=${this.path("consul")}`,
      `-hcl=disable_update_check = true\nperformance { raft_multiplier = 1 }\nports { ${ports.join("\n")} }`,
    ]);
    const base = `http://${this.host}:8500`;
    await eventuallyWorks("Consul can write", async () =>
      (await fetch(`${base}/v1/kv/ready`, { method: "PUT" })).json(),
    );
    return base;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#children) child.kill("SIGKILL");
    await Promise.all(this.#children.map(({ closed }) => closed));
    this.#dir.remove();
  }

  #start(words: readonly string[], env: Record<string, string> = {}): Running {
    const [program, ...rest] = [...this.#place.enter, ...words];
    const child = spawn(program!, rest, { env: childEnvironment(env) });
    const code = once(child, "close").then(([status]) => status as number | null);
    const running = { out: "", err: "", code, type: (keys: string) => void child.stdin.write(keys) };
    child.stdout.on("data", (chunk) => (running.out += chunk));
    child.stderr.on("data", (chunk) => (running.err += chunk));
    this.#children.push({ child, closed: code });
    return running;
  }
}

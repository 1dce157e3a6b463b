// A client agent of a Worker's datacenter, in its own process. It can be killed and restarted as the same node.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../support/ports.ts";
import { type RuntimeName, toolCommand } from "../../support/process.ts";
import { portFlags, Subprocess, untilReady } from "../../support/subprocess.ts";

/** How to start the agent. */
export interface SpokeOptions {
  /** The Worker's address. */
  hub: string;
  token?: string;
  node: string;
  dc: string;
  runtime?: RuntimeName;
  /** The command that runs another version. The default is this version. */
  program?: readonly string[];
  config?: Record<string, unknown>;
}

/** One node, across restarts of its process. */
export class Spoke extends Subprocess {
  readonly base: string;
  readonly dnsPort: number;
  readonly #dir: string;
  readonly #words: string[];

  private constructor(dir: string, words: string[], [http, dns]: readonly [number, number]) {
    super();
    this.#dir = dir;
    this.#words = words;
    this.base = `http://127.0.0.1:${http}`;
    this.dnsPort = dns;
  }

  static async make({ hub, token, node, dc, runtime = "node", program, config = {} }: SpokeOptions): Promise<Spoke> {
    const dir = mkdtempSync(join(tmpdir(), "proconsul-spoke-"));
    const [http, dns] = (await freePorts(2)) as [number, number];
    const file = join(dir, "agent.json");
    const shown = token === undefined ? {} : { gateway_token: token };
    writeFileSync(file, JSON.stringify({ retry_interval: "1s", ...shown, ...config }));
    const words = [
      ...(program ?? toolCommand(runtime)),
      "agent",
      `-datacenter=${dc}`,
      `-node=${node}`,
      `-data-dir=${join(dir, "data")}`,
      `-config-file=${file}`,
      `-retry-join=${hub}`,
      "-bind=127.0.0.1",
      ...portFlags({ http, dns, grpc: -1 }),
    ];
    return new Spoke(dir, words, [http, dns]);
  }

  /** Starts the process without waiting for it. */
  launch(): void {
    this.spawn(this.#words);
  }

  /** Starts the process and waits until its API reports the datacenter's leader. */
  async start(): Promise<void> {
    this.launch();
    await untilReady([this], "the agent is in", () => this.json<string>("/v1/status/leader"));
  }

  async dispose(): Promise<void> {
    await this.end();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async json<T>(path: string): Promise<T> {
    return (await fetch(this.base + path)).json() as Promise<T>;
  }

  async text(path: string): Promise<string> {
    return (await fetch(this.base + path)).text();
  }

  put(path: string, body: unknown = ""): Promise<Response> {
    return fetch(this.base + path, { method: "PUT", body: typeof body === "string" ? body : JSON.stringify(body) });
  }
}

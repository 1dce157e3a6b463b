// Starts a durable server with ACLs, or a client agent that joins it, and talks to them.
import { type ChildProcess, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort, RUN, root } from "../agent/servers.ts";

const TOKEN = "7b0c1f6e-52a4-4d0b-9c55-0e1d2f3a4b5c";
const START_MS_MAX = 60_000;
const MIB = 1024 * 1024;
const connections = new Agent({ keepAlive: true });

/** The command of a side. Null stands for this version on the runtime of that name. */
export const commandOf = (side: string, command: string | null): string[] =>
  command?.split(" ") ?? [...RUN[side]!, join(root, "agent.ts")];

/** The command with the probe that `keptMiB` needs. */
export function probed([runtime, ...rest]: readonly string[]): string[] {
  const probe = join(root, "bench/xds/probe.mjs");
  return [runtime!, ...(runtime!.endsWith("bun") ? ["--preload", probe] : ["--expose-gc", "--import", probe]), ...rest];
}

/** One process. */
export class Started {
  readonly pid: number;
  readonly #child: ChildProcess;
  readonly folder: string = mkdtempSync(join(tmpdir(), "bench-churn-"));
  readonly #ports: Record<string, number>;
  readonly #lines: ReturnType<typeof createInterface>;

  private constructor([program, ...words]: readonly string[], ports: Record<string, number>, server?: Started) {
    const config = join(this.folder, "agent.json");
    const settings = {
      ...(server ? { retry_join: [`127.0.0.1:${server.#ports["serf_lan"]}`] } : { server: true, bootstrap: true }),
      node_name: server ? "client" : "server",
      data_dir: join(this.folder, "data"),
      bind_addr: "127.0.0.1",
      ports: { ...ports, grpc: -1, grpc_tls: -1, serf_wan: -1 },
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, default: TOKEN } },
      dns_config: { use_cache: server !== undefined },
      log_level: "error",
      disable_update_check: true,
    };
    writeFileSync(config, JSON.stringify(settings));
    this.#child = spawn(program!, [...words, "agent", `-config-file=${config}`], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.#lines = createInterface(this.#child.stdout!);
    this.#ports = ports;
    this.pid = this.#child.pid!;
  }

  /** Starts a server, or a client agent of `server`. */
  static async start(command: readonly string[], server?: Started): Promise<Started> {
    const names = ["http", "dns", "server", "serf_lan"];
    const ports = Object.fromEntries(await Promise.all(names.map(async (name) => [name, await freePort()] as const)));
    const started = new Started(command, ports, server);
    for (const until = Date.now() + START_MS_MAX; Date.now() < until; await sleep(100))
      if ((await started.send("PUT", "/v1/kv/ready", "").catch(() => "")).trim() === "true") return started;
    await started.stop();
    throw new Error(`${command.join(" ")} took no write in ${START_MS_MAX} ms`);
  }

  /** Returns the reply's body. Rejects for any status but 200 and 404. */
  async send(...asked: Parameters<Started["exchange"]>): Promise<string> {
    return (await this.exchange(...asked)).text;
  }

  /** Like `send`, with the reply's index. */
  exchange(
    method: string,
    path: string,
    body?: object | string,
    headers: Record<string, string> = {},
  ): Promise<{ text: string; index: number }> {
    return new Promise((resolve, reject) => {
      const options = { host: "127.0.0.1", port: this.#ports["http"], method, path, headers, agent: connections };
      const sent = request(options, (reply) => {
        let text = "";
        reply.setEncoding("latin1").on("data", (chunk: string) => (text += chunk));
        reply.on("end", () => {
          if (reply.statusCode === 200 || reply.statusCode === 404)
            resolve({ text, index: Number(reply.headers["x-consul-index"]) });
          else reject(new Error(`${method} ${path}: ${reply.statusCode} ${text}`));
        });
      });
      sent.on("error", reject).end(typeof body === "object" ? JSON.stringify(body) : body);
    });
  }

  /** Asks a DNS question of this type, and waits for the reply. */
  async lookUp(name: string, type: number): Promise<void> {
    const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
    const socket = createSocket("udp4");
    const packet = Uint8Array.of(0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, type, 0, 1);
    socket.send(packet, this.#ports["dns"], "127.0.0.1");
    await once(socket, "message", { signal: AbortSignal.timeout(20_000) }).finally(() => socket.close());
  }

  /** The heap and the buffers that are left after collecting garbage. */
  keptMiB(): Promise<number> {
    return new Promise((resolve) => {
      this.#lines.on("line", (line) => line.startsWith("memory ") && resolve(Number(line.split(" ")[2]) / MIB));
      this.#child.kill("SIGUSR2");
    });
  }

  /** A process writes its profile only after SIGINT. */
  async stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.#child.exitCode === null && this.#child.kill(signal)) await once(this.#child, "exit");
    rmSync(this.folder, { recursive: true, force: true });
  }
}

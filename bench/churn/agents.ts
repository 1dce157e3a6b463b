// Starts a durable server with ACLs, or a client agent that joins it, and talks to them.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import {
  agentPorts,
  folderUntilExit,
  portFlags,
  type Ports,
  Subprocess,
  untilReady,
} from "../../test/support/subprocess.ts";
import { root } from "../../test/support/suites.ts";
import { MEASURED } from "../measured.ts";

const TOKEN = "7b0c1f6e-52a4-4d0b-9c55-0e1d2f3a4b5c";
const START_MS_MAX = 60_000;
const MIB = 1024 * 1024;
const connections = new Agent({ keepAlive: true });

/** The command with the probe that `keptMiB` needs. */
export function probed([runtime, ...rest]: readonly string[]): string[] {
  const probe = join(root, "bench/xds/probe.mjs");
  return [runtime!, ...(runtime!.endsWith("bun") ? ["--preload", probe] : ["--expose-gc", "--import", probe]), ...rest];
}

/** One process. */
export class Started extends Subprocess {
  readonly folder: string = folderUntilExit("bench-churn-");
  readonly #ports: Ports;

  private constructor(command: readonly string[], ports: Ports, server?: Started) {
    super();
    const config = join(this.folder, "agent.json");
    const settings = {
      ...(server ? { retry_join: [`127.0.0.1:${server.#ports["serf-lan"]}`] } : { server: true, bootstrap: true }),
      node_name: server ? "client" : "server",
      data_dir: join(this.folder, "data"),
      bind_addr: "127.0.0.1",
      ports: { grpc_tls: -1 },
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, default: TOKEN } },
      dns_config: { use_cache: server !== undefined },
      log_level: "error",
      disable_update_check: true,
    };
    writeFileSync(config, JSON.stringify(settings));
    const words = ["agent", `-config-file=${config}`, ...portFlags({ ...ports, grpc: -1, "serf-wan": -1 })];
    this.spawn([...command, ...words], { ...MEASURED, stdio: ["ignore", "pipe", "inherit"] });
    this.#ports = ports;
  }

  /** Starts a server, or a client agent of `server`. */
  static async start(command: readonly string[], server?: Started): Promise<Started> {
    const started = new Started(command, await agentPorts(), server);
    const takesWrite = async (): Promise<boolean> => (await started.send("PUT", "/v1/kv/ready", "")).trim() === "true";
    await untilReady([started], "the agent takes a write", takesWrite, { limitMs: START_MS_MAX, pauseMs: 100 });
    return started;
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
      const options = { host: "127.0.0.1", port: this.#ports.http, method, path, headers, agent: connections };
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
    socket.send(packet, this.#ports.dns, "127.0.0.1");
    await once(socket, "message", { signal: AbortSignal.timeout(20_000) }).finally(() => socket.close());
  }

  /** The heap and the buffers that are left after collecting garbage. */
  async keptMiB(): Promise<number> {
    this.log = "";
    await this.signal("SIGUSR2");
    const printed = async (): Promise<string | undefined> => /^memory \S+ (\d+)\s/m.exec(this.log)?.[1];
    return Number(await untilReady([this], "the probe answers", printed)) / MIB;
  }
}

// The agent of the xDS benchmarks, and what its probe reports. It needs Linux.
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { eventually } from "../../test/support/eventually.ts";
import { type AgentProcess, startAgentProcess } from "../../test/support/process.ts";
import { ROOT, send } from "../incoming/stall.ts";

/** A path from this folder. */
export const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
/** The management token. */
export const TOKEN: string = ROOT["X-Consul-Token"]!;

/** Starts a server with ACLs, its probe and this gRPC port. `words` are for the runtime. */
export async function start(runtime: string, tool: string, port: number, words: string[] = []): Promise<AgentProcess> {
  const probe = runtime === "bun" ? ["--preload"] : ["--expose-gc", "--import"];
  const agent = await startAgentProcess([runtime, ...words, ...probe, here("probe.mjs"), resolve(tool)], {
    role: "client",
    token: TOKEN,
    args: ["-server", "-bootstrap-expect=1", `-grpc-port=${port}`],
    config: {
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, agent: TOKEN } },
      connect: { enabled: true, ca_config: { csr_max_per_second: 0 } },
      limits: { http_max_conns_per_client: 20_000 },
    },
  });
  await eventually("a leader", async () => (await send(agent, "PUT", "/v1/kv/ready", "")).status === 200);
  return agent;
}

/** @throws Error unless the reply is 200. */
export async function put(agent: AgentProcess, path: string, body: object): Promise<string> {
  const { status, text } = await send(agent, "PUT", `/v1/${path}`, body);
  if (status !== 200) throw new Error(`${path}: ${text}`);
  return text;
}

/** The CPU time of its main thread so far. */
export const cpuMs = ({ pid }: AgentProcess): number =>
  Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8")) / 1e6;

/** Resident and live kilobytes, after a garbage collection. */
export async function memoryOf(agent: AgentProcess): Promise<{ resident: number; live: number }> {
  const from = agent.log().length;
  process.kill(agent.pid!, "SIGUSR2");
  const [, resident, live] = await eventually("the probe", () => /memory (\d+) (\d+)/.exec(agent.log().slice(from)));
  return { resident: Number(resident) / 1000, live: Number(live) / 1000 };
}

/** The longest turn of the event loop during the work, in ms of CPU time. */
export async function turnOf(agent: AgentProcess, work: () => Promise<unknown>): Promise<number> {
  const ask = async (): Promise<number> => {
    const from = agent.log().length;
    process.kill(agent.pid!, "SIGWINCH");
    return Number((await eventually("the probe", () => /turn (\S+)\n/.exec(agent.log().slice(from))))[1]);
  };
  await ask();
  await work();
  // The agent reads what the clients have sent before it answers this.
  await send(agent, "GET", "/v1/status/leader");
  return ask();
}

/** Waits until the agent has used almost no CPU time for a while. */
export async function untilIdle(agent: AgentProcess, quietMs = 200): Promise<void> {
  for (let before = -Infinity; cpuMs(agent) - before > quietMs / 20; await sleep(quietMs)) before = cpuMs(agent);
}

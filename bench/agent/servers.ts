// The servers under test, each pinned to core 0: an agent, or an empty handler on the same runtime.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { setTimeout as sleep } from "node:timers/promises";
import { profileFlags } from "../profile-flags.ts";

export interface ServerUnderTest {
  base: string;
  dnsPort: number;
  pid: number;
  stop(): Promise<void>;
}
export interface AgentUnderTest extends ServerUnderTest {
  /** Time from process start to the first answer that names a leader. */
  startMs: number;
  tls: TlsPorts | null;
}
/** Where an agent serves TLS. Only this version serves DNS over TLS. */
export interface TlsPorts {
  base: string;
  dnsPort: number | null;
}

const SERVER_CORE = "0";
/** The repository root. */
export const root: string = fileURLToPath(new URL("../..", import.meta.url));
const bin = (name: string): string => join(root, "node_modules", ".bin", name);
const START_MS_MAX = 30_000;

/** The command that runs a TypeScript file on a runtime. */
export const RUN: Readonly<Record<string, string[]>> = {
  node: [process.execPath],
  bun: [bin("bun")],
  deno: [bin("deno"), "run", "-A"],
};

/** Finds an unused port. */
export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().once("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as { port: number };
      server.close(() => resolve(port));
    });
  });
}

function pinned(command: readonly string[]): ChildProcess {
  return spawn("taskset", ["-c", SERVER_CORE, ...command], { stdio: ["ignore", "ignore", "inherit"] });
}

async function stop(child: ChildProcess, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  if (child.exitCode !== null) return;
  const gone = new Promise((resolve) => child.once("exit", resolve));
  child.kill(signal);
  await gone;
}

/** Polls until `ready` accepts the response. */
async function until(url: string, child: ChildProcess, ready: (text: string) => boolean): Promise<number> {
  const started = performance.now();
  while (performance.now() - started < START_MS_MAX) {
    if (child.exitCode !== null) throw new Error(`the server exited with code ${child.exitCode}`);
    try {
      if (ready(await (await fetch(url)).text())) return performance.now() - started;
    } catch {
      // Not listening yet.
    }
    await sleep(5);
  }
  throw new Error(`${url} was not ready in ${START_MS_MAX} ms`);
}

/** Creates a P-256 certificate in `folder`, and returns the settings that serve it. */
async function prepareTls(folder: string, hasDns: boolean): Promise<TlsPorts & { settings: object }> {
  for (const line of ["tls ca create", "tls cert create -server"])
    execFileSync(process.execPath, [join(root, "runtimes/cli.ts"), ...line.split(" ")], { cwd: folder, stdio: "pipe" });
  const [https, dns] = await Promise.all([freePort(), freePort()]);
  const name = join(folder, "dc1-server-consul-0");
  const settings = {
    ports: { https, ...(hasDns ? { dns_tls: dns } : {}) },
    // The older keys, which every version of Consul knows.
    cert_file: `${name}.pem`,
    key_file: `${name}-key.pem`,
  };
  return { base: `https://127.0.0.1:${https}`, dnsPort: hasDns ? dns : null, settings };
}

/**
 * Starts a `-dev` agent.
 * @param command runs another agent instead of this version.
 * @param profiles the folder for a CPU profile. The agent must then run on Node or Bun.
 */
export async function startAgent(
  runtime: string,
  command?: string,
  withTls = false,
  settings: object = {},
  profiles?: string,
): Promise<AgentUnderTest> {
  const [http, dns, server, lan, wan] = await Promise.all([freePort(), freePort(), freePort(), freePort(), freePort()]);
  const folder = mkdtempSync(join(tmpdir(), "bench-agent-"));
  const config = join(folder, "agent.json");
  const tls = withTls ? await prepareTls(folder, command === undefined) : null;
  writeFileSync(
    config,
    JSON.stringify({
      limits: { http_max_conns_per_client: 12_000 },
      log_level: "warn",
      disable_update_check: true,
      ...tls?.settings,
      ...settings,
    }),
  );
  const start = command?.split(" ") ?? [...(RUN[runtime] as string[]), join(root, "agent.ts")];
  if (profiles !== undefined) start.splice(1, 0, ...profileFlags(profiles, `${runtime}.cpuprofile`));
  const child = pinned([
    ...start,
    "agent",
    "-dev",
    "-node=n1",
    "-bind=127.0.0.1",
    "-client=127.0.0.1",
    `-http-port=${http}`,
    `-dns-port=${dns}`,
    `-server-port=${server}`,
    `-serf-lan-port=${lan}`,
    `-serf-wan-port=${wan}`,
    "-grpc-port=-1",
    `-config-file=${config}`,
  ]);
  const base = `http://127.0.0.1:${http}`;
  const startMs = await until(`${base}/v1/status/leader`, child, (text) => text.length > 2);
  return {
    base,
    dnsPort: dns,
    pid: child.pid as number,
    startMs,
    tls,
    stop: async () => {
      // A process writes its profile only if it exits cleanly.
      await stop(child, profiles === undefined ? "SIGKILL" : "SIGINT");
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Starts a baseline server that does no work to answer HTTP and DNS. */
export async function startEmpty(runtime: string): Promise<ServerUnderTest> {
  const [http, dns] = await Promise.all([freePort(), freePort()]);
  const child = pinned([
    ...(RUN[runtime] as string[]),
    fileURLToPath(new URL(`empty-${runtime}.ts`, import.meta.url)),
    String(http),
    String(dns),
  ]);
  const base = `http://127.0.0.1:${http}`;
  await until(base, child, (text) => text.length > 0);
  return { base, dnsPort: dns, pid: child.pid as number, stop: () => stop(child) };
}

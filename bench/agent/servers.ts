// The servers under test, each pinned to core 0: an agent, or an empty handler on the same runtime.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../test/support/ports.ts";
import { agentPorts, folderUntilExit, portFlags, Subprocess, untilReady } from "../../test/support/subprocess.ts";
import { root } from "../../test/support/suites.ts";
import { commandOf, MEASURED } from "../measured.ts";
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
const START = { limitMs: 30_000, pauseMs: 5 };

const pinned = (command: readonly string[]): Subprocess =>
  new Subprocess().spawn(["taskset", "-c", SERVER_CORE, ...command], MEASURED);

/** Returns the time until the reply from `url` has more than `chars` characters. */
async function msUntilAnswer(server: Subprocess, url: string, chars: number): Promise<number> {
  const started = performance.now();
  await untilReady([server], `${url} answers`, async () => (await (await fetch(url)).text()).length > chars, START);
  return performance.now() - started;
}

/** Creates a P-256 certificate in `folder`, and returns the settings that serve it. */
async function prepareTls(folder: string, hasDns: boolean): Promise<TlsPorts & { settings: object }> {
  for (const line of ["tls ca create", "tls cert create -server"])
    execFileSync(process.execPath, [join(root, "runtimes/cli.ts"), ...line.split(" ")], { cwd: folder, stdio: "pipe" });
  const [https, dns] = (await freePorts(2)) as [number, number];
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
  const ports = await agentPorts();
  const folder = folderUntilExit("bench-agent-");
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
  const start = commandOf(runtime, command);
  if (profiles !== undefined) start.splice(1, 0, ...profileFlags(profiles, `${runtime}.cpuprofile`));
  const child = pinned([
    ...start,
    "agent",
    "-dev",
    "-node=n1",
    "-bind=127.0.0.1",
    "-client=127.0.0.1",
    ...portFlags({ ...ports, grpc: -1 }),
    `-config-file=${config}`,
  ]);
  const base = `http://127.0.0.1:${ports.http}`;
  const startMs = await msUntilAnswer(child, `${base}/v1/status/leader`, '""'.length);
  // A process writes its profile only if it exits cleanly.
  const stop = async (): Promise<void> => void (await child.end(profiles === undefined ? "SIGKILL" : "SIGINT"));
  return { base, dnsPort: ports.dns, pid: child.pid, startMs, tls, stop };
}

/** Starts a baseline server that does no work to answer HTTP and DNS. */
export async function startEmpty(runtime: string): Promise<ServerUnderTest> {
  const { http, dns } = await agentPorts();
  const child = pinned([...commandOf(runtime, null, `bench/agent/empty-${runtime}.ts`), String(http), String(dns)]);
  const base = `http://127.0.0.1:${http}`;
  await msUntilAnswer(child, base, 0);
  return { base, dnsPort: dns, pid: child.pid, stop: () => child.signal("SIGKILL") };
}

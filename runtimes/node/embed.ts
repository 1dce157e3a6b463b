// `startAgent`: a durable agent inside another program. Unlike the `agent` command, it prints no banner, handles no
// signal and never ends the process.
import type { AgentConfig } from "../../src/config/agent-config.ts";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { joinLists } from "../../src/config/cloud-join.ts";
import type { ConfigSource } from "../../src/config/merge.ts";
import type { RunningAgent } from "../../src/index.ts";
import { invalid, OperationalError } from "../../src/types/error.ts";
import { inProcess, type InProcessAgent, untilLeading } from "../in-process.ts";
import { type ApiOptions, type ServeVisitor, Visitors } from "../visitors.ts";
import { AgentInstance, type Runtime } from "./agent-instance.ts";
import { readConfig } from "./config/files.ts";
import { refuseUnprotected } from "./config/invited-start.ts";

/** Options for `startAgent`. */
export interface EmbedOptions {
  /** Where the agent keeps its data. It is created if it is missing, and only one agent can use it at a time. */
  dataDir: string;
  /** The keys of a configuration file, such as `{ ports: { http: 8500 } }`. */
  config?: Readonly<Record<string, unknown>>;
  /** The flags of `proconsul agent`, such as `-config-file`. They override `config`. */
  flags?: readonly string[];
  /**
   * Set it to work with other agents. The defaults and ports are then those of `proconsul agent`. Without it, the agent
   * is a datacenter of one server, and opens only the ports for clients that `config` names.
   */
  cluster?: boolean;
}

/** The result of `startAgent`. */
export interface EmbeddedAgent extends InProcessAgent {
  /**
   * Resolves once the agent has stopped and freed its data directory: with 0 after `close` or a request to leave, and
   * with 1 if it could not continue, for example after a disk error.
   */
  readonly closed: Promise<number>;
  /**
   * Returns a handler for other people's requests. `api` of `proconsul/hono` calls it for you.
   * @throws OperationalError unless the ACLs deny by default, or `guardedByApp` is set
   */
  serveVisitors(options?: ApiOptions): ServeVisitor;
}

const QUIET = { log_level: "warn" };
const ALONE = {
  ...QUIET,
  server: true,
  // A host name can change between runs, as a container's does.
  node_name: "embedded",
  bind_addr: "127.0.0.1",
  ports: { http: -1, dns: -1, grpc_tls: -1, serf_wan: -1 },
};

const source = (name: string, settings: object): ConfigSource => ({
  name,
  format: "json",
  text: JSON.stringify(settings),
});

/** Starts an agent. A lone server is ready for any request when the promise resolves. @throws OperationalError */
export async function embed(options: EmbedOptions, runtime: Runtime): Promise<EmbeddedAgent> {
  // A program without types may leave the options out.
  if (typeof options?.dataDir !== "string" || options.dataDir === "")
    throw invalid('startAgent needs a dataDir, such as "./data". For an agent in memory, use proconsul/testing');
  const isAlone = options.cluster !== true;
  const flags = parseAgentFlags(options.flags ?? []);
  if ("error" in flags) throw invalid(flags.error);
  const sources = [
    source("startAgent", isAlone ? ALONE : QUIET),
    source("config", { ...options.config, data_dir: options.dataDir }),
  ];
  const read = readConfig(flags, sources);
  if ("errors" in read) throw invalid(read.errors.join("\n"));
  await refuseUnprotected(read.config);
  if (isAlone) refuseOthers(read.config);
  // Set afterwards, because as a setting it draws a warning that is meant for clusters.
  const config = isAlone ? { ...read.config, bootstrap: true } : read.config;

  let exitCode: number | null = null;
  let agent: InProcessAgent | undefined;
  const instance = new AgentInstance({
    ...read,
    config,
    runtime,
    flags,
    sources,
    isAlone,
    starting: (_, advice) => {
      if (advice !== null) instance.sink.report({ type: "log", level: "warn", module: "agent", message: advice });
    },
    stopped: (code) => {
      exitCode ??= code;
      agent?.close().catch(() => {});
    },
  });
  const free = (): Promise<void> => {
    // The warnings of a stop, such as the lost leadership, are no news to the program.
    if (config.logLevel === "warn") instance.sink.level = "error";
    return instance.close();
  };
  let running: RunningAgent;
  try {
    running = await instance.start();
    if (isAlone) await untilLeading(running, () => exitCode !== null);
    if (exitCode !== null) throw new OperationalError("shutting-down", "the agent stopped at once; its log says why");
  } catch (error) {
    await free();
    throw error;
  }
  const { promise: closed, resolve } = Promise.withResolvers<number>();
  const visitors = new Visitors(running);
  const drain = async (isBusy: () => boolean): Promise<void> => {
    visitors.stop();
    // As on SIGTERM. A lone server has nothing to leave.
    if (exitCode === null) {
      const leaves = config.leaveOnTerminate && !isAlone && (await running.agent.local.tokens.mayLeave());
      await (leaves ? running.leave() : running.handOver());
    }
    await instance.drain(() => isBusy() || visitors.isBusy);
  };
  const stop = (): Promise<void> => {
    visitors.close();
    return free().finally(() => resolve(exitCode ?? 0));
  };
  agent = inProcess(running, stop, undefined, drain);
  return { ...agent, closed, serveVisitors: (given) => visitors.admit(given) };
}

/** Without ports for other agents, these settings would leave the agent waiting for ever. */
function refuseOthers(config: AgentConfig): void {
  const refuse = (setting: string): never => {
    throw invalid(`${setting} needs other agents: pass \`cluster: true\` to startAgent`);
  };
  if (!config.server) refuse("server = false");
  if (config.bootstrapExpect > 1) refuse("bootstrap_expect");
  for (const [setting, entries] of joinLists(config)) if (entries.length > 0) refuse(setting);
}

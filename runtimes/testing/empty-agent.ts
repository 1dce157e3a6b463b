// Starts an agent that holds its data in memory and opens no port.
import { buildConfig } from "../../src/config/agent-config.ts";
import { parseAgentFlags } from "../../src/config/agent-flags.ts";
import { MemoryBlobs } from "../../src/host/memory-store.ts";
import { createAgent, type RunningAgent } from "../../src/index.ts";
import type { Peers } from "../../src/platform.ts";
import { OperationalError } from "../../src/types/error.ts";
import { assert } from "../../src/util/assert.ts";
import { uuid } from "../../src/util/bytes.ts";
import { BrowserPlatform } from "../browser/platform.ts";
import { inProcess, type InProcessAgent, untilLeading } from "../in-process.ts";
import { type SettledOptions, Settler } from "./settled.ts";

/** An agent for tests. */
export interface TestAgent extends InProcessAgent {
  /**
   * Waits until new checks have run once, the catalog has all registrations, and every replica that reads from this
   * agent has the changes made so far.
   * @throws TimeoutError that says what is unfinished
   */
  settled(options?: SettledOptions): Promise<void>;
}

/** Options for `startEmptyAgent`. */
export interface EmptyAgentOptions {
  /** The keys of a configuration file, such as `{ datacenter: "eu", acl: { enabled: true } }`. */
  config?: Readonly<Record<string, unknown>>;
  /** Sends the agent's own requests, such as HTTP checks. Defaults to the global `fetch`. */
  fetch?: (request: Request) => Response | Promise<Response>;
}

const DEFAULTS = { node_name: "test", log_level: "error", disable_coordinates: true, ports: { serf_wan: -1 } };

/** The platform of a page, except that it calls no other agent. */
class LonePlatform extends BrowserPlatform {
  override readonly peers: Peers = {
    call: (address) => Promise.reject(new OperationalError("unreachable", `${address}: a test agent has no peers`)),
  };
  /** Cleared at the end, so that no late timer keeps the program alive. */
  isRunning = true;

  override wakeAt(at: number | null): void {
    super.wakeAt(this.isRunning ? at : null);
  }
}

/**
 * Starts a datacenter of one server, with no data. It is ready for any request when the promise resolves.
 * @throws OperationalError that names the setting, if `config` is invalid
 */
export async function startEmptyAgent(options: EmptyAgentOptions): Promise<TestAgent> {
  const flags = parseAgentFlags(["-dev"]);
  assert(!("error" in flags), "-dev is a flag");
  const own = { ...DEFAULTS, node_id: uuid(crypto.getRandomValues(new Uint8Array(16))) };
  const result = buildConfig({
    sources: [
      { name: "the test agent", format: "json", text: JSON.stringify(own) },
      { name: "config", format: "json", text: JSON.stringify(options.config ?? {}) },
    ],
    flags,
    hostname: own.node_name,
    interfaces: null,
  });
  if ("errors" in result) throw new OperationalError("invalid-request", result.errors.join("; "));
  const { config } = result;
  if (!config.server) throw new OperationalError("unsupported", "server: a test agent is always a server");

  let running: RunningAgent | undefined;
  let agent: InProcessAgent | undefined;
  let settler: Settler | undefined;
  const platform = new LonePlatform({
    blobs: new MemoryBlobs(),
    peerUrl: () => "",
    logLevel: config.logLevel,
    wake: () => running?.wake(),
  });
  const { fetch: send } = options;
  if (send !== undefined) platform.fetch = async (request) => send(request);
  const stop = async (): Promise<void> => {
    if (settler !== undefined) settler.isClosed = true;
    try {
      await running?.stop();
    } finally {
      platform.isRunning = false;
      platform.wakeAt(null);
    }
  };
  let hasStopped = false;
  const stopped = (): void => {
    hasStopped = true;
    agent?.close().catch(() => {});
  };
  try {
    running = await createAgent({ config, platform, stopped });
    // Run any timer that fired while the agent was starting.
    running.wake();
    await untilLeading(running, () => hasStopped);
  } catch (error) {
    await stop();
    throw error;
  }
  const made = (settler = new Settler(running.agent));
  agent = inProcess(running, stop, (init) => made.note(init));
  return { ...agent, settled: (given) => made.settled(given) };
}

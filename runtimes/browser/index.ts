// `proconsul/browser`: a client agent in a page, worker or service worker. It joins a datacenter as a spoke, so it
// makes calls but receives none. It serves the whole API locally and stores its ID, services and checks in IndexedDB.
import { poolConstructors as pools } from "../../src/agent/pool/pool-constructors.ts";
import { buildConfig } from "../../src/config/agent-config.ts";
import { features } from "../../src/features/all.ts";
import { type RunningAgent, startAgent } from "../../src/running-agent.ts";
import { OperationalError } from "../../src/types/error.ts";
import { text, utf8, uuid } from "../../src/util/bytes.ts";
import { IdbBlobs } from "./blobs.ts";
import { BrowserPlatform } from "./platform.ts";

export { IdbBlobs } from "./blobs.ts";
export type { BrowserPlatformOptions } from "./platform.ts";
export { BrowserPlatform } from "./platform.ts";

/** Options for `startBrowserAgent`. */
export interface BrowserAgentOptions {
  /** Must be unique and stable: stored data is keyed by it. */
  nodeName: string;
  /** Servers or clients to join, as `address:port` of their LAN port. */
  retryJoin: readonly string[];
  /**
   * Returns the URL for a call to another agent. Agents refuse cross-origin calls, so run a proxy on the page's origin
   * that forwards calls from trusted users. Example: `(address, path) => "/peers/" + address + path`
   */
  peerUrl(address: string, path: string): string;
  /** Additional agent configuration: `datacenter`, `encrypt`, `services`, … */
  config?: Readonly<Record<string, unknown>>;
}

/**
 * Starts a client agent. Its `fetch` answers API requests:
 * - in a service worker: `event.respondWith(agent.fetch(event.request))`
 * - for a client: `createClient({ fetch: (url, init) => agent.fetch(new Request(url, init)) })`
 * @throws OperationalError with the reason if it cannot start
 */
export async function startBrowserAgent(options: BrowserAgentOptions): Promise<RunningAgent> {
  const { nodeName, retryJoin, peerUrl } = options;
  const own = {
    node_name: nodeName,
    server: false,
    // The path is unused. Setting one makes the agent persist its local registrations.
    data_dir: "/idb",
    bind_addr: "127.0.0.1",
    client_addr: "127.0.0.1",
    ports: { dns: -1, http: -1, https: -1, grpc: -1, grpc_tls: -1, serf_lan: -1, serf_wan: -1 },
    retry_join: retryJoin,
    retry_interval: "2s",
    log_level: "warn",
  };
  const result = buildConfig({
    sources: [
      { name: "the browser", format: "json", text: JSON.stringify(own) },
      { name: "config", format: "json", text: JSON.stringify(options.config ?? {}) },
    ],
    flags: null,
    hostname: nodeName,
    interfaces: null,
  });
  if ("errors" in result) throw new OperationalError("invalid-request", result.errors.join("; "));
  if (result.config.server) throw new OperationalError("unsupported", "a server does not run in a browser");
  const blobs = new IdbBlobs(`proconsul-agent-${nodeName}`);
  const kept = await blobs.read("node-id");
  const nodeId = kept === null ? uuid(crypto.getRandomValues(new Uint8Array(16))) : text(kept);
  if (kept === null) await blobs.write("node-id", utf8(nodeId));
  let running: RunningAgent | null = null;
  const platform = new BrowserPlatform({
    blobs,
    peerUrl,
    logLevel: result.config.logLevel,
    wake: () => running?.wake(),
  });
  running = await startAgent(
    { config: { ...result.config, nodeId }, platform, stopped: () => {} },
    { pools, features, isLean: true },
  );
  // Run any timer that fired while the agent was starting.
  running.wake();
  return running;
}

// `proconsul/node`: everything an agent needs on Node: the platform, durable stores, listeners and configuration.
import { refuseOldNode } from "../start-failure.ts";
import { type EmbeddedAgent, embed, type EmbedOptions } from "./embed.ts";
import { runtime } from "./runtime.ts";

export type { EmbeddedAgent, EmbedOptions } from "./embed.ts";
export { parseAgentFlags } from "../../src/config/agent-flags.ts";
export type { AgentFlags } from "../../src/config/agent-flags.ts";
export { openBlobs } from "./storage/blobs.ts";
export type { ConnectionSettings } from "../../src/cli/connection.ts";
export { loadClientOptions } from "./cli-io.ts";
export { readConfig } from "./config-files.ts";
export { acquireDataDir } from "./storage/data-dir-lock.ts";
export type { DataDirLock, DataDirOptions } from "./storage/data-dir-lock.ts";
export { listenDns, recurse } from "./dns.ts";
export type { DnsHandle, DnsListener, DnsListenOptions } from "./dns-tcp.ts";
export { listenGossip } from "./gossip.ts";
export type { GossipListenOptions } from "./gossip.ts";
export { listenHttp } from "./http.ts";
export type { Handle, HttpListener, HttpListenerOptions } from "./http.ts";
export { openLogStore } from "./storage/log-store.ts";
export type { LogStoreOptions } from "./storage/log-store.ts";
export { main } from "./main.ts";
export { withNodeId } from "./storage/node-id.ts";
export { NodePlatform } from "./platform.ts";
export type { NodePlatformOptions } from "./platform.ts";
export { httpPeers, listenPeers } from "./peers.ts";
export type { PeerListener } from "./call-listener.ts";
export type { PeerHandle } from "./peers.ts";

refuseOldNode();

/** Starts an agent inside this program. @throws OperationalError that explains the problem and the fix */
export const startAgent = (options: EmbedOptions): Promise<EmbeddedAgent> => embed(options, runtime);

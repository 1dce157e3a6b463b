// `proconsul/deno`: everything an agent needs on Deno. The platform, stores and configuration are shared with Node.
export {
  acquireDataDir,
  listenGossip,
  loadClientOptions,
  NodePlatform,
  openBlobs,
  openLogStore,
  parseAgentFlags,
  readConfig,
  withNodeId,
} from "../node/index.ts";
export type {
  AgentFlags,
  ConnectionSettings,
  DataDirLock,
  DataDirOptions,
  DnsHandle,
  DnsListener,
  DnsListenOptions,
  GossipListenOptions,
  Handle,
  HttpListener,
  HttpListenerOptions,
  LogStoreOptions,
  NodePlatformOptions,
  PeerHandle,
  PeerListener,
} from "../node/index.ts";
export { verifiedFetchWithRedirects as verifiedFetch } from "../node/tls/deno-fetch.ts";
export { listenDns, recurse } from "./dns.ts";
export { listenHttp } from "./http.ts";
export { main } from "./main.ts";
export { httpPeers, listenPeers } from "./peers.ts";

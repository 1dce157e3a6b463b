// The recorded data directory of version 0.1.0, and what its agent answered about it.
import { fileURLToPath } from "node:url";

/** The file of the recording. */
export const RECORDING: string = fileURLToPath(new URL("0.1.0-data.json.br", import.meta.url));

export interface Recording {
  /** By path in the data directory, in base64. */
  files: Record<string, string>;
  /** The raw replies, by request path. */
  answers: Record<string, string>;
}

/** The agent's settings: a low snapshot threshold, and a gossip key so that it writes a keyring file. */
export const RECORDED_CONFIG: Record<string, unknown> = {
  node_id: "11111111-2222-3333-4444-555555555555",
  encrypt: "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=",
  raft_snapshot_threshold: 50,
  raft_snapshot_interval: "1s",
};

/** The recorded requests. Every later version must give the same answers. */
export const ASKED: readonly string[] = [
  "/v1/kv/?recurse",
  "/v1/catalog/nodes",
  "/v1/catalog/services",
  "/v1/catalog/service/web",
  "/v1/health/service/db",
  "/v1/health/node/n1",
  "/v1/session/list",
  "/v1/query",
  "/v1/config/service-defaults",
  "/v1/config/proxy-defaults",
  "/v1/operator/autopilot/configuration",
  "/v1/agent/services",
  "/v1/agent/checks",
];

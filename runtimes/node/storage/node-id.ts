// A node's permanent ID. Servers count votes by it, and the catalog uses it to recognize a renamed agent.
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import type { Blobs } from "../../../src/platform.ts";
import { text, utf8, uuid } from "../../../src/util/bytes.ts";

const FILE = "node-id";

/** Returns the configuration with a node ID: the configured one, else the stored one, else a new one. Stores the ID. */
export async function withNodeId(config: AgentConfig, blobs: Blobs): Promise<AgentConfig> {
  const kept = await blobs.read(FILE);
  const nodeId =
    config.nodeId || (kept === null ? uuid(crypto.getRandomValues(new Uint8Array(16))) : text(kept).trim());
  if (kept === null || text(kept).trim() !== nodeId) await blobs.write(FILE, utf8(nodeId));
  return { ...config, nodeId };
}

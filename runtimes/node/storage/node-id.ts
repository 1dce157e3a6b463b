// The id of a node, which it keeps for life: servers count votes by it, and the catalog knows an agent by it when its name is another.
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import type { Blobs } from "../../../src/platform.ts";
import { text, utf8, uuid } from "../../../src/util/bytes.ts";

const FILE = "node-id";

/** The configuration with the node's id: the one that it has, the one kept among the agent's files, or a new one, which is kept. */
export async function withNodeId(config: AgentConfig, blobs: Blobs): Promise<AgentConfig> {
  const kept = await blobs.read(FILE);
  const nodeId =
    config.nodeId || (kept === null ? uuid(crypto.getRandomValues(new Uint8Array(16))) : text(kept).trim());
  if (kept === null || text(kept).trim() !== nodeId) await blobs.write(FILE, utf8(nodeId));
  return { ...config, nodeId };
}

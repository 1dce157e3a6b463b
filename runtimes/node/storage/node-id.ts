// A node's permanent ID. Servers count votes by it, and the catalog uses it to recognize a renamed agent.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import { asciiFileText } from "../../../src/config/file-text.ts";
import type { Blobs } from "../../../src/platform.ts";
import { utf8, uuid } from "../../../src/util/bytes.ts";

const FILE = "node-id";
/** Where Linux identifies the machine. Only root can read the first. */
const HOST_FILES = ["/sys/class/dmi/id/product_uuid", "/etc/machine-id"];

/** Returns the configuration with a node ID: the configured one, else the stored one, else a new one. Stores the ID. */
export async function withNodeId(
  config: AgentConfig,
  blobs: Blobs,
  hostFiles: readonly string[] = HOST_FILES,
): Promise<AgentConfig> {
  const kept = await blobs.read(FILE);
  const nodeId = config.nodeId || (kept === null ? newId(config, hostFiles) : asciiFileText(kept).trim());
  if (kept === null || asciiFileText(kept).trim() !== nodeId) await blobs.write(FILE, utf8(nodeId));
  return { ...config, nodeId };
}

/** Derives the ID from the machine's if that is wanted and possible. Otherwise the ID is random. */
function newId({ disableHostNodeId }: AgentConfig, hostFiles: readonly string[]): string {
  for (const path of disableHostNodeId ? [] : hostFiles) {
    try {
      const id = readFileSync(path, "utf8").trim().toLowerCase();
      // Hash it, because a machine ID is confidential and a node ID is not.
      if (/^[\da-f-]{32,36}$/.test(id)) return uuid(createHash("sha512").update(id).digest().subarray(0, 16));
    } catch {
      // Try the next file.
    }
  }
  return uuid(crypto.getRandomValues(new Uint8Array(16)));
}

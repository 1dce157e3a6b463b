// A throwaway agent in memory. `proconsul plan` rehearses a folder of settings on it, without touching the real
// datacenter.
import { Transport } from "../../src/client/transport.ts";
import type { MemoryAgent } from "../../src/features/stack/types.ts";
import { startEmptyAgent } from "./empty-agent.ts";

/** It makes no request, so the checks of a folder's URLs reach nobody. */
export async function startMemoryAgent(datacenter: string): Promise<MemoryAgent> {
  const token = crypto.randomUUID();
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: token, agent: token } };
  const agent = await startEmptyAgent({
    config: { datacenter, node_name: `rehearsal-${token.slice(0, 8)}`, acl },
    fetch: () => Promise.reject(new Error("a rehearsal makes no requests")),
  });
  return { transport: new Transport({ token, fetch: agent.fetch }), close: () => agent.close() };
}

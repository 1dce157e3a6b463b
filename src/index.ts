// Proconsul's public API: an agent for a custom platform, and its types. Ready-made platforms are in `proconsul/node`,
// `proconsul/bun` and `proconsul/deno`. The typed client is `proconsul/client`.
import { poolConstructors } from "./agent/pool/pool-constructors.ts";
import { type AgentOptions, features } from "./features/all.ts";
import { type RunningAgent, startAgent } from "./running-agent.ts";

export type { AgentOptions } from "./features/all.ts";
export type { StackConfig } from "./features/stack/config-types.ts";
export type { AgentConfig } from "./config/config-types.ts";
export type * from "./platform.ts";
export { OperationalError } from "./types/error.ts";
export type { ErrorCode } from "./types/error.ts";
export type { HttpRequest } from "./http/request.ts";
export type { Reply } from "./http/reply.ts";
export { toResponse } from "./http/reply.ts";
export type { RunningAgent } from "./running-agent.ts";

/** Creates and starts an agent. @throws OperationalError that explains the problem and the fix. */
export function createAgent(options: AgentOptions): Promise<RunningAgent> {
  return startAgent(options, { pools: poolConstructors, features });
}

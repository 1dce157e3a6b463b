// Proconsul's public surface: an agent for a platform of one's own, and the types that it takes. Ready platforms are in
// `proconsul/node`, `proconsul/bun` and `proconsul/deno`; the typed client is `proconsul/client`.
import type { AgentOptions } from "./agent/agent.ts";
import { poolConstructors } from "./agent/pool/pool-constructors.ts";
import { type RunningAgent, startAgent } from "./http/running-agent.ts";

export type { AgentOptions } from "./agent/agent.ts";
export type { AgentConfig } from "./config/config-types.ts";
export type * from "./platform.ts";
export { OperationalError } from "./types/error.ts";
export type { ErrorCode } from "./types/error.ts";
export type { HttpRequest } from "./http/request.ts";
export type { Reply } from "./http/reply.ts";
export { toResponse } from "./http/reply.ts";
export type { RunningAgent } from "./http/running-agent.ts";

/** Makes an agent and starts it. @throws OperationalError that says what is wrong and what to do. */
export function createAgent(options: AgentOptions): Promise<RunningAgent> {
  return startAgent(options, poolConstructors);
}

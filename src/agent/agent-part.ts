// What an agent tells its parts. Its own background work and its features all start and stop in this one way.
import type { AgentConfig } from "../config/config-types.ts";

/** Parts are called in the order in which they were added. A server has more to tell: see server/server-part.ts. */
export interface Part {
  /** Runs before the agent joins its pool. @throws OperationalError to refuse the start. */
  load?(): Promise<void>;
  /** The pool, the server and the local services are running. */
  start?(): void;
  /** Checks a new configuration before any part takes it. Returns the change to make. @throws OperationalError */
  prepareReload?(config: AgentConfig): () => void;
  /** Takes a new configuration. It must not fail. */
  reload?(config: AgentConfig): void;
  /** A server has joined the LAN pool, has left it or has failed. */
  serversChanged?(): void;
  /** The agent is about to stop or leave, and still serves. */
  handOver?(): Promise<void>;
  /** Stops at once. The agent waits for the result at the very end. */
  stop?(): void | Promise<void>;
}

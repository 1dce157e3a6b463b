// Self-registration, for programs that have no local agent to check them. The service reports its health in heartbeats,
// either to a TTL check on the client's agent or directly to the catalog under its own node.
import type { Client } from "./edge.ts";
import type { Clock } from "./clock.ts";
import { asyncDispose, within } from "./clock.ts";
import { ClientError } from "./transport.ts";
import type { CheckStatus, ServiceRegistration } from "./types.ts";

const TTL_MS = 15_000;
const RETRY_MS = 1_000;

/** The service to register, with Consul's field names. */
export interface RegisteredService extends Pick<
  ServiceRegistration,
  "Tags" | "Meta" | "TaggedAddresses" | "Weights" | "EnableTagOverride"
> {
  Name: string;
  /** Defaults to `Name`. Instances on the same agent need distinct ids. */
  ID?: string;
  /** The address at which callers reach the service. Defaults to the agent's or node's address. */
  Address?: string;
  Port?: number;
}

/** Options for keeping the service registered. */
export interface RegisterOptions {
  /** The instance turns critical after this long without a heartbeat. Three are sent per TTL. Default: 15 s. */
  ttlMs?: number;
  /** How long it may stay critical before deregistration. Default: ten TTLs, at least 1 minute (Consul's minimum). */
  forgetMs?: number;
  /** Returns the status for each heartbeat. If it throws, the status is critical. Default: always passing. */
  check?(): CheckStatus | Promise<CheckStatus>;
  /**
   * Registers directly in the catalog under this node. Use it behind a load balancer, where the client has no fixed
   * agent. The catalog has no TTL: heartbeats rewrite the entry and `close` removes it. If the process dies, the entry
   * keeps its last status. The node is marked as external, so that an external monitor can check it.
   */
  node?: { Node: string; Address: string; Meta?: Record<string, string> };
  /** Set to false to turn off background heartbeats and call `beat` yourself, as in a Worker's scheduled event. */
  background?: boolean;
  /** Ends the registration, as `close` does. */
  signal?: AbortSignal;
  /** Called for each failed heartbeat. */
  onError?(error: unknown): void;
}

/** An active service registration. */
export interface Registration extends AsyncDisposable {
  readonly id: string;
  /** The last heartbeat's error, or null if it succeeded. */
  readonly error: unknown;
  /** Sends a heartbeat now, and re-registers if the agent has lost the service. @throws ClientError */
  beat(): Promise<void>;
  /** Stops the heartbeats and deregisters the service. Does not fail if the agent is unreachable. */
  close(): Promise<void>;
}

/** @throws ClientError when the first registration fails. */
export async function register(
  client: Client,
  clock: Clock,
  service: RegisteredService,
  options: RegisterOptions = {},
): Promise<Registration> {
  const { ttlMs = TTL_MS, background = true, signal } = options;
  const id = service.ID ?? service.Name;
  const place = options.node
    ? inCatalog(client, id, service, options.node)
    : atAgent(client, id, service, ttlMs, options);
  const over = new AbortController();
  let error: unknown = null;
  const beat = async (): Promise<void> => {
    let status: CheckStatus = "passing";
    let output = "";
    try {
      status = (await options.check?.()) ?? "passing";
    } catch (failure) {
      status = "critical";
      output = String(failure);
    }
    if (!over.signal.aborted) await within(clock, ttlMs, over.signal, (inner) => place.beat(status, output, inner));
  };
  await beat();
  const beats = async (): Promise<void> => {
    for (;;) {
      await clock.sleep(error === null ? ttlMs / 3 : Math.min(RETRY_MS, ttlMs / 3), over.signal);
      if (over.signal.aborted) return;
      try {
        await beat();
        error = null;
      } catch (failure) {
        if (over.signal.aborted) return;
        error = failure;
        options.onError?.(failure);
      }
    }
  };
  const running = background && beats();
  let closing: Promise<void> | null = null;
  const close = (): Promise<void> => {
    over.abort();
    return (closing ??= Promise.resolve(running)
      .then(() => within(clock, ttlMs, null, place.leave))
      .catch(() => {}));
  };
  if (signal?.aborted) await close();
  signal?.addEventListener("abort", close, { signal: over.signal });
  return {
    id,
    get error() {
      return error;
    },
    beat,
    close,
    [asyncDispose]: close,
  };
}

interface Place {
  beat(status: CheckStatus, output: string, signal: AbortSignal): Promise<void>;
  leave(signal: AbortSignal): Promise<void>;
}

function atAgent(
  { agent }: Client,
  id: string,
  given: RegisteredService,
  ttlMs: number,
  { forgetMs = Math.max(60_000, ttlMs * 10) }: RegisterOptions,
): Place {
  const CheckID = `service:${id}`;
  const Check = { CheckID, TTL: `${ttlMs}ms`, DeregisterCriticalServiceAfter: `${forgetMs}ms` };
  const service = { ...given, ID: id, Check };
  let isRegistered = false;
  return {
    async beat(status, output, signal) {
      const update = (): Promise<void> => agent.updateCheck(CheckID, status, output, { signal });
      try {
        if (isRegistered) return await update();
      } catch (error) {
        // "Unknown check ID": the agent was replaced, or has forgotten the service.
        if (!(error instanceof ClientError) || ![404, 500].includes(error.status)) throw error;
      }
      await agent.registerService(service, { signal });
      isRegistered = true;
      await update();
    },
    leave: (signal) => agent.deregisterService(id, { signal }),
  };
}

function inCatalog(
  { catalog }: Client,
  id: string,
  { Name, ...service }: RegisteredService,
  { Node, Address, Meta }: NonNullable<RegisterOptions["node"]>,
): Place {
  const NodeMeta = { "external-node": "true", ...Meta };
  const Service = { ...service, ID: id, Service: Name };
  return {
    async beat(Status, Output, signal) {
      const Check = { Node, CheckID: `service:${id}`, Name: `Service '${Name}' check`, ServiceID: id, Status, Output };
      // Registering is idempotent, and restores the entry if it was lost.
      await catalog.register({ Node, Address, NodeMeta, Service, Check }, { signal });
    },
    async leave(signal) {
      await catalog.deregister({ Node, ServiceID: id }, { signal });
    },
  };
}

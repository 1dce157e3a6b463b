// Self-registration, for programs that have no local agent to check them. The service reports its health in heartbeats,
// either to a TTL check on the client's agent or directly to the catalog under its own node.
import type { AgentArea } from "./agent.ts";
import type { CatalogArea } from "./catalog.ts";
import type { Clock } from "./clock.ts";
import { asyncDispose, isEdgeRuntime, onAbort, within } from "./clock.ts";
import { RENEW_RETRY_MS } from "./retries-and-timeouts.ts";
import type { ClientError } from "./transport.ts";
import type { CheckStatus, ServiceRegistration } from "./types.ts";

interface RegisteringClient {
  readonly agent: AgentArea;
  readonly catalog: CatalogArea;
}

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
  /**
   * Set to false to turn off background heartbeats and call `beat` yourself, as in a Worker's scheduled event. An edge
   * runtime requires this option. Set it to true there only in a Durable Object that stays awake.
   */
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

/** Registers the service, which is in `open` until it is closed. @throws ClientError when the first heartbeat fails. */
export async function register(
  client: RegisteringClient,
  { sleep }: Clock,
  open: Set<Pick<Registration, "close">>,
  service: RegisteredService,
  options: RegisterOptions = {},
): Promise<Registration> {
  const { ttlMs = 15_000, background, node, signal } = options;
  if (isEdgeRuntime() && !node && background === undefined)
    throw new Error("register() needs background work: use registerUrl(), or set background");
  const id = service.ID ?? service.Name;
  const [report, leave] = node ? inCatalog(client, id, service, node) : atAgent(client, id, service, ttlMs, options);
  const over = new AbortController();
  let error: unknown = null;
  const beat = async (): Promise<void> => {
    let status: CheckStatus = "critical";
    let output = "";
    try {
      status = (await options.check?.()) ?? "passing";
    } catch (failure) {
      output = String(failure);
    }
    if (!over.signal.aborted) await within(sleep, ttlMs, over.signal, (inner) => report(status, output, inner));
  };
  await beat();
  const beats = async (): Promise<void> => {
    for (;;) {
      await sleep(Math.min(error ? RENEW_RETRY_MS : Infinity, ttlMs / 3), over.signal);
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
  const running = background !== false && beats();
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    over.abort();
    open.delete(registration);
    return (closing ??= Promise.resolve(running)
      .then(() => within(sleep, ttlMs, null, leave))
      .catch(() => {}));
  };
  const registration: Registration = {
    id,
    get error() {
      return error;
    },
    beat,
    close,
    [asyncDispose]: close,
  };
  open.add(registration);
  onAbort(signal, close, over.signal);
  await closing;
  return registration;
}

/** How to report a status, and how to deregister. */
type Place = [
  report: (status: CheckStatus, output: string, signal: AbortSignal) => Promise<unknown>,
  leave: (signal: AbortSignal) => Promise<void>,
];

function atAgent(
  { agent }: RegisteringClient,
  ID: string,
  service: RegisteredService,
  ttlMs: number,
  { forgetMs = Math.max(60_000, ttlMs * 10) }: RegisterOptions,
): Place {
  const CheckID = `service:${ID}`;
  const Check = { CheckID, TTL: `${ttlMs}ms`, DeregisterCriticalServiceAfter: `${forgetMs}ms` };
  let isRegistered = false;
  return [
    async (status, output, signal) => {
      const update = (): Promise<void> => agent.updateCheck(CheckID, status, output, { signal });
      try {
        if (isRegistered) return await update();
      } catch (error) {
        // "Unknown check ID": the agent was replaced, or has forgotten the service.
        if (![404, 500].includes((error as ClientError).status)) throw error;
      }
      await agent.registerService({ ...service, ID, Check }, { signal });
      isRegistered = true;
      return update();
    },
    (signal) => agent.deregisterService(ID, { signal }),
  ];
}

function inCatalog(
  { catalog }: RegisteringClient,
  ID: string,
  { Name, ...service }: RegisteredService,
  { Node, Address, Meta }: NonNullable<RegisterOptions["node"]>,
): Place {
  return [
    // Registering is idempotent, and restores the entry if it was lost.
    (Status, Output, signal) =>
      catalog.register(
        {
          Node,
          Address,
          NodeMeta: { "external-node": "true", ...Meta },
          Service: { ...service, ID, Service: Name },
          Check: { Node, CheckID: `service:${ID}`, Name: `Service '${Name}' check`, ServiceID: ID, Status, Output },
        },
        { signal },
      ),
    async (signal) => void (await catalog.deregister({ Node, ServiceID: ID }, { signal })),
  ];
}

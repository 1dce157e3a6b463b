// Self-registration, for programs that have no local agent to check them. The service reports its health in heartbeats,
// either to a TTL check on the client's agent or directly to the catalog under its own node.
import { durationMs } from "../../util/duration.ts";
import type { CatalogArea } from "../api/catalog.ts";
import type { Clock } from "../clock.ts";
import { asyncDispose, isEdgeRuntime, onAbort, within } from "../clock.ts";
import { atAddress } from "../failover/failover.ts";
import { isOutage, report } from "../outage.ts";
import { atAgent } from "./at-agent.ts";
import { givenChecks } from "./given-checks.ts";
import { inCatalog } from "./in-catalog.ts";
import { type MovingPlace, MovingTarget } from "./moving.ts";
import type { RegisteredService, RegistrationTarget } from "./place.ts";
import { addressOf } from "./place.ts";
import { requireSameMachine } from "./same-machine.ts";
import { ANSWER_MS, RENEW_RETRY_MS, START_MS } from "../retries-and-timeouts.ts";
import type { Transport } from "../transport.ts";
import type { CheckStatus, ServiceRegistration } from "../types.ts";

export type { RegisteredService };

interface RegisteringClient {
  readonly transport: Transport;
  readonly catalog: CatalogArea;
  readonly addresses?: readonly string[] | undefined;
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
   * agent. The servers' leader counts the TTL, and an election starts it again. There is no TTL if the instance has
   * neither background heartbeats nor its own `ttlMs`, or in Consul. The node is marked as external.
   */
  node?: { Node: string; Address: string; Meta?: Record<string, string> };
  /**
   * Set to false to turn off background heartbeats and call `beat` yourself, as in a Worker's scheduled event. An edge
   * runtime requires this option. Set it to true there only in a Durable Object that stays awake.
   */
  background?: boolean;
  /**
   * Resolves even if the datacenter is down, after at most 2 s, and registers as soon as it can. `error` is set until
   * then. A refusal, such as a missing permission, is still thrown.
   */
  startAnyway?: boolean;
  /** Deregisters the service, as `close` does. */
  signal?: AbortSignal;
  /** Called for each failed heartbeat. Default: one warning on the console for each outage. */
  onError?(error: unknown): void;
}

/** An active service registration. */
export interface Registration extends AsyncDisposable {
  /** The instance's ID. Unless you set it yourself, it changes if another instance has taken it. */
  readonly id: string;
  /** The last heartbeat's error, or null if it succeeded. */
  readonly error: unknown;
  /** Sends a heartbeat now, and re-registers if the agent has lost the service. @throws ClientError */
  beat(): Promise<void>;
  /** Stops the heartbeats and deregisters the service. Does not fail if the agent is unreachable. */
  close(): Promise<void>;
}

/**
 * Registers the service. Until it is closed, it is in `open` with a name for people.
 * @throws TypeError for fields that nobody would obey
 * @throws ClientError for a missing `Address`, or if the first heartbeat fails (but see `startAnyway`)
 */
export async function register(
  { transport, catalog, addresses = [] }: RegisteringClient,
  { now, sleep, random }: Clock,
  open: Map<Registration, string>,
  given: RegisteredService,
  options: RegisterOptions = {},
): Promise<Registration> {
  const { service, own, others } = givenChecks(given);
  const { background, node, signal, startAnyway, ttlMs: ownTtlMs = msOf(own.TTL) } = options;
  const ttlMs = ownTtlMs ?? 15_000;
  const { forgetMs = msOf(own.DeregisterCriticalServiceAfter) ?? Math.max(60_000, ttlMs * 10) } = options;
  if (isEdgeRuntime() && !node && background === undefined)
    throw new Error("register() needs background work: use registerUrl(), or set background");
  const { Address, Port, Ports, Connect } = service as ServiceRegistration & { Connect?: { SidecarService?: object } };
  if (node && (others.length > 0 || Connect?.SidecarService))
    throw new TypeError(
      "register() with node has no agent to run a Check or a SidecarService: leave node out, or use the option check",
    );
  // Without background work, each isolate or event registers again, and they all share one instance.
  const mark = background === false ? "" : Math.floor(random() * 2 ** 32).toString(36);
  const times = { TTL: durationOf(ttlMs), DeregisterCriticalServiceAfter: durationOf(forgetMs) };
  const copyAt = (agent: Pick<Transport, "ask">): RegistrationTarget =>
    atAgent(agent, service, mark, { ...own, ...times }, others);
  const placeAt = (address: string): MovingPlace => {
    const agent: MovingPlace["agent"] = {
      ask: (sent) => transport.ask({ ...sent, options: atAddress(address, { ...sent.options }) }),
    };
    return { address, agent, copy: copyAt(agent) };
  };
  // An instance that never promised heartbeats must not vanish for want of them.
  const expires = ownTtlMs !== undefined || (background ?? !isEdgeRuntime());
  const entry = {
    ...(own.Name && { Name: own.Name }),
    Notes: own.Notes,
    ...(expires && { Type: "heartbeat", Definition: times }),
  };
  const place: RegistrationTarget = node
    ? inCatalog({ transport, catalog }, service, node, entry, ttlMs)
    : addresses.length > 1
      ? new MovingTarget({
          transport,
          places: addresses.map(placeAt),
          service,
          ttlMs,
          now,
          sleep,
          background: background !== false,
        })
      : copyAt(transport);
  const needsAddress = !node && typeof Address !== "string" && (Port || Ports?.length);
  const located = needsAddress ? requireSameMachine(transport.identity({}).base, service.Name) : undefined;
  const over = new AbortController();
  let error: unknown = null;
  let sentAt = now();
  const beat = async (limitMs = ttlMs): Promise<void> => {
    if (located) await located;
    let status: CheckStatus = "critical";
    let output = "";
    try {
      status = (await within(sleep, Infinity, over.signal, async () => options.check?.())) ?? "passing";
    } catch (failure) {
      output = String(failure);
    }
    if (over.signal.aborted) return;
    sentAt = now();
    await within(sleep, limitMs, over.signal, (inner) => place.report(status, output, inner));
    error = null;
  };
  const failed = (failure: unknown): void => {
    if (over.signal.aborted) return;
    // A refusal that follows an outage is news, since it will not pass by itself.
    const isFirst = !error || (isOutage(error) && !isOutage(failure));
    error = failure;
    report(options.onError, `a heartbeat of ${service.Name}`, failure, isFirst);
  };
  // A request that hangs must not use up the TTL.
  const limitMs = Math.max(ttlMs / 3, Math.min(ttlMs, ANSWER_MS));
  const first = beat(startAnyway ? limitMs : ttlMs);
  const started = within(sleep, startAnyway ? START_MS : Infinity, null, () => first).catch((failure: unknown) => {
    if (!over.signal.aborted && !(startAnyway && isOutage(failure))) throw failure;
    failed(failure);
  });
  const beats = async (): Promise<void> => {
    await Promise.allSettled([started, first]);
    if (background === false) return;
    while (!over.signal.aborted) {
      // The TTL has run since the last heartbeat arrived, however late its reply was.
      const dueAt = sentAt + Math.min(error ? RENEW_RETRY_MS : Infinity, ttlMs / 3);
      const pauseMs = Math.max(0, dueAt - now());
      await (place.pause?.(pauseMs, over.signal) ?? sleep(pauseMs, over.signal));
      await beat(limitMs).catch(failed);
    }
  };
  const running = beats();
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => {
    over.abort();
    open.delete(registration);
    return (closing ??= running
      .then(() => within(sleep, ttlMs, null, (inner) => place.leave(inner)))
      .then(nothing, nothing));
  };
  const registration: Registration = {
    get id() {
      return place.id;
    },
    get error() {
      return error;
    },
    beat: () => beat(),
    close,
    [asyncDispose]: close,
  };
  const address = addressOf(service);
  open.set(registration, address ? `${service.Name} at ${address}` : service.Name);
  onAbort(signal, close, over.signal);
  await started.catch((failure: unknown) => {
    over.abort();
    open.delete(registration);
    throw failure;
  });
  await closing;
  return registration;
}

const msOf = (duration?: string): number | undefined => (duration ? durationMs(duration) : undefined);

const durationOf = (ms: number): string | undefined => (ms < Infinity ? `${ms}ms` : undefined);

const nothing = (): void => {};

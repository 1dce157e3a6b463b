// The application client, small enough for edge runtimes. It needs only `fetch`, and works with both Consul and
// Proconsul. Every uint64 (flags, indexes) is exact: a number up to 2^53, and a bigint above that.
import { budgetOf } from "./budget/budget.ts";
import { queueOf } from "./budget/queue.ts";
import type { Clock } from "./clock.ts";
import { asyncDispose, countingSuspends, either, isEdgeRuntime, systemClock, within } from "./clock.ts";
import type { ClientFetch, TokenSource, TransportOptions } from "./transport.ts";
import { Transport } from "./transport.ts";
import type { AgentArea } from "./api/agent.ts";
import { agentArea } from "./api/agent.ts";
import type { CatalogArea } from "./api/catalog.ts";
import { catalogArea } from "./api/catalog.ts";
import type { HealthArea } from "./api/health.ts";
import { healthArea } from "./api/health.ts";
import type { QueryArea } from "./api/prepared-query.ts";
import { queryArea } from "./api/prepared-query.ts";
import type { SessionArea } from "./api/session.ts";
import { sessionArea } from "./api/session.ts";
import type { StatusArea } from "./api/status.ts";
import { statusArea } from "./api/status.ts";
import type { Txn } from "./api/txn.ts";
import { txnCall } from "./api/txn.ts";
import { failoverOf } from "./failover/failover.ts";
import { keysOf } from "./failover/one-address.ts";
import type { KvArea } from "./kv/kv.ts";
import { kvArea } from "./kv/kv.ts";
import { updater } from "./kv/update.ts";
import type { Leadership, LeadOptions } from "./locks/lead.ts";
import { lead } from "./locks/lead.ts";
import type { Lock, LockOptions, PatientLockOptions } from "./locks/lock.ts";
import { acquireLock } from "./locks/lock.ts";
import { closeWaits, waitsOf } from "./locks/lock-waits.ts";
import type { RegisteredService, RegisterOptions, Registration } from "./registration/registration.ts";
import { register } from "./registration/registration.ts";
import type { UrlServiceOptions } from "./discovery/url-service.ts";
import { registerUrl, sendUrl } from "./discovery/url-service.ts";
import { sharedFeeds } from "./replica/registry.ts";
import type { ReplicaFeedCore } from "./replica/feed.ts";
import type { ClientStorage } from "./replica/storage.ts";
import { CLOSE_MS } from "./retries-and-timeouts.ts";
import type { WatchSource } from "./watch/blocking-watch.ts";
import type { DiscoverOptions, Discovery } from "./discovery/discovery.ts";
import { discover } from "./discovery/discovery.ts";
import { type Optional, withDefaults } from "./with-defaults.ts";

/** Options for `createClient`. */
export interface ClientOptions<Token extends TokenSource = string> extends TransportOptions<Token> {
  /**
   * Failover: the agents of one cluster, in place of `address`. The client uses one until that fails, and repeats calls
   * without writing twice. One entry is enough for a load balancer or a Worker.
   */
  addresses?: readonly string[] | undefined;
  /**
   * How many requests of one kind the process sends at a time. Default: 16 calls, or up to 96 for a distant agent.
   * With `Infinity`, no request waits, not even for an agent that is full.
   */
  concurrency?: number | undefined;
  /**
   * Carries the calls of `discover` to instances at private IP addresses: a `fetch` function, or a binding such as one
   * of Workers VPC. Instances at loopback or link-local addresses are then left out. Requests to the agent use `fetch`.
   */
  network?: ClientFetch | { fetch: ClientFetch } | undefined;
  /** A second-level cache for the data that `discover` and `kv.follow` hold in memory. */
  storage?: ClientStorage;
  /** Keeps work alive after a response. It must serve all requests, as the one from "cloudflare:workers" does. */
  waitUntil?(promise: Promise<unknown>): void;
  /** How to receive changes. Defaults to a stream if the server supports it, and long polling otherwise. */
  watchSource?: WatchSource;
  /** Overrides the runtime's time and randomness. */
  clock?: Optional<Clock>;
}

/**
 * One member per area of the API. Reads return a `Read`, which holds the value and header metadata, or the bare value
 * if the endpoint has no such headers. All methods reject with `ClientError`, or with the signal's reason if aborted.
 */
export interface Client extends AsyncDisposable {
  /**
   * Service discovery with load balancing: tracks a service's healthy instances in memory. The same arguments return
   * the same object.
   */
  discover(service: string, options?: DiscoverOptions): Discovery;
  /**
   * Waits for the distributed lock at `key`, and retries during outages.
   * @throws LockConflict, ClientError, or AbortError at `close`
   */
  lock(key: string, options?: PatientLockOptions): Promise<Lock>;
  /**
   * Waits for the lock at `key`. Returns null if `tryForMs` elapses, the signal aborts or the client closes.
   * @throws LockConflict, ClientError
   */
  lock(key: string, options?: LockOptions): Promise<Lock | null>;
  /**
   * Registers this program as an instance of a service, and keeps it passing with heartbeats.
   * @throws ClientError, or an Error in an edge runtime unless `background` or `node` is set
   */
  register(service: RegisteredService, options?: RegisterOptions): Promise<Registration>;
  /** Stops background watches, registrations, `lead` and waits for locks. A held lock needs its own `release`. */
  close(): Promise<void>;
  /** Keys and values. */
  readonly kv: KvArea;
  /** Registered nodes and services. */
  readonly catalog: CatalogArea;
  /** Instances with their checks. */
  readonly health: HealthArea;
  /** The services and checks of the agent that answers. */
  readonly agent: AgentArea;
  /** Sessions, which own locks. */
  readonly session: SessionArea;
  /** Runs several operations atomically. */
  readonly txn: Txn;
  /** Executes prepared queries. */
  readonly query: QueryArea;
  /** The Raft leader and its peers. */
  readonly status: StatusArea;
  /** Gives access to endpoints that have no method of their own. */
  readonly transport: Transport;
  /**
   * Leader election: runs `work` whenever this process holds the lock at `key`. If leadership is lost or `work` throws,
   * it waits for the lock again. Resolves when `work` returns as the leader, the signal aborts or the client is closed.
   * @throws LockConflict, or ClientError for a refusal such as a missing permission
   */
  lead(key: string, work: (leadership: Leadership) => unknown, options?: LeadOptions): Promise<void>;
  /**
   * Registers a URL as an instance of a service, with an HTTP check that the servers run, or else the agent. It stays
   * until `agent.deregisterService` removes it. Returns its id. @throws ClientError
   */
  registerUrl(name: string, url: string, options?: UrlServiceOptions): Promise<string>;
}

/** Creates a client. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions<TokenSource> = {}): Client {
  return clientWith(discover, options, new Transport(options, queueOf(options), failoverOf(options)));
}

/**
 * Builds a client with the given implementation of `discover`. The plain client and the routing client each pass their
 * own, so a bundle holds only the one that it uses.
 * @param reader the transport through which replicas read
 * @param closing closes what `find` keeps in a feed
 */
export function clientWith<D extends Discovery>(
  find: (...given: Parameters<typeof discover>) => D,
  options: ClientOptions<TokenSource>,
  reader: Transport,
  closing?: (feed: ReplicaFeedCore<unknown>) => unknown,
): Omit<Client, "discover"> & { discover(service: string, options?: DiscoverOptions): D } {
  const failover = failoverOf(options);
  const transport = new Transport(options, queueOf(options), failover, keysOf(options));
  const clock: Clock = withDefaults(systemClock, options.clock);
  // With the real monotonic clock, count the time that the machine was suspended. A test may set its own wall clock
  // forward to a key's deadline, and expects nothing else to age.
  if (clock.now === systemClock.now) clock.now = countingSuspends(clock);
  const { waitUntil, network } = options;
  if (network !== undefined && typeof network !== "function" && typeof network?.fetch !== "function")
    throw new TypeError("network must be a fetch function or a binding, such as env.MACHINES");
  const budget = budgetOf(transport.identity({}).base, options);
  const feeds = sharedFeeds(reader, clock, budget, options);
  const context = { feedOf: feeds.feedOf, clock, waitUntil, network };
  const registrations = new Map<Registration, string>();
  const leads = new Set<Pick<Registration, "close">>();
  const lock = (key: string, given?: LockOptions): Promise<Lock | null> => {
    const sessionName = given?.sessionName ?? [...registrations.values()][0] ?? programName();
    return acquireLock(client, key, { ...withDefaults(clock, given), sessionName });
  };
  let isClosed = false;
  const close = async (): Promise<void> => {
    isClosed = true;
    await Promise.all([
      closeWaits(client.session),
      feeds.close(closing),
      ...[...registrations.keys(), ...leads].map((each) => each.close()),
    ]);
  };
  const urls = new Set<string>();
  const client: ReturnType<typeof clientWith<D>> = {
    discover: (name, given) => find(context, name, given),
    lock: lock as Client["lock"],
    async lead(key, work, given = {}) {
      // A signal to shut down may have come while the program was starting.
      if (isClosed) return;
      const closed = new AbortController();
      const signal = either(closed.signal, given.signal);
      // If gossip could end the session, the next leader might begin while this one still trusts its TTL.
      const done = lead(() => lock(key, { ...given, signal, nodeChecks: [] }), clock, key, work, signal, given.onError);
      const running = {
        close() {
          closed.abort();
          // `work` itself may have called `close`, and would then wait for its own end for ever. So the wait is
          // limited.
          return within(clock.sleep, CLOSE_MS, null, () => done).catch(() => {});
        },
      };
      leads.add(running);
      return done.finally(() => leads.delete(running));
    },
    register: (service, given) =>
      register({ ...client, addresses: failover?.addresses }, clock, registrations, service, given),
    async registerUrl(name, url, given) {
      const id = await registerUrl(sendUrl(transport, !!failover), name, url, given);
      urls.add(id);
      return id;
    },
    close,
    [asyncDispose]: close,
    kv: kvArea(transport, feeds, updater(clock), waitUntil),
    catalog: catalogArea(transport),
    health: healthArea(transport),
    agent: agentArea(transport, urls),
    session: sessionArea(transport),
    txn: txnCall(transport),
    query: queryArea(transport),
    status: statusArea(transport),
    transport,
  };
  Object.assign(waitsOf(client.session), { budget, waitUntil, failsOver: !!failover });
  return client;
}

/**
 * The default name of a lock's session, such as "main.ts, pid 4242", where the runtime has processes. Deno gives both
 * without a permission.
 */
function programName(): string | undefined {
  const { argv, pid } =
    (!isEdgeRuntime() && (globalThis as { process?: { argv?: string[]; pid?: number } }).process) || {};
  return argv?.[1] && `${argv[1].replace(/.*[/\\]/, "")}, pid ${pid}`;
}

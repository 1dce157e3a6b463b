// The application client, small enough for edge runtimes. It needs only `fetch`, and works with both Consul and
// Proconsul. Every uint64 (flags, indexes) is exact: a number up to 2^53, and a bigint above that.
import type { Instance } from "./instance.ts";
import { instanceOf } from "./instance.ts";
import type { AgentArea } from "./agent.ts";
import { agentArea } from "./agent.ts";
import type { CatalogArea } from "./catalog.ts";
import { catalogArea } from "./catalog.ts";
import type { Clock } from "./clock.ts";
import { asyncDispose, systemClock } from "./clock.ts";
import type { DiscoverOptions } from "./discovery.ts";
import { Discovery } from "./discovery.ts";
import type { HealthArea } from "./health.ts";
import { healthArea } from "./health.ts";
import type { KvArea } from "./kv.ts";
import { kvArea } from "./kv.ts";
import type { Lock, LockOptions, PatientLockOptions } from "./lock.ts";
import { acquireLock } from "./lock.ts";
import type { QueryArea } from "./query.ts";
import { queryArea } from "./query.ts";
import type { RegisteredService, RegisterOptions, Registration } from "./registration.ts";
import { register } from "./registration.ts";
import { Replicas } from "./replicas.ts";
import type { SessionArea } from "./session.ts";
import { sessionArea } from "./session.ts";
import type { StatusArea } from "./status.ts";
import { statusArea } from "./status.ts";
import type { ClientStorage } from "./storage.ts";
import { streamsOrPolls } from "./stream.ts";
import type { TransportOptions } from "./transport.ts";
import { segment, Transport } from "./transport.ts";
import type { Txn } from "./txn.ts";
import { txnCall } from "./txn.ts";
import type { ServiceEntry } from "./types.ts";
import type { WatchSource } from "./watch.ts";

/** Options for `createClient`. */
export interface ClientOptions extends TransportOptions {
  /** A second-level cache for the data that `discover` and `kv.follow` hold in memory. */
  storage?: ClientStorage;
  /** Keeps work alive after a response, on runtimes that need it. It can also be passed to each lookup. */
  waitUntil?(promise: Promise<unknown>): void;
  /** How to receive changes. Defaults to a stream if the server supports it, and long polling otherwise. */
  watchSource?: WatchSource;
  /** Overrides the runtime's time and randomness. */
  clock?: Partial<Clock>;
}

/**
 * One member per area of the API. Reads return a `Read`, which holds the value and header metadata, or the bare value
 * if the endpoint has no such headers. All methods reject with `ClientError`, or with the signal's reason if aborted.
 */
export interface Client extends AsyncDisposable {
  /** Tracks a service's healthy instances in memory. The same arguments return the same object. */
  discover(service: string, options?: DiscoverOptions): Discovery;
  /** Waits indefinitely for the lock at `key`. @throws LockConflict, ClientError */
  lock(key: string, options?: PatientLockOptions): Promise<Lock>;
  /**
   * Waits for the lock at `key`. Returns null if `tryForMs` elapses or the signal aborts first.
   * @throws LockConflict, ClientError
   */
  lock(key: string, options?: LockOptions): Promise<Lock | null>;
  /** Registers this program as an instance of a service, and keeps it passing. @throws ClientError */
  register(service: RegisteredService, options?: RegisterOptions): Promise<Registration>;
  /** Stops background watches and registrations. Locks must be released separately. */
  close(): Promise<void>;
  readonly kv: KvArea;
  readonly catalog: CatalogArea;
  readonly health: HealthArea;
  readonly agent: AgentArea;
  readonly session: SessionArea;
  readonly txn: Txn;
  readonly query: QueryArea;
  readonly status: StatusArea;
  /** Gives access to endpoints that have no method of their own. */
  readonly transport: Transport;
}

/** Creates a client. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions = {}): Client {
  const transport = new Transport(options);
  const clock: Clock = { ...systemClock, ...options.clock };
  const { storage, waitUntil, watchSource = streamsOrPolls } = options;
  const replicas = new Replicas(transport, { clock, source: watchSource, storage, waitUntil });
  const discoveries = new Map<string, Discovery>();
  const registrations = new Set<Registration>();
  const close = async (): Promise<void> => {
    await Promise.all([replicas.close(), ...[...registrations].map((registration) => registration.close())]);
  };
  const client: Client = {
    discover(service, given = {}) {
      const question = JSON.stringify([service, given]);
      const known = discoveries.get(question);
      if (known !== undefined) return known;
      const { tag, passing = true } = given;
      const discovery = replicas.open(
        `health/service/${segment(service)}`,
        { passing, tag },
        given,
        {
          empty: [] as readonly Instance[],
          decode: (entries: ServiceEntry[]): readonly Instance[] => entries.map((entry) => instanceOf(entry, given)),
          closed: () => discoveries.delete(question),
        },
        (parts) => new Discovery(service, parts, given),
      );
      discoveries.set(question, discovery);
      return discovery;
    },
    lock: ((key, given) => acquireLock(client, key, { ...clock, ...given })) as Client["lock"],
    async register(service, given) {
      const registration = await register(client, clock, service, given);
      registrations.add(registration);
      return registration;
    },
    close,
    [asyncDispose]: close,
    kv: kvArea(transport, replicas),
    catalog: catalogArea(transport),
    health: healthArea(transport),
    agent: agentArea(transport),
    session: sessionArea(transport),
    txn: txnCall(transport),
    query: queryArea(transport),
    status: statusArea(transport),
    transport,
  };
  return client;
}

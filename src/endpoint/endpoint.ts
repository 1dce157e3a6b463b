// The meaning of a request, however it arrived. A query reads the store, a command becomes one entry of the log, and an
// action works on an agent. Each has a name, so that it can be forwarded, and declares the permissions that it needs.
import type { TokenSecret, Need, Rights } from "../acl/rights.ts";
import type { Author, Command, CommandResult, WriteId } from "../state/command.ts";
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import type { Session } from "../types/records.ts";
import type { Work } from "../util/interruptible-work.ts";
import type { AclPlacement, AclView } from "./acl/server-view.ts";
import type { FederationView } from "./federation-view.ts";
import type { CommandChecks, GatewayRoute } from "./gateway-checks.ts";
import type { LazyList } from "./lazy-list.ts";
import type { ServerGroup } from "./server-group.ts";
import type { WideRead } from "./wide-reads.ts";

/** What every endpoint declares. `rpc/acl-gate.ts` enforces it. `S` is its subject: a store or an agent. */
export interface Guarded<A, R, S> {
  /** Area and verb, such as `kv.get`. */
  readonly name: string;
  /**
   * A server is fenced if it has formed a cluster alone while another cluster counts it as a voter
   * (agent/serving/stray-fence.ts). It serves this endpoint even then, because that concerns the servers themselves, or
   * nobody else can answer.
   */
  readonly ignoresFence?: true | undefined;
  /** A query or command that may compile regular expressions, other than those in its argument `filter`. */
  readonly usesPatterns?: true;
  /** The field of the result that can be a long list, unless the result itself is the list. */
  readonly list?: string;
  /** True if it looks up a single row. Many such queries can then be answered in one turn without a cache. */
  readsOneRow?(args: A): boolean;
  /**
   * For a list whose rows join records of the store: the record that a row is about. A client agent then gets only the
   * rows that have changed (rpc/forward/row-versions.ts).
   */
  readonly recordOf?: (row: never) => object;
  /** The permissions that the token must have, all of them. See also `noToken` and `anyToken`. */
  needs(args: A, subject: S): readonly Need[];
  /** The part of a result that the token may see. Returns `value` itself if nothing is hidden. */
  visible?(value: R, rights: Rights, args: A, subject: S): R;
  /** The result for a token that lacks a permission. By default the request fails with `permission-denied`. */
  denied?(rights: Rights, args: A, subject: S): R;
}

const NO_NEEDS: readonly Need[] = [];

/** The `needs` of a public endpoint. The token is not looked up, so even an unknown one is answered. */
export const noToken = (): readonly Need[] => NO_NEEDS;

/** The `needs` of an endpoint that accepts every valid token, usually because it filters its result. */
export const anyToken = (): readonly Need[] => NO_NEEDS;

/** The `visible` of a query whose `needs` cover its whole result. */
export const everything = <R>(value: R): R => value;

/** Reads the replicated store. It is pure: the same store and arguments give the same answer. */
export interface QueryEndpoint<A, R> extends Guarded<A, R, StateStore> {
  readonly kind: "query";
  /** What a datacenter gateway checks before it accepts a call. */
  readonly gateway: GatewayRoute;
  /** Marks an endpoint that exists only while ACLs are on. */
  readonly acl?: AclPlacement<A>;
  visible(value: R, rights: Rights, args: A, state: StateStore): R;
  /** Whether to tell the client that results were left out. Defaults to true if `visible` returned a copy. */
  isFiltered?(shown: R, whole: R): boolean;
  /**
   * For some rights, `visible` reads more of the store than `run` does, or needs less. This then returns an endpoint
   * that shows them the same, but also depends on the extra topics, or saves the work.
   */
  sourceFor?(rights: Rights): QueryEndpoint<A, R>;
  /**
   * The prefixes under which it scans keys. If the keys are in storage and not in memory, it then scans only what the
   * token may read (`reach.ts`).
   */
  keyPrefixes?(args: A): readonly string[];
  /** A token from the store whose rights apply instead of the request's, or "". Never take it from the arguments. */
  storedToken?(args: A, state: StateStore): TokenSecret;
  /** Runs on one consistent view. @throws OperationalError for invalid arguments. */
  run(state: StateStore, args: A): StoreRead<R>;
  /**
   * Takes the place of `run` and `visible` if there are many rows, and works in steps so that other requests get their
   * turn. A query that grows with the store needs it.
   */
  readonly wide?: WideRead<A, R>;
  /** Takes the place of `wide` if its rows could not be shared, and the caller takes them in pages. Null declines. */
  lazy?(state: StateStore, args: A, rights: Rights): StoreRead<LazyList<R>> | null;
  /** The cache key: requests with equal keys share one answer. Null if the answer should not be cached. */
  key(args: A): string | null;
  /**
   * Marks a query about the past, which the server's `PastReader` answers in place of `run`. Without `after`, that may
   * take long.
   */
  readonly search?: { after?(args: A): number };
}

/** Changes the replicated store through the log. Runs on the leader. */
export interface CommandEndpoint<A, R> extends Guarded<A, R, StateStore> {
  readonly kind: "command";
  /** What a datacenter gateway checks before it accepts a call. */
  readonly gateway: CommandChecks;
  /** Marks an endpoint that exists only while ACLs are on. */
  readonly acl?: AclPlacement<A>;
  /** Only the primary datacenter runs it. `A` then has the fields of `ForPrimary`. */
  readonly isForPrimary?: true;
  /** The command waits for at most one log entry, so it can share a call with others without delaying them. */
  readonly isBatchable?: true;
  /** For a command whose result can grow with the store. */
  readonly wide?: {
    /** False if the result for these arguments is always small. The rest is then not used. */
    applies(args: A): boolean;
    /** Work that refuses too large a result, before anything is written. Null if the result is small. */
    check(state: StateStore, args: A, rights: Rights): Work<unknown> | null;
    /** Builds what the client gets. The command has been applied by now, so this must not refuse it. */
    complete(result: R, rights: Rights): Work<R>;
  };
  /** The command changes nothing, so any server may answer a `stale` request for it. */
  readonly allowsStale?: true;
  /** Running it twice does no harm, so it is retried like a read if there is no reply. */
  readonly isRepeatable?: true;
  /**
   * True for a write that only adds or changes data. Under overload it waits, and is dropped if its client gives up.
   * All others go first, because a lock or a service may depend on them.
   */
  isSheddable?(args: A): boolean;
  /**
   * Declares that it takes an idempotency key (`idempotent.ts`). It reads a result as the `reply` of `prepare` does,
   * and must return an `answer` as it is.
   */
  replay?(result: CommandResult): R;
  /** For a write that takes several commands, each with a key: which one this is. */
  stepOf?(state: StateStore, args: A): "first" | "later" | null;
  /**
   * Checks the arguments against the leader's store and builds the command, or answers without the log. Anything that
   * depends on time or randomness is decided here, so that all servers apply the same thing.
   * @param request absent when one endpoint delegates to another.
   * @throws OperationalError if the request is refused.
   */
  prepare(
    context: PrepareContext,
    args: A,
    request?: {
      readonly token: TokenSecret;
      readonly write: WriteId | null;
      readonly by?: Author | undefined;
      /** The accessor ID of the token. Empty without ACLs. */
      readonly accessor?: string;
    },
  ): Prepared<R>;
}

/** Whether a request may share a call with others. It should neither delay them nor make their reply large. */
export function mayBatch<A>(endpoint: CommandEndpoint<A, unknown> | QueryEndpoint<A, unknown>, args: A): boolean {
  if (endpoint.kind === "command") return endpoint.isBatchable === true && endpoint.wide?.applies(args) !== true;
  const { acl, search, wide, recordOf } = endpoint;
  // Only the changed rows of a list with `recordOf` travel, so its reply is usually small.
  return acl === undefined && search === undefined && (wide === undefined || recordOf !== undefined);
}

/** A command to propose with the function that reads its result, or an answer that needs no log entry. */
export type Prepared<R> =
  | {
      readonly command: Command;
      readonly reply: (result: CommandResult) => R;
      /** Surrounds the proposal, for an endpoint that must know of its commands that the store does not show yet. */
      readonly around?: <T>(propose: () => T | Promise<T>) => Promise<T>;
    }
  /** `isRenewal` keeps it out of the log even with an idempotency key, because a late repeat expires by itself. */
  | { readonly answer: R | Promise<R>; readonly isRenewal?: true };

/** What the leader provides to `prepare`. */
export interface PrepareContext {
  readonly state: StateStore;
  /** The leader's clock, in epoch milliseconds. */
  readonly wallMs: number;
  /** A new random UUID. */
  newId(): string;
  /** True while a lost lock on `key` may not be taken again (Consul's lock delay). */
  lockDelayed(key: string): boolean;
  /** Restarts a session's TTL. False if the session has `StrictTTL`, and its expiry is already in the log. */
  renewSession(session: Session): boolean;
  /** Resolves with `answer` once a quorum has confirmed that this server still leads. */
  confirmed<T>(answer: T): Promise<T>;
  /** Restarts the TTL of a check of type "heartbeat". False if it is missing, or its expiry is already in the log. */
  renewHeartbeat(node: string, checkId: string): boolean;
  /** Reports that there was no room for an idempotency key. */
  keyRefused(): void;
  readonly datacenter: string;
  /** The servers that share the log. */
  readonly group: ServerGroup;
  /** The primary datacenter and the status of replication. */
  readonly federation: FederationView;
  readonly acl: AclView;
  /** The `session_ttl_min` setting. */
  readonly sessionTtlMinMs: number;
}

/** Joins the parts of a cache key, so that different parts never give the same key. */
export const keyOf = (...parts: readonly (string | number | boolean | undefined)[]): string => JSON.stringify(parts);

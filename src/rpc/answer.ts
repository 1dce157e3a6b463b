// The read options of a query, and the type of its answer.
import type { Rights } from "../acl/rights.ts";
import type { StoreRead, WaitIndexes } from "../state/reads/results.ts";
import { listIn, withList } from "../util/list-in-answer.ts";
import type { SharedWork } from "../util/interruptible-work.ts";

/** https://developer.hashicorp.com/consul/api-docs/features/consistency */
export type Consistency = "default" | "stale" | "consistent";

/** The sorts of blocking query, which differ in the changes that wake them. `WaitIndexes` has an index for each. */
export type WaitKind = Exclude<keyof WaitIndexes, "topics">;

/** The index that ends a blocking query of this sort. */
export const decidingIndex = ({ index, waits }: StoreRead<unknown>, kind: WaitKind | undefined): number =>
  waits === undefined || kind === undefined ? index : waits[kind];

/** The read options of a request. */
export interface QueryOptions {
  readonly consistency: Consistency;
  /** Block until the answer's index is higher than this. With 0 the query does not block. */
  readonly index: number;
  /** Asks for Consul's index, and says what ends the wait. Without it, only what the query has read counts. */
  readonly asConsul?: WaitKind | undefined;
  /** The `fingerprint` of the previous answer. The query does not block if the token's rights have changed since. */
  readonly fingerprint?: string | undefined;
  /** How long to block if nothing changes, before jitter. */
  readonly waitMs: number;
  /** A stale read is repeated as a default read if its server has not heard from the leader for longer than this. */
  readonly maxStaleMs?: number;
  /**
   * Registers a function that ends the wait when the client disconnects. Returns a function that removes it.
   * With `isHint`, the function only passes the news on, and the request still ends by itself.
   */
  readonly onGone?: (gone: () => void, isHint?: boolean) => () => void;
  /** Set if a cached answer, which may be out of date, is acceptable. */
  readonly cache?: CacheUse;
  /** Answer for this earlier moment (util/moment.ts). The answer's index is then that of the moment. */
  readonly at?: string;
  /**
   * The caller reads `rest`, so a long list need not be held whole. Not for a cached answer. With "relayed", it takes
   * only the pages of another server, to pass them on.
   */
  readonly takesRest?: boolean | "relayed";
  /** How long to look for a server that answers. The default is `rpc_hold_timeout`. */
  readonly holdMs?: number;
  /** The caller has other servers to ask, so even a stale query stops blocking if this one loses its leader. */
  readonly needsLeader?: boolean;
  /** The caller needs no value if the wait ends without news. See `Answer.isUnchanged`. */
  readonly onlyNews?: boolean;
}

/** The limits of `Cache-Control`: https://developer.hashicorp.com/consul/api-docs/features/caching */
export interface CacheUse {
  /** The maximum age of an answer that is not refreshed in the background. */
  readonly maxAgeMs: number;
  /** The maximum age of an answer while the servers cannot be reached. */
  readonly staleIfErrorMs: number;
}

/** Accepts a cached answer of any age. */
export const ANY_AGE: CacheUse = { maxAgeMs: Infinity, staleIfErrorMs: Infinity };

/** The rows of a list that follow those in the value. They are of the same index, and one caller reads them once. */
export interface Rest {
  /** Some more rows, or none at the end. @throws OperationalError if they can no longer be read. */
  next(): Promise<readonly unknown[]>;
  /** Gives up the remaining rows. */
  close(): void;
}

/** The result of a query. Equal requests share it until the data changes. */
export interface SharedRead<R> {
  readonly read: StoreRead<R> & { readonly rest?: Rest };
  /** True while it may be reused for the same request by the same token. */
  readonly fresh: boolean;
  /** Its approximate size, in the units of `answerWeight`. The default is 1. */
  readonly weight?: number;
  /** Its encodings by form, such as `pretty`. Each is made once, on first use. */
  readonly encodings: Map<string, unknown>;
  /** The store was restored, or the token's rights changed, during the wait. The query ends whatever its index is. */
  readonly replaced?: boolean;
  /** The rights that this agent filtered it for. */
  readonly rights?: Rights;
  /** Identifies the rights that it was filtered for, here or on another agent. */
  readonly fingerprint?: string | undefined;
  /** Something was left out because the token may not see it. */
  readonly isFiltered?: boolean;
  /**
   * Set for a wide read, which has so many rows that its value is built in turns. Asking for the value or `isFiltered`
   * before this work is done does all of it at once.
   */
  readonly work?: SharedWork<unknown> | undefined;
  /** Reports that `encodings` keeps this many more bytes. The cache that holds the answer sets it. */
  grew?: ((bytes: number) => void) | undefined;
  /** Counts one more use in its endpoint's metrics. The server that answers sets it, if there are such metrics. */
  countUse?: ((tookMs: number) => void) | undefined;
}

/** A result that is never reused, because nothing reports when it changes. */
export const unshared = <R>(read: StoreRead<R>, isFiltered = false): SharedRead<R> => ({
  read,
  fresh: false,
  encodings: new Map(),
  isFiltered,
});

/** A copy that is marked as `replaced`. */
export const asReplaced = <R>({ read, isFiltered, fingerprint }: SharedRead<R>): SharedRead<R> => ({
  ...unshared(read, isFiltered),
  fingerprint,
  replaced: true,
});

/** A result, with the facts that the `X-Consul-` headers report. */
export interface Answer<R> {
  readonly shared: SharedRead<R>;
  /** The value of `X-Consul-Index`. It is never 0. */
  readonly index: number;
  readonly knownLeader: boolean;
  readonly lastContactMs: number;
  /** The consistency that was used, if it is not the requested one. */
  readonly consistency?: Consistency;
  /** The age of a cached answer. */
  readonly ageMs?: number;
  /** The query had `onlyNews`, and another server has left out the value. */
  readonly isUnchanged?: boolean;
}

/** False if a blocking query has only timed out. A lower index is news too, because it follows a restore. */
export const isNews = ({ shared, index }: Answer<unknown>, asked: QueryOptions): boolean =>
  shared.replaced === true || index < asked.index || waitIndexOf({ shared, index }, asked.asConsul) > asked.index;

/** The index of an answer that ends a blocking query of this sort. */
export const waitIndexOf = ({ shared, index }: Pick<Answer<unknown>, "shared" | "index">, kind?: WaitKind): number =>
  shared.read.waits === undefined ? index : decidingIndex(shared.read, kind);

/** An answer from the leader, or one that is just as current. */
export function currentAnswer<R>(shared: SharedRead<R>): Answer<R> {
  return { shared, index: Math.max(1, shared.read.index), knownLeader: true, lastContactMs: 0 };
}

/** The first rows and all that follow. It closes the rest. */
export async function allRows(first: readonly unknown[], rest: Rest): Promise<unknown[]> {
  const rows = [...first];
  try {
    for (let page = await rest.next(); page.length > 0; page = await rest.next())
      for (const row of page) rows.push(row);
    return rows;
  } finally {
    rest.close();
  }
}

/** An answer with its rest read, for a caller that cannot use pages after all. */
export async function wholeAnswer<R>(answer: Answer<R>, field: string | undefined): Promise<Answer<R>> {
  const { read, isFiltered } = answer.shared;
  const value = withList(read.value, field, await allRows(listIn(read.value, field)!, read.rest!));
  return { ...answer, shared: unshared({ value, index: read.index, topics: [] }, isFiltered) };
}

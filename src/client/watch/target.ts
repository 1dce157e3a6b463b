// The requests with which one GET can be read and watched.
import type { WatchTarget } from "./blocking-watch.ts";
import { inLane } from "../budget/budget.ts";
import type { Query, Read, ReplicaReadOptions, Transport } from "../transport.ts";
import { queryString } from "../transport.ts";
import type { ReceivedRows } from "./rows.ts";

/** A `WatchTarget`, with what it needs to share connections. */
export interface SharedWatchTarget<T = unknown> extends WatchTarget<T> {
  /** The agent's address. */
  readonly address: string;
  /** Its path and its own parameters. */
  readonly name: string;
  /** Equal for targets with the same datacenter, token and consistency. Absent if it must not share a connection. */
  readonly group?: string;
  /** The program has asked for this watch, so it gets a connection even beyond the usual limit. */
  readonly isPinned?: boolean;
  readonly reload?: ReplicaReadOptions["reload"];
  readonly onProgress?: ReplicaReadOptions["onProgress"];
  /** Takes the `LastContact` of a stream's message. */
  noteLag?(lastContactMs: number | undefined): unknown;
  /** A program's own source reads the bytes itself, so only ours asks for `gzip`. */
  stream?(since: string, signal: AbortSignal, gzip?: boolean): Promise<Response>;
  /** Set by its first watch, so that a later one resumes. */
  rows?: ReceivedRows;
  /** Reads another path with the same datacenter, token and consistency. A 404 gives null. */
  ask(path: string, options: ReplicaReadOptions, query?: Query): Promise<Read<unknown>>;
  /** Opens a stream of several watches in the same way. */
  streamAll(query: Query, options: ReplicaReadOptions): Promise<Response>;
}

/** @param missing the value for a 404 */
export function watchTarget<T>(
  transport: Transport,
  path: string,
  query: Query,
  reads: ReplicaReadOptions,
  missing: T | undefined,
): SharedWatchTarget<T> {
  const { datacenter, token, consistency, background, reload, onProgress, filter, nodeMeta, near } = reads;
  const common = { datacenter, token, consistency, background };
  // A stream has its own limits on silence.
  const open = (at: string, given: Query, options: ReplicaReadOptions): Promise<Response> =>
    transport.send({
      method: "GET",
      path: at,
      query: given,
      options: inLane("reserved", { ...options, silenceMs: Infinity }),
    });
  const get = <R>(at: string, options: ReplicaReadOptions, given?: Query, absent?: R): Promise<Read<R>> =>
    transport.read(
      at,
      inLane(options.index || given?.["index"] ? "reserved" : (options.lane ?? "polls"), options),
      given,
      absent,
    );
  return {
    path,
    address: transport.identity(reads).base.slice(0, -"/v1/".length),
    name: path + queryString(query, { filter, nodeMeta, near }),
    group: JSON.stringify([transport.identity(reads), consistency]),
    reload,
    onProgress,
    noteLag: (lastContactMs) => transport.noteLag(lastContactMs, common),
    read: (options) => get(path, { ...reads, ...options }, query, missing),
    ask: (at, options, given) => get(at, { ...common, ...options }, given, null),
    // Streams cannot sort by distance, and no server streams a discovery chain.
    stream:
      near === undefined && /^(kv|health)\//.test(path)
        ? (since, signal, gzip) =>
            open(`watch/${path}`, { ...query, since: since || undefined, gzip }, { ...reads, signal })
        : undefined,
    streamAll: (given, options) => open("watch", given, { ...common, ...options }),
  };
}

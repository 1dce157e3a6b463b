// The rows of limits on sizes, rates and waits.
import type { RowGroup, SettingRow, RowContext } from "./row.ts";
import { block, computed, duration, int, oneOf, protects, rate, reload, shown, string } from "./row.ts";

const DAY_MS = 86_400_000;

/** How often one cache entry may be fetched: `rate` times per second, after a burst. */
export interface FetchLimit {
  rate: number;
  burst: number;
}

/** Limits. */
export class LimitRows {
  limits: RowGroup<LimitsBlockRows> = block(new LimitsBlockRows());
  // ---- HTTP and limits
  /** The largest value, in bytes. */
  kvMaxValueBytes: SettingRow<number> = int("limits.kv_max_value_size", {
    protects,
    default: 524_288,
    shown: "KVMaxValueSize",
  });
  /** Limits transactions. A body may be twice this size or twice `kv_max_value_size`, whichever is more. */
  txnMaxRequestBytes: SettingRow<number> = int("limits.txn_max_req_len", {
    protects,
    default: 524_288,
    shown: "TxnMaxReqLen",
    // A transaction must be able to write the largest value.
    map: (bytes, { reader }) => Math.max(bytes, reader.number("limits.kv_max_value_size")),
  });
  /** The wait of a blocking query without `?wait`. */
  defaultQueryTimeMs: SettingRow<number> = duration("default_query_time", { default: "300s", shown });
  /** The longest wait of a blocking query. */
  maxQueryTimeMs: SettingRow<number> = duration("max_query_time", { default: "600s", shown });
  /** Makes catalog and health reads stale by default, up to this age. */
  discoveryMaxStaleMs: SettingRow<number> = duration("discovery_max_stale", { shown });
}

class LimitsBlockRows {
  requestLimits: RowGroup<RequestLimitRows> = block(new RequestLimitRows(), "RequestLimits");
  /** The HTTP requests and DNS queries per second that a client agent accepts. -1 means no limit. */
  rpcRate: SettingRow<number> = rate("limits.rpc_rate", { default: -1, reload, shown: "RPCRateLimit" });
  /** The burst allowed above `rpc_rate`. */
  rpcMaxBurst: SettingRow<number> = int("limits.rpc_max_burst", { default: 1000, reload, shown: "RPCMaxBurst" });
  /** Null for no limit. */
  cacheFetch: SettingRow<FetchLimit | null> = computed(cacheFetch, [
    /** How many times per second one cached answer may be refreshed. Default: no limit. */
    rate("cache.entry_fetch_rate", { reload, shown: "Cache.EntryFetchRate" }),
    /** The burst allowed above `entry_fetch_rate`. */
    int("cache.entry_fetch_max_burst", { default: 2, reload, shown: "Cache.EntryFetchMaxBurst" }),
  ]);
  /** The most HTTP connections from one address. */
  httpMaxConnsPerClient: SettingRow<number> = int("limits.http_max_conns_per_client", {
    default: 200,
    reload,
    shown: "HTTPMaxConnsPerClient",
  });
  /** The most connections to the server port from one address. The group's servers are exempt. Default: no limit. */
  rpcMaxConnsPerClient: SettingRow<number> = int("limits.rpc_max_conns_per_client", {
    protects,
    shown: "RPCMaxConnsPerClient",
  });
  /** The largest service or check request to the agent, in bytes. */
  httpRequestBytesMax: SettingRow<number> = int("limits.http_max_request_body_size", {
    protects,
    default: 524_288,
    map: checkSizes,
  });
  /** The time allowed for a TLS handshake. */
  httpsHandshakeTimeoutMs: SettingRow<number> = duration("limits.https_handshake_timeout", {
    default: "5s",
    shown: "HTTPSHandshakeTimeout",
  });
  /**
   * How long a client agent waits for a read or write, on top of `?wait`. By default it waits
   * while the server shows that it is alive, for about five minutes at most.
   */
  rpcClientTimeoutMs: SettingRow<number> = duration("limits.rpc_client_timeout", {
    reload,
    shown: "RPCClientTimeout",
    map: (ms) => Math.min(ms, DAY_MS),
  });
  /**
   * The time allowed for a TLS handshake between agents. The gateway port allows three times as long. 0 means no limit.
   */
  rpcHandshakeTimeoutMs: SettingRow<number> = duration("limits.rpc_handshake_timeout", {
    default: "5s",
    shown: "RPCHandshakeTimeout",
  });
}

class RequestLimitRows {
  /** What happens above the next two rates: `disabled`, `permissive` (allow) or `enforcing` (refuse). */
  mode: SettingRow<"disabled" | "permissive" | "enforcing"> = string("limits.request_limits.mode", {
    default: "disabled",
    reload,
    map: oneOf(["disabled", "permissive", "enforcing"], "limits.request_limits.mode: invalid mode:"),
  });
  /**
   * The reads or writes per second that a server
   * [accepts](../operating/single-agent.md#rate-limits-and-connection-limits). -1 means no
   * limit.
   */
  readRate: SettingRow<number> = rate("limits.request_limits.read_rate", { default: -1, reload, shown });
  /**
   * The reads or writes per second that a server
   * [accepts](../operating/single-agent.md#rate-limits-and-connection-limits). -1 means no
   * limit.
   */
  writeRate: SettingRow<number> = rate("limits.request_limits.write_rate", { default: -1, reload, shown });
}

function cacheFetch({ reader }: RowContext): FetchLimit | null {
  const rate = reader.number("cache.entry_fetch_rate");
  return rate > 0 ? { rate, burst: reader.number("cache.entry_fetch_max_burst") } : null;
}

/** Checks all three sizes, so that their errors stand together. */
function checkSizes(given: number, { reader }: RowContext): number {
  for (const name of ["kv_max_value_size", "txn_max_req_len", "http_max_request_body_size"]) {
    const bytes = reader.number(`limits.${name}`);
    if (bytes < 0) reader.errors.push(`limits.${name} cannot be ${bytes}. Must be greater than or equal to zero`);
  }
  return given;
}

// The client of the command line. It only sends requests, so a command does not load replicas, balancing or heartbeats.
import { type AdminAreas, adminAreas } from "./admin-areas.ts";
import { catalogArea, type CatalogArea } from "./api/catalog.ts";
import { healthArea, type HealthArea } from "./api/health.ts";
import { keysOf } from "./failover/one-address.ts";
import { kvRequests, type KvRequests } from "./kv/requests.ts";
import { kvVerbs, type KvVerbs } from "./kv/verbs.ts";
import { sessionArea, type SessionArea } from "./api/session.ts";
import { statusArea, type StatusArea } from "./api/status.ts";
import { type Carrier, type TokenSource, Transport, type TransportOptions } from "./transport.ts";
import { type Txn, txnCall } from "./api/txn.ts";

/** One member for each area of the API. */
export interface CommandClient extends AdminAreas {
  readonly kv: KvRequests & KvVerbs;
  readonly catalog: CatalogArea;
  readonly health: HealthArea;
  readonly session: SessionArea;
  readonly txn: Txn;
  readonly status: StatusArea;
  readonly transport: Transport;
}

/** Creates a client. This sends no requests. */
export function createClient(options: TransportOptions<TokenSource> = {}, carrier?: Carrier): CommandClient {
  // A command waits for as long as its user does, like those of Consul.
  const transport = new Transport({ silenceMs: Infinity, ...options }, undefined, carrier, keysOf(options));
  return {
    ...adminAreas(transport),
    kv: { ...kvRequests(transport), ...kvVerbs(transport) },
    catalog: catalogArea(transport),
    health: healthArea(transport),
    session: sessionArea(transport),
    txn: txnCall(transport),
    status: statusArea(transport),
    transport,
  };
}

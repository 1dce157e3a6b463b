// The full client, used by the command line. It adds the operator APIs to the client in `app-client.ts`.
import { aclArea, type AclArea } from "./acl.ts";
import { agentAdminArea, type AgentAdminArea } from "./agent-admin.ts";
import type { AgentArea } from "./agent.ts";
import { caArea, type CaArea } from "./ca.ts";
import { changesArea, type ChangesArea } from "./changes.ts";
import { configArea, type ConfigArea } from "./config-entry.ts";
import { coordinateArea, type CoordinateArea } from "./coordinate.ts";
import { type Client as EdgeClient, type ClientOptions, createClient as createEdgeClient } from "./app-client.ts";
import { eventArea, type EventArea } from "./event.ts";
import { intentionArea, type IntentionArea } from "./intention.ts";
import { historyArea, type HistoryArea } from "./history.ts";
import { operatorArea, type OperatorArea } from "./operator.ts";
import { queryAdminArea, type QueryAdminArea } from "./prepared-query-admin.ts";
import type { QueryArea } from "./prepared-query.ts";
import { snapshotArea, type SnapshotArea } from "./snapshot.ts";

/** The `Client` of `proconsul/client`, with one more member for each operator API. */
export interface Client extends EdgeClient {
  readonly agent: AgentArea & AgentAdminArea;
  readonly query: QueryArea & QueryAdminArea;
  readonly acl: AclArea;
  readonly ca: CaArea;
  readonly changes: ChangesArea;
  readonly history: HistoryArea;
  readonly event: EventArea;
  readonly config: ConfigArea;
  readonly intention: IntentionArea;
  readonly operator: OperatorArea;
  readonly snapshot: SnapshotArea;
  readonly coordinate: CoordinateArea;
}

/** Creates a client. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions = {}): Client {
  const client = createEdgeClient(options);
  const { transport } = client;
  return {
    ...client,
    agent: { ...client.agent, ...agentAdminArea(transport) },
    query: { ...client.query, ...queryAdminArea(transport) },
    acl: aclArea(transport),
    ca: caArea(transport),
    changes: changesArea(transport),
    history: historyArea(transport),
    event: eventArea(transport),
    config: configArea(transport),
    intention: intentionArea(transport),
    operator: operatorArea(transport),
    snapshot: snapshotArea(transport),
    coordinate: coordinateArea(transport),
  };
}

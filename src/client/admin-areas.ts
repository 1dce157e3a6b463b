// The operator APIs of a client.
import { aclArea, type AclArea } from "./api/acl.ts";
import { agentAdminArea, type AgentAdminArea } from "./api/agent-admin.ts";
import { agentArea, type AgentArea } from "./api/agent.ts";
import { caArea, type CaArea } from "./api/ca.ts";
import { changesArea, type ChangesArea } from "./api/changes.ts";
import { configArea, type ConfigArea } from "./api/config-entry.ts";
import { coordinateArea, type CoordinateArea } from "./api/coordinate.ts";
import { eventArea, type EventArea } from "./api/event.ts";
import { intentionArea, type IntentionArea } from "./api/intention.ts";
import { historyArea, type HistoryArea } from "./api/history.ts";
import { operatorArea, type OperatorArea } from "./api/operator.ts";
import { queryAdminArea, type QueryAdminArea } from "./api/prepared-query-admin.ts";
import { queryArea, type QueryArea } from "./api/prepared-query.ts";
import { snapshotArea, type SnapshotArea } from "./api/snapshot.ts";
import type { Transport } from "./transport.ts";

/** One member for each operator API. */
export interface AdminAreas {
  readonly agent: AgentArea & AgentAdminArea;
  readonly query: QueryArea & QueryAdminArea;
  readonly event: EventArea;
  readonly config: ConfigArea;
  readonly operator: OperatorArea;
  readonly snapshot: SnapshotArea;
  readonly coordinate: CoordinateArea;
  readonly acl: AclArea;
  readonly ca: CaArea;
  readonly changes: ChangesArea;
  readonly history: HistoryArea;
  readonly intention: IntentionArea;
}

/** Creates the operator methods. */
export function adminAreas(transport: Transport): Required<AdminAreas> {
  return {
    agent: { ...agentArea(transport), ...agentAdminArea(transport) },
    query: { ...queryArea(transport), ...queryAdminArea(transport) },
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

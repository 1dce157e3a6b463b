// What each operation replies with, apart from errors. A plain type is JSON with status 200, and `void` is an empty
// body. One route may serve several operations. A comment on an operation replaces its route's summary.
import type { MetricsSummary } from "../../src/agent/telemetry/metrics-format.ts";
import type * as acl from "../../src/client/api/acl-types.ts";
import type { ExportedService } from "../../src/client/api/config-entry.ts";
import type * as api from "../../src/client/types.ts";
import type { backupStatus } from "../../src/features/backup/status.ts";
import type { CatalogOverview, ListedService } from "../../src/features/page/endpoints/catalog.ts";
import type { uiKeyCounts, uiLocks } from "../../src/features/page/endpoints/keys.ts";
import type { ServiceSummary } from "../../src/features/page/endpoints/service-summary.ts";
import type { sessionExpiry } from "../../src/features/page/endpoints/session-expiry.ts";
import type { AclPreview, TokenListing } from "../../src/types/acl-preview.ts";
import type { AgentFacts } from "../../src/doctor/facts.ts";
import type { JoinPreview } from "../../src/types/join-preview.ts";
import type { QuotaReport } from "../../src/types/usage.ts";
import type { CaConfiguration, CaRoots, LeafCertificate } from "../../src/types/ca.ts";
import type { Intention } from "../../src/types/intention.ts";
import type { AlertRetirement, AlertStatus, AlertTest } from "../../src/types/alerts.ts";
import type { ShownInvitation } from "../../src/types/invitation.ts";
import type { RecoveryFileFacts } from "../../src/doctor/facts.ts";
import type { IssuedRecoveryFile } from "../../src/features/init/keys/recovery-file.ts";
import type { LockOutReport } from "../../src/types/lock-out.ts";
import type { Availability } from "../../src/types/availability.ts";
import type { History, KeyDeletions, UndoPreview } from "../../src/types/journal.ts";
import type { BatchAnswer } from "../../src/types/read-batch.ts";
import type { Restored } from "../../src/types/restore-access.ts";
import type { LeftOut } from "../../src/types/left-out.ts";
import type { MigrationOutcome, MigrationStatus } from "../../src/types/migration.ts";
import type { PreparedQuery, UserMap } from "../../src/types/records.ts";
import type { RouteHealth } from "../../src/types/route-health.ts";
import type {
  XdsClient,
  XdsClientDetail,
  XdsRawJson,
  XdsServiceStatus,
  XdsUnobeyedLists,
} from "../../src/types/xds.ts";
import type * as shown from "./reply-types.ts";

/** A reply with one of these statuses. */
interface Status<Code extends number, Body> {
  code: Code;
  body: Body;
}
/** A body that is not JSON. */
interface Media<Type extends string> {
  type: Type;
}
type Text = Media<"text/plain">;
type Events = Media<"text/event-stream">;
type Missing = Status<404, void>;
/** The result of an endpoint, for routes that reply with it unchanged. */
type ResultOf<E extends { denied?(...args: never[]): unknown }> = ReturnType<NonNullable<E["denied"]>>;
type Created = Record<"ID", string>;

/** The replies, by method and path. */
export interface Replies {
  "GET /v1/agent/self": api.AgentSelf;
  "GET /v1/agent/members": api.AgentMember[];
  "GET /v1/agent/version": Record<
    "SHA" | "BuildDate" | "HumanVersion" | "FIPS" | "ConsulVersion" | "ProconsulVersion",
    string
  >;
  "GET /v1/agent/host": shown.HostInfo;
  "GET /v1/agent/doctor": AgentFacts;
  "GET /v1/operator/quotas": QuotaReport;
  "GET /v1/agent/authority": { Certificate: string };
  "GET /v1/agent/monitor": Text;
  "GET /v1/agent/metrics": MetricsSummary | Text;
  "GET /v1/agent/metrics/stream": MetricsSummary;
  "PUT /v1/agent/maintenance": void;
  "PUT /v1/agent/reload": void;
  "PUT /v1/agent/join/{address}": void;
  "PUT /v1/agent/leave": void;
  "PUT /v1/agent/force-leave/{node}": void;
  "PUT /v1/agent/token/{kind}": void;
  "GET /v1/agent/services": UserMap<api.AgentService>;
  "GET /v1/agent/service/{service}": api.AgentService;
  "PUT /v1/agent/service/register": void;
  "PUT /v1/agent/service/deregister/{service}": void;
  "PUT /v1/agent/service/maintenance/{service}": void;
  "GET /v1/agent/health/service/name/{name}": Status<200 | 404 | 429 | 503, shown.LocalHealth[] | Text>;
  "GET /v1/agent/health/service/id/{service}": Status<200 | 404 | 429 | 503, shown.LocalHealth | Text>;
  "GET /v1/agent/checks": UserMap<api.HealthCheck>;
  "PUT /v1/agent/check/register": void;
  "PUT /v1/agent/check/deregister/{check}": void;
  "PUT /v1/agent/check/pass/{check}": void;
  "PUT /v1/agent/check/warn/{check}": void;
  "PUT /v1/agent/check/fail/{check}": void;
  "PUT /v1/agent/check/update/{check}": void;

  "GET /v1/kv/{key}": shown.KeyEntry[] | string[] | Text | Missing;
  "PUT /v1/kv/{key}": boolean;
  "DELETE /v1/kv/{key}": boolean;
  "PUT /v1/txn": Status<200 | 409, shown.TxnReply>;
  "PUT /v1/session/create": Created;
  "PUT /v1/session/destroy/{session}": true;
  "PUT /v1/session/renew/{session}": api.Session[];
  "GET /v1/session/info/{session}": api.Session[];
  "GET /v1/session/node/{node}": api.Session[];
  "GET /v1/session/list": api.Session[];
  "PUT /v1/event/fire/{name}": shown.FiredEvent;
  "GET /v1/event/list": shown.FiredEvent[];

  "PUT /v1/catalog/register": true;
  "PUT /v1/catalog/deregister": true;
  "PUT /v1/catalog/register-url": void;
  "GET /v1/catalog/datacenters": string[];
  "GET /v1/catalog/nodes": api.Node[];
  "GET /v1/catalog/services": UserMap<string[]>;
  "GET /v1/catalog/service/{service}": api.CatalogService[];
  "GET /v1/catalog/connect/{service}": api.CatalogService[];
  "GET /v1/catalog/node/{node}": api.CatalogNode | null;
  "GET /v1/catalog/node-services/{node}": shown.Nullable<api.CatalogNodeServices, "Node" | "Services">;
  "GET /v1/catalog/gateway-services/{gateway}": shown.GatewayService[];
  "GET /v1/health/node/{node}": api.HealthCheck[];
  "GET /v1/health/checks/{service}": api.HealthCheck[];
  "GET /v1/health/state/{state}": api.HealthCheck[];
  "GET /v1/health/service/{service}": api.ServiceEntry[];
  "GET /v1/health/connect/{service}": api.ServiceEntry[];
  "GET /v1/health/ingress/{service}": api.ServiceEntry[];
  "GET /v1/coordinate/datacenters": api.DatacenterCoordinates[];
  "GET /v1/coordinate/nodes": api.NodeCoordinate[];
  "GET /v1/coordinate/node/{node}": api.NodeCoordinate[] | Missing;
  "PUT /v1/coordinate/update": void;

  "GET /v1/query": PreparedQuery[];
  "POST /v1/query": Created;
  /** Reads a prepared query. */
  "GET /v1/query/{query}": PreparedQuery[];
  /** Runs a prepared query, by ID or name. */
  "GET /v1/query/{query}/execute": api.QueryResult & shown.ReadFields & { PeerName: string };
  /** Shows the query that a name resolves to, with its template filled in. */
  "GET /v1/query/{query}/explain": { Query: PreparedQuery } & shown.ReadFields;
  "PUT /v1/query/{query}": void;
  "DELETE /v1/query/{query}": void;

  "PUT /v1/config": boolean;
  /** Lists the configuration entries of a kind. */
  "GET /v1/config/{kind}": api.ConfigEntry[];
  /** Reads a configuration entry. */
  "GET /v1/config/{kind}/{name}": api.ConfigEntry;
  "DELETE /v1/config/{kind}/{name}": boolean | UserMap<never>;

  "GET /v1/batch": BatchAnswer[];
  "GET /v1/status/leader": string;
  "GET /v1/status/peers": string[];
  "GET /v1/status/ready": boolean;
  "GET /v1/snapshot": Media<"application/x-gzip">;
  "PUT /v1/snapshot": void | { LeftOut: LeftOut[] };
  "PUT /v1/snapshot/restore": Restored;
  "GET /v1/operator/raft/configuration": api.RaftConfiguration;
  "DELETE /v1/operator/raft/peer": void;
  "POST /v1/operator/raft/transfer-leader": { Success: boolean };
  "GET /v1/operator/raft/recovery": api.RaftRecoveryPlan;
  "PUT /v1/operator/raft/recovery": api.RaftRecoveryPlan;
  "PUT /v1/operator/raft/keep": void;
  "GET /v1/operator/autopilot/configuration": api.AutopilotConfiguration;
  "PUT /v1/operator/autopilot/configuration": boolean;
  "GET /v1/operator/autopilot/health": Status<200 | 429, shown.AutopilotHealth>;
  "GET /v1/operator/autopilot/state": api.AutopilotState;
  "GET /v1/operator/usage": shown.UsageReport;
  "GET /v1/operator/keyring": api.KeyringResponse[];
  "POST /v1/operator/keyring": void;
  "PUT /v1/operator/keyring": void;
  "DELETE /v1/operator/keyring": void;
  "GET /v1/operator/replication": api.ReplicationStatus;
  "GET /v1/operator/primary": api.PrimaryStatus | api.PrimaryMovePlan;
  "PUT /v1/operator/primary": api.PrimaryMove;
  "GET /v1/operator/primary/follow": JoinPreview;
  "PUT /v1/operator/primary/follow": JoinPreview;
  "GET /v1/alerts": AlertStatus;
  "PUT /v1/alerts/retire/{service}": AlertRetirement;
  "PUT /v1/alerts/test/{receiver}": AlertTest;
  "PUT /v1/operator/invitation": ShownInvitation & Record<"Invitation", string>;
  "PUT /v1/operator/invitations/worker": Record<"ID" | "Invitation", string>;
  "GET /v1/operator/invitations": ShownInvitation[];
  "DELETE /v1/operator/invitation/{invitation}": true;
  "PUT /v1/operator/lock-out": LockOutReport;
  "GET /v1/operator/recovery-file": RecoveryFileFacts;
  "PUT /v1/operator/recovery-file": IssuedRecoveryFile;
  "PUT /v1/operator/recovery-file/saved": true;
  "GET /v1/operator/backup": Status<200 | 429, ResultOf<typeof backupStatus>>;
  "GET /v1/operator/migration": MigrationStatus;
  "PUT /v1/operator/migration/copy": MigrationOutcome;
  "PUT /v1/operator/migration/front": MigrationOutcome;
  "PUT /v1/operator/migration/switch": MigrationOutcome;
  "PUT /v1/operator/migration/back": MigrationOutcome;
  "PUT /v1/operator/migration/finish": MigrationOutcome;

  "PUT /v1/acl/bootstrap": acl.AclToken & Created;
  "POST /v1/acl/login": acl.AclToken;
  "POST /v1/acl/logout": true;
  "POST /v1/acl/explain": acl.AclExplanation[];
  "GET /v1/acl/replication": acl.AclReplication;
  "GET /v1/acl/tokens": acl.AclToken[];
  "PUT /v1/acl/token": acl.AclToken;
  "GET /v1/acl/token/self": acl.AclToken;
  "GET /v1/acl/token/{token}":
    | acl.AclToken
    | (acl.AclExpandedToken & Record<`NamespaceDefault${"Policy" | "Role"}IDs`, null>);
  /** Updates a token. */
  "PUT /v1/acl/token/{token}": acl.AclToken;
  /** Copies a token. Only the body's Description is used. */
  "PUT /v1/acl/token/{token}/clone": acl.AclToken;
  "DELETE /v1/acl/token/{token}": true;
  "GET /v1/acl/policies": shown.Nullable<Omit<acl.AclPolicy, "Rules">, "Datacenters">[];
  "GET /v1/acl/roles": acl.AclRole[];
  "GET /v1/acl/binding-rules": acl.AclBindingRule[];
  "GET /v1/acl/auth-methods": Omit<acl.AclAuthMethod, "Config">[];
  "GET /v1/acl/policy/name/{policy}": acl.AclPolicy;
  "GET /v1/acl/role/name/{role}": acl.AclRole;
  "GET /v1/acl/policy/{policy}": acl.AclPolicy;
  "PUT /v1/acl/policy": acl.AclPolicy;
  "PUT /v1/acl/policy/{policy}": acl.AclPolicy;
  "DELETE /v1/acl/policy/{policy}": true;
  "GET /v1/acl/role/{role}": acl.AclRole;
  "PUT /v1/acl/role": acl.AclRole;
  "PUT /v1/acl/role/{role}": acl.AclRole;
  "DELETE /v1/acl/role/{role}": true;
  "GET /v1/acl/binding-rule/{rule}": acl.AclBindingRule;
  "PUT /v1/acl/binding-rule": acl.AclBindingRule;
  "PUT /v1/acl/binding-rule/{rule}": acl.AclBindingRule;
  "DELETE /v1/acl/binding-rule/{rule}": true;
  "GET /v1/acl/auth-method/{method}": acl.AclAuthMethod;
  "PUT /v1/acl/auth-method": acl.AclAuthMethod;
  "PUT /v1/acl/auth-method/{method}": acl.AclAuthMethod;
  "DELETE /v1/acl/auth-method/{method}": true;
  "GET /v1/acl/templated-policies": UserMap<acl.AclTemplate>;
  "GET /v1/acl/templated-policy/name/{policy}": acl.AclTemplate;
  "POST /v1/acl/templated-policy/preview/{policy}": acl.AclPolicy;

  "GET /v1/connect/ca/roots": CaRoots | Media<"application/pem-certificate-chain">;
  "GET /v1/connect/ca/configuration": CaConfiguration;
  "PUT /v1/connect/ca/configuration": void;
  "GET /v1/agent/connect/ca/roots": CaRoots;
  "GET /v1/agent/connect/ca/leaf/{service}": LeafCertificate;
  "POST /v1/agent/connect/authorize": { Authorized: boolean; Reason: string };
  "GET /v1/connect/intentions": Intention[];
  "POST /v1/connect/intentions": Created;
  "GET /v1/connect/intentions/match": UserMap<Intention[]>;
  "GET /v1/connect/intentions/check": { Allowed: boolean };
  "GET /v1/connect/intentions/exact": Intention;
  "GET /v1/connect/intentions/{intention}": Intention;
  "PUT /v1/connect/intentions/exact": true;
  "PUT /v1/connect/intentions/{intention}": Created;
  "DELETE /v1/connect/intentions/exact": true;
  "DELETE /v1/connect/intentions/{intention}": true;
  "GET /v1/agent/xds/clients": XdsClient[];
  "GET /v1/agent/xds/client/{client}": XdsClientDetail;
  "GET /v1/agent/xds/raw-json/{proxy}": XdsRawJson;
  "GET /v1/xds/service/{service}": XdsServiceStatus;
  "GET /v1/xds/unobeyed": XdsUnobeyedLists;
  "GET /v1/routes/health": RouteHealth;
  "POST /v3/discovery:endpoints":
    | { version_info: string; type_url: string; resources: UserMap<unknown>[] }
    | Status<304, void>;
  "GET /v1/discovery-chain/{service}": { Chain: shown.DiscoveryChain };
  "POST /v1/discovery-chain/{service}": { Chain: shown.DiscoveryChain };
  "GET /v1/peerings": never[];
  "GET /v1/imported-services": never[];
  "GET /v1/exported-services": ExportedService[];

  "GET /v1/watch": Events | Text;
  "GET /v1/watch/kv/{key}": Events;
  "GET /v1/watch/health/service/{service}": Events;
  "GET /v1/watch/health/state/{state}": Events;
  "GET /v1/watch/health/since": Events;
  "GET /v1/watch/catalog/nodes": Events;
  "GET /v1/watch/catalog/services": Events;
  "GET /v1/watch/session/list": Events;
  "GET /v1/watch/internal/ui/services": Events;
  "GET /v1/watch/internal/ui/nodes": Events;
  "GET /v1/watch/internal/ui/locks": Events;
  "GET /v1/watch/routes/health": Events;
  "GET /v1/history": History;
  "GET /v1/history/kv/{key}": History;
  "GET /v1/history/health/service/{service}": History;
  "GET /v1/history/catalog/node/{node}": History;
  "GET /v1/history/config/{entry}": History;
  "GET /v1/history/session/{session}": History;
  "GET /v1/history/availability/{service}": Availability;
  "DELETE /v1/history/kv/{key}": true;
  "GET /v1/history/deleted/kv/{key}": KeyDeletions;
  "GET /v1/history/undo/kv/{key}": UndoPreview;
  "PUT /v1/history/undo/kv/{key}": boolean;
  "PUT /v1/history/undo/restore": boolean;
  "GET /v1/watch/changes": Events;

  "GET /v1/internal/ui/self": shown.PageSettings;
  "GET /v1/internal/ui/metrics-proxy/{path}": Media<"*/*">;
  "GET /debug/pprof/{profile}": Media<"application/octet-stream"> | Text;
  "GET /v1/internal/ui/key-counts": ResultOf<typeof uiKeyCounts>;
  "GET /v1/internal/ui/acl-tokens": TokenListing;
  "POST /v1/internal/ui/acl-preview": AclPreview;
  "GET /v1/internal/ui/locks": ResultOf<typeof uiLocks>;
  "GET /v1/internal/ui/session-expiry": ResultOf<typeof sessionExpiry>["rows"];
  "GET /v1/internal/ui/nodes": shown.NodeDetails[];
  "GET /v1/internal/ui/node/{node}": shown.NodeDetails | Missing;
  "GET /v1/internal/ui/services": shown.Summary<ListedService>[];
  "GET /v1/internal/ui/catalog-overview": CatalogOverview;
  "GET /v1/internal/ui/exported-services": never[];
  "GET /v1/internal/ui/gateway-services-nodes/{gateway}": shown.Summary<ServiceSummary>[];
  "GET /v1/internal/ui/gateway-intentions/{gateway}": Intention[];
  "GET /v1/internal/ui/service-topology/{service}": shown.Topology;
  "GET /v1/internal/rpc/methods": string[];
  "GET /v1/internal/federation-states": never[];
  "GET /v1/internal/federation-states/mesh-gateways": UserMap<never>;
  "GET /v1/internal/federation-state/{datacenter}": Status<404, Text>;
  "POST /v1/internal/acl/authorize": (acl.AclNeed & { Allow: boolean })[];
  "PUT /v1/internal/service-virtual-ip": {
    Found: boolean;
    UnassignedFrom: { ServiceName: { Name: string }; Peer: string }[];
  };
  "GET /v1/openapi.json": UserMap<unknown>;
}

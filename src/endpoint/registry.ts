// Lists the queries and commands that can be forwarded, and converts their results to plain data.
import * as centralConfig from "../features/mesh/endpoints/central-config.ts";
import * as mesh from "../features/mesh/endpoints/chains-and-exports.ts";
import * as configEntry from "../features/mesh/endpoints/config-entry.ts";
import * as gateways from "../features/mesh/endpoints/gateways.ts";
import * as intentionWrite from "../features/mesh/endpoints/intention-write.ts";
import * as intention from "../features/mesh/endpoints/intention.ts";
import * as peering from "../features/mesh/endpoints/peering.ts";
import * as virtualIp from "../features/mesh/endpoints/virtual-ip.ts";
import * as ui from "../features/page/endpoints/catalog.ts";
import * as uiKeys from "../features/page/endpoints/keys.ts";
import * as uiMesh from "../features/page/endpoints/topology.ts";
import type { Usage } from "../state/read.ts";
import * as aclPolicies from "./acl/policies.ts";
import * as aclReplication from "./acl/replication.ts";
import * as aclTokenReads from "./acl/token-reads.ts";
import * as aclTokenWrites from "./acl/token-writes.ts";
import * as catalog from "./catalog.ts";
import * as coordinate from "./coordinate.ts";
import type { CommandEndpoint, QueryEndpoint } from "./endpoint.ts";
import * as federation from "./federation.ts";
import * as health from "./health.ts";
import * as kvFeed from "./kv-feed.ts";
import * as kv from "./kv.ts";
import * as operator from "./operator.ts";
import * as queryFailover from "./query-failover.ts";
import * as query from "./query.ts";
import * as session from "./session.ts";
import * as txn from "./txn.ts";

/** Any query or command. */
type StoreEndpoint = QueryEndpoint<unknown, unknown> | CommandEndpoint<unknown, unknown>;

/** How an endpoint's value becomes plain data and comes back from it. */
export interface ValueForm {
  pack(value: unknown): unknown;
  unpack(packed: unknown): unknown;
}

const isEndpoint = (value: unknown): value is StoreEndpoint =>
  typeof value === "object" && value !== null && "kind" in value && "name" in value;

const areas: readonly object[] = [
  aclPolicies,
  aclReplication,
  aclTokenReads,
  aclTokenWrites,
  catalog,
  centralConfig,
  configEntry,
  coordinate,
  federation,
  gateways,
  health,
  intention,
  intentionWrite,
  kv,
  kvFeed,
  mesh,
  operator,
  peering,
  query,
  queryFailover,
  session,
  txn,
  ui,
  uiKeys,
  uiMesh,
  virtualIp,
];

/** The queries and commands that these modules export. */
export const endpointsIn = (...modules: readonly object[]): StoreEndpoint[] =>
  modules.flatMap((module) => Object.values(module) as unknown[]).filter(isEndpoint);

/** Those of the core. */
export const storeEndpoints: readonly StoreEndpoint[] = endpointsIn(...areas);

type Rows = (readonly [string, unknown])[];
const rows = (map: ReadonlyMap<string, unknown>): Rows => [...map];

const forms: ReadonlyMap<string, ValueForm> = new Map<string, ValueForm>([
  [
    catalog.catalogServices.name,
    { pack: (value) => rows(value as ReadonlyMap<string, unknown>), unpack: (packed) => new Map(packed as Rows) },
  ],
  [
    operator.operatorUsage.name,
    {
      pack: (value) => {
        const { connectServiceInstances, configEntries, ...counts } = value as Usage;
        return {
          ...counts,
          connectServiceInstances: rows(connectServiceInstances),
          configEntries: rows(configEntries),
        };
      },
      unpack: (packed) => {
        const usage = packed as Omit<Usage, "connectServiceInstances" | "configEntries"> &
          Record<"connectServiceInstances" | "configEntries", Rows>;
        return {
          ...usage,
          connectServiceInstances: new Map(usage.connectServiceInstances),
          configEntries: new Map(usage.configEntries),
        };
      },
    },
  ],
]);

const asIs: ValueForm = { pack: (value) => value, unpack: (packed) => packed };

/** The form of an endpoint's value; most are plain data already. */
export const valueForm = (name: string): ValueForm => forms.get(name) ?? asIs;

/** True if an endpoint's result travels as it is, so that a page of its list can be used alone. */
export const travelsAsIs = (name: string): boolean => !forms.has(name);

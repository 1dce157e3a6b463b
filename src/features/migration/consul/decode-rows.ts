// Decodes Consul's catalog, key, session and query records into rows. A field that an older Consul lacks is zero.
import { lenientProxy, proxyRecord } from "../../../config/definitions/proxy-definition.ts";
import { checkDefinition } from "../../../endpoint/check-definition.ts";
import { sameData } from "../../../state/deep-equal.ts";
import { defaultPort } from "../../../types/default-port.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type {
  AutopilotConfig,
  HealthCheck,
  KVEntry,
  Node,
  NodeCoordinate,
  NodeService,
  PreparedQuery,
  Session,
} from "../../../types/records.ts";
import { CHECK_FIELDS, NODE_FIELDS, SERVICE_FIELDS } from "../../../util/catalog-fields.ts";
import {
  bool,
  type Decoder,
  duration,
  float,
  int,
  list,
  map,
  mapped,
  nullable,
  object,
  string,
  uint64,
  withDefault,
} from "../../../util/decode-json.ts";
import { toUserMap } from "../../../util/user-map.ts";
import { binary, indexes } from "./go-types.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "Consul's keys have none" }>;

const texts = nullable(list(string));
const textMap = nullable(map(string));

/** The node of a registration. Its indexes are 0 in the snapshots of old versions. */
export const nodeRow: Decoder<Node> = object({ ...NODE_FIELDS, ...indexes }, { aliases: { Meta: ["NodeMeta"] } });

const storedService: Decoder<NodeService> = object({
  Node: string,
  ...SERVICE_FIELDS,
  Weights: withDefault(SERVICE_FIELDS.Weights, { Passing: 1, Warning: 1 }),
  Proxy: mapped(lenientProxy(), proxyRecord),
  Connect: mapped(object({ Native: bool }), ({ Native }) => toUserMap<unknown>(Native ? [["Native", true]] : [])),
  PeerName: string,
  ...indexes,
});

/** A service instance, in a snapshot or in an agent's data directory. Its `Node` is "". */
export const serviceRow: Decoder<NodeService> = mapped(storedService, (row) => ({ ...row, Port: defaultPort(row) }));

/** A health check, in a snapshot or in an agent's data directory. */
export const checkRow: Decoder<HealthCheck> = object({ ...CHECK_FIELDS, Definition: checkDefinition, ...indexes });

/** A key or a tombstone. */
export const keyRow: Decoder<KVEntry> = mapped(
  object({ LockIndex: uint64, Key: string, Flags: uint64, Value: binary, Session: string, ...indexes }),
  (entry) => {
    const { LockIndex, Key, Flags, Value, CreateIndex, ModifyIndex } = entry;
    return entry.Session === "" ? { LockIndex, Key, Flags, Value, CreateIndex, ModifyIndex } : entry;
  },
);

/** A session. */
export const sessionRow: Decoder<Session> = mapped(
  object({
    ID: string,
    Name: string,
    Node: string,
    LockDelay: mapped(duration, (ns) => Math.max(0, Math.min(ns, Number.MAX_SAFE_INTEGER))),
    Behavior: mapped(string, (behavior) => (behavior === "delete" ? "delete" : "release")),
    TTL: string,
    Checks: list(string),
    NodeChecks: texts,
    ServiceChecks: nullable(list(object({ ID: string, Namespace: string }))),
    ...indexes,
  }),
  ({ Checks, ...session }) => {
    // The leader's timers rely on TTLs that parse.
    duration(session.TTL, "TTL");
    return Checks.length === 0 || sameData(Checks, session.NodeChecks) ? session : { ...session, Checks };
  },
);

/** A prepared query. */
export const queryRow: Decoder<PreparedQuery> = object({
  ID: string,
  Name: string,
  Session: string,
  Token: string,
  Template: object({ Type: string, Regexp: string, RemoveEmptyTags: bool }),
  Service: object({
    Service: string,
    SamenessGroup: string,
    Failover: object({
      NearestN: int,
      Datacenters: texts,
      Targets: nullable(list(object({ Peer: string, Datacenter: string }))),
    }),
    OnlyPassing: bool,
    IgnoreCheckIDs: texts,
    Near: string,
    Tags: texts,
    NodeMeta: textMap,
    ServiceMeta: textMap,
    Connect: bool,
    Peer: string,
  }),
  DNS: object({ TTL: string }),
  ...indexes,
});

/** A node's coordinate. */
export const coordinateRow: Decoder<NodeCoordinate> = object({
  Node: string,
  Segment: string,
  Coord: object({ Vec: list(float), Error: float, Adjustment: float, Height: float }),
});

/** The autopilot configuration. */
export const autopilotRow: Decoder<AutopilotConfig> = object({
  CleanupDeadServers: bool,
  LastContactThreshold: duration,
  MaxTrailingLogs: int,
  MinQuorum: int,
  ServerStabilizationTime: duration,
  ...indexes,
});

/** The Enterprise fields of the autopilot configuration, which only a higher format version stores. */
export const autopilotEnterprise: Decoder<Partial<AutopilotConfig>> = object({
  RedundancyZoneTag: string,
  DisableUpgradeMigration: bool,
  UpgradeVersionTag: string,
});

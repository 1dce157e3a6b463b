// Checks the form of a command before it is proposed. Commands are built from data that other agents and datacenters
// send, and an entry that cannot be applied would stop every server, again on each restart. Only types are checked
// here; the endpoint and `apply` check the values. A field added in a later version must be `optional`, because older
// agents do not send it.

import { OperationalError } from "../types/error.ts";
import type {
  AutopilotConfig,
  Coordinate,
  HealthCheck,
  Node,
  NodeCoordinate,
  NodeService,
  PreparedQuery,
  Primary,
  Session,
} from "../types/records.ts";
import {
  anyMap,
  bytes,
  type Fields,
  flag,
  type Form,
  integer,
  list,
  map,
  nullable,
  number,
  oneOf,
  optional,
  record,
  text,
  uint64,
} from "../util/shape-check.ts";
import type {
  Action,
  Command,
  ConfigDelete,
  ConfigEntryInput,
  ConfigSet,
  KVReplicate,
  KVVersion,
  LockSeen,
  TxnOperation,
  Unindexed,
} from "./command.ts";

const texts = nullable(list(text));
const textMap = nullable(map(text));
const seen = optional(record<LockSeen>({ lockIndex: uint64, holder: optional(text) }));
const put = { key: text, value: bytes, flags: uint64 };

/** The form of a node in a command. */
export const node: Form<Unindexed<Node>> = record<Unindexed<Node>>({
  ID: text,
  Node: text,
  Address: text,
  Datacenter: text,
  TaggedAddresses: textMap,
  Meta: textMap,
});

/** The form of a service instance in a command. */
export const service: Form<Unindexed<NodeService>> = record<Unindexed<NodeService>>({
  Node: text,
  Kind: text,
  ID: text,
  Service: text,
  Tags: list(text),
  Address: text,
  TaggedAddresses: nullable(map(record({ Address: text, Port: integer }))),
  Meta: textMap,
  Port: integer,
  Ports: nullable(list(record({ Name: text, Port: integer, Default: flag }))),
  SocketPath: text,
  Weights: record({ Passing: integer, Warning: integer }),
  EnableTagOverride: flag,
  Proxy: anyMap,
  Connect: anyMap,
  Locality: textMap,
  PeerName: text,
});

/** The form of a check in a command. */
export const check: Form<Unindexed<HealthCheck>> = record<Unindexed<HealthCheck>>({
  Node: text,
  CheckID: text,
  Name: text,
  Status: text,
  Notes: text,
  Output: text,
  ServiceID: text,
  ServiceName: text,
  ServiceTags: list(text),
  Type: text,
  Interval: text,
  Timeout: text,
  ExposedPort: integer,
  Definition: anyMap,
});

/** The form of a session in a command. */
export const session: Form<Unindexed<Session>> = record<Unindexed<Session>>({
  ID: text,
  Name: text,
  Node: text,
  LockDelay: integer,
  Behavior: text,
  TTL: text,
  Checks: optional(list(text)),
  NodeChecks: texts,
  ServiceChecks: nullable(list(record({ ID: text, Namespace: text }))),
});

/** The form of a prepared query in a command. */
export const query: Form<Unindexed<PreparedQuery>> = record<Unindexed<PreparedQuery>>({
  ID: text,
  Name: text,
  Session: text,
  Token: text,
  Template: record({ Type: text, Regexp: text, RemoveEmptyTags: flag }),
  Service: record<PreparedQuery["Service"]>({
    Service: text,
    SamenessGroup: text,
    Failover: record<PreparedQuery["Service"]["Failover"]>({
      NearestN: integer,
      Datacenters: texts,
      Targets: nullable(list(record({ Peer: text, Datacenter: text }))),
    }),
    OnlyPassing: flag,
    IgnoreCheckIDs: texts,
    Near: text,
    Tags: texts,
    NodeMeta: textMap,
    ServiceMeta: textMap,
    Connect: flag,
    Peer: text,
  }),
  DNS: record({ TTL: text }),
});

/** The form of a reference to the primary datacenter. */
export const primary: Form<Primary> = record<Primary>({ Datacenter: text, Epoch: integer, From: text, Family: text });

/** The form of a node's coordinate. */
export const coordinate: Form<NodeCoordinate> = record<NodeCoordinate>({
  Node: text,
  Segment: text,
  Coord: record<Coordinate>({ Vec: list(number), Error: number, Adjustment: number, Height: number }),
});

/** The form of the autopilot configuration in a command. */
export const autopilot: Form<Unindexed<AutopilotConfig>> = record<Unindexed<AutopilotConfig>>({
  CleanupDeadServers: flag,
  LastContactThreshold: number,
  MaxTrailingLogs: integer,
  MinQuorum: integer,
  ServerStabilizationTime: number,
});

const configSet: Fields<Omit<ConfigSet, "type">> = {
  // The other fields depend on the kind.
  entry: record<Pick<ConfigEntryInput, "Kind" | "Name">>({ Kind: text, Name: text }),
  cas: nullable(uint64),
};
const configDelete: Fields<Omit<ConfigDelete, "type">> = { kind: text, name: text, cas: nullable(uint64) };

const operation = oneOf<TxnOperation, "kind">("kind", {
  kv: { ...put, verb: text, index: uint64, session: text, seen },
  node: { verb: text, node, index: uint64 },
  service: { verb: text, service, index: uint64 },
  check: { verb: text, check, index: uint64 },
});

const form: Form<Action> = oneOf<Action, "type">("type", {
  "kv.set": put,
  "kv.cas": { ...put, index: uint64 },
  "kv.lock": { ...put, session: text, seen },
  "kv.unlock": { ...put, session: text },
  "kv.delete": { key: text },
  "kv.delete-cas": { key: text, index: uint64 },
  "kv.delete-tree": { prefix: text, limit: optional(integer) },
  "catalog.register": { node, service: nullable(service), checks: list(check), skipNodeUpdate: flag },
  "catalog.deregister": { node: text, serviceId: text, checkId: text },
  "session.create": { session },
  "session.destroy": { id: text },
  "query.set": { query },
  "query.delete": { id: text },
  "config.set": configSet,
  "config.delete": configDelete,
  "coordinate.update": { updates: list(coordinate) },
  "autopilot.set": { config: autopilot, cas: nullable(uint64) },
  txn: { operations: list(operation) },
  "tombstone.reap": { index: integer, limit: optional(integer) },
  "federation.set": {
    datacenter: text,
    storeId: optional(text),
    primary: optional(primary),
    rules: optional(list(record({ From: text, Prefix: text, ToPrefix: text, Mode: text }))),
  },
  replicate: {
    epoch: integer,
    commands: list(
      oneOf<ConfigSet | ConfigDelete, "type">("type", { "config.set": configSet, "config.delete": configDelete }),
    ),
    primary: nullable(primary),
  },
  "kv.replicate": {
    link: text,
    on: integer,
    position: record<KVReplicate["position"]>({
      Identity: text,
      Phase: text,
      Index: integer,
      After: text,
      Via: list(text),
    }),
    versions: list(
      record<KVVersion>({
        Key: text,
        Value: nullable(bytes),
        Flags: uint64,
        Ms: number,
        Origin: text,
        Seen: nullable(map(number)),
      }),
    ),
  },
  "kv.forget": { beforeMs: number },
  "level.set": { level: integer },
});

/**
 * The level that introduced each command. Level 1 commands (version 0.1.0) are not listed. Neither is `level.set`,
 * which is proposed before the level rises.
 */
export const SINCE: Map<Action["type"], number> = new Map();

/**
 * Checks that every server can apply a command.
 * @param level the group's level. A server stops at a command that it does not know, again on each restart.
 * @throws OperationalError `invalid-request`, naming the field, if the command is malformed; `refused` if it needs a
 * higher level.
 */
export function checkCommand(command: Command, level: number): void {
  if ((SINCE.get(command.type) ?? 1) > level)
    throw new OperationalError(
      "refused",
      `some servers of this datacenter run a version that does not know ${command.type}: upgrade all of them first`,
    );
  const flaw = form(command);
  if (flaw === null) return;
  throw new OperationalError(
    "invalid-request",
    `malformed command ${command.type}: field ${flaw} is missing or of the wrong type`,
  );
}

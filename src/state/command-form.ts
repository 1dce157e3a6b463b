// Checks the form of a command before it is proposed. Commands are built from data that other agents and datacenters
// send, and an entry that cannot be applied would stop every server, again on each restart. Only types are checked
// here; the endpoint and `apply` check the values. A field added in a later version must be `optional`, because older
// agents do not send it.

import { OperationalError } from "../types/error.ts";
import type { ConfigEntryInput } from "../types/records.ts";
import {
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
import { ACL_COMMAND_FIELDS } from "./acl/command-form.ts";
import type { Action, Command } from "./command.ts";
import type { ConfigDelete, ConfigSet } from "./config-entry.ts";
import { copiedRowForm } from "./fence.ts";
import type { KVReplicate, KVVersion } from "./kv-replicate.ts";
import type { LockSeen } from "./kv.ts";
import { autopilotForm } from "./tables/autopilot.ts";
import { caForm } from "./tables/ca.ts";
import { checkForm } from "./tables/checks.ts";
import { coordinateForm } from "./tables/coordinates.ts";
import { primaryForm } from "./tables/federation.ts";
import { migration } from "./tables/migration.ts";
import { nodeForm } from "./tables/nodes.ts";
import { queryForm } from "./tables/queries.ts";
import { serviceForm } from "./tables/services.ts";
import { sessionForm } from "./tables/sessions.ts";
import { cidrForm } from "./tables/virtual-ip-range.ts";
import type { TxnOperation } from "./txn.ts";

const seen = optional(record<LockSeen>({ lockIndex: uint64, holder: optional(text) }));
const put = { key: text, value: bytes, flags: uint64 };

const configSet: Fields<Omit<ConfigSet, "type">> = {
  // The other fields depend on the kind.
  entry: record<Pick<ConfigEntryInput, "Kind" | "Name">>({ Kind: text, Name: text }),
  cas: nullable(uint64),
};
const configDelete: Fields<Omit<ConfigDelete, "type">> = { kind: text, name: text, cas: nullable(uint64) };

const operation = oneOf<TxnOperation, "kind">("kind", {
  kv: { ...put, verb: text, index: uint64, session: text, seen },
  node: { verb: text, node: nodeForm, index: uint64 },
  service: { verb: text, service: serviceForm, index: uint64 },
  check: { verb: text, check: checkForm, index: uint64 },
});

const form: Form<Action> = oneOf<Action, "type">("type", {
  "kv.set": put,
  "kv.cas": { ...put, index: uint64 },
  "kv.lock": { ...put, session: text, seen },
  "kv.unlock": { ...put, session: text },
  "kv.delete": { key: text },
  "kv.delete-cas": { key: text, index: uint64 },
  "kv.delete-tree": { prefix: text, limit: optional(integer) },
  "catalog.register": { node: nodeForm, service: nullable(serviceForm), checks: list(checkForm), skipNodeUpdate: flag },
  "catalog.deregister": { node: text, serviceId: text, checkId: text },
  "session.create": { session: sessionForm },
  "session.destroy": { id: text },
  "query.set": { query: queryForm },
  "query.delete": { id: text },
  "config.set": configSet,
  "config.delete": configDelete,
  "coordinate.update": { updates: list(coordinateForm) },
  "autopilot.set": { config: autopilotForm, cas: nullable(uint64) },
  txn: { operations: list(operation) },
  "tombstone.reap": { index: integer, limit: optional(integer) },
  "federation.set": {
    datacenter: text,
    storeId: optional(text),
    primary: optional(primaryForm),
    rules: optional(list(record({ From: text, Prefix: text, ToPrefix: text, Mode: text }))),
  },
  replicate: {
    epoch: integer,
    commands: list(
      oneOf<ConfigSet | ConfigDelete, "type">("type", { "config.set": configSet, "config.delete": configDelete }),
    ),
    primary: nullable(primaryForm),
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
  "migration.set": { epoch: integer, record: migration.form, minIndex: integer, raisesIndexes: flag },
  "migration.copy": { epoch: integer, rows: list(copiedRowForm), minIndex: integer },
  "timeline.start": { id: text },
  ...ACL_COMMAND_FIELDS,
  "virtual-ip.start": { cidr: cidrForm },
  "virtual-ip.assign": { service: text, addresses: list(text) },
  "ca.set": { authority: caForm, cas: integer },
});

/**
 * The level that introduced each command. Level 1 commands (version 0.1.0) are not listed. Neither is `level.set`,
 * which is proposed before the level rises.
 */
export const SINCE: Map<Action["type"], number> = new Map(
  [
    ...Object.keys(ACL_COMMAND_FIELDS),
    "ca.set",
    "migration.set",
    "migration.copy",
    "timeline.start",
    "virtual-ip.start",
    "virtual-ip.assign",
  ].map((type) => [type as Action["type"], 2]),
);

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

// The table of all settings, and the keys that it declares. A "row" of it is a property of a class in `settings/`,
// which declares a field of `AgentConfig` with its keys, types and defaults. DESIGN.md says how to add a setting.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file
import type { KeySpec } from "./key-spec.ts";
import { AccessControlRows } from "./settings/acl-history-audit.ts";
import { ClusterRows } from "./settings/backup-witness-gateways.ts";
import { DnsRows } from "./settings/dns.ts";
import { GossipRows } from "./settings/gossip-and-join.ts";
import { HttpRows } from "./settings/http-and-ui.ts";
import { ignoredRows } from "./settings/ignored.ts";
import { LimitRows } from "./settings/limits.ts";
import { LogRows } from "./settings/logs-and-metrics.ts";
import { MeshRows } from "./settings/mesh-and-ca.ts";
import { NodeRows } from "./settings/node-and-ports.ts";
import { ServerRows } from "./settings/raft-autopilot-timings.ts";
import { ServiceRows } from "./settings/services-and-checks.ts";
import { TlsRows } from "./settings/tls.ts";
import { type NamedRows, keysOf, type ReadableKey } from "./settings/row.ts";

export type { KeySpec, KeyType, Support } from "./key-spec.ts";

/** The rows of all areas. */
export interface AgentRows
  extends
    NodeRows,
    DnsRows,
    HttpRows,
    LogRows,
    LimitRows,
    ServerRows,
    GossipRows,
    ClusterRows,
    ServiceRows,
    AccessControlRows,
    TlsRows,
    MeshRows {}

/** The top-level fields. Errors and warnings are reported in this order. */
export const agentFields: NamedRows = [
  NodeRows,
  DnsRows,
  HttpRows,
  LogRows,
  LimitRows,
  ServerRows,
  GossipRows,
  ClusterRows,
  ServiceRows,
  AccessControlRows,
  TlsRows,
  MeshRows,
].flatMap((Rows) => Object.entries(new Rows()));

const keys = keysOf([...agentFields.map(([, row]) => row), ...ignoredRows]);

/** All keys, by path. */
export const configKeys: ReadonlyMap<string, ReadableKey> = new Map(keys.map((key) => [key.path, key]));

/** The paths of all blocks, that is, every dotted prefix of a key. */
export const configBlocks: ReadonlySet<string> = blocksOf(keys);

function blocksOf(all: readonly KeySpec[]): Set<string> {
  const blocks = new Set<string>();
  for (const { path } of all)
    for (let dot = path.indexOf("."); dot !== -1; dot = path.indexOf(".", dot + 1)) blocks.add(path.slice(0, dot));
  return blocks;
}

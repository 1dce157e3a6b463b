// Topics: what a query read, said as strings, so that it can be woken by exactly the changes of what it read. Each topic
// has an index, the index of the last change that touched it (index-table.ts; for keys and prefixes kv.ts).
// Finer than Consul, whose fallback for what is missing is the whole table's index: here nothing wakes without need.

import type { NodeService } from "../types/records.ts";
import { fold } from "./key.ts";

/** Prefix of the topics of one key. */
export const KV_TOPIC = "kv:";
/** Prefix of the topics of one KV prefix. `topicsOf` never gives one: whoever waits is matched by the changed key. */
export const KV_PREFIX_TOPIC = "kv-prefix:";

/** One KV key. */
export function kvTopic(key: string): string {
  return KV_TOPIC + key;
}
/** Every KV key that begins with `prefix`. */
export function kvPrefixTopic(prefix: string): string {
  return KV_PREFIX_TOPIC + prefix;
}
/** All coordinates. */
export const COORDINATES_TOPIC = "coordinates";

/** A node's record and its services: what /v1/catalog/node/:node shows. */
export function nodeTopic(node: string): string {
  return "node:" + fold(node);
}
/** All that /v1/catalog/service, /v1/health/service and /v1/health/checks show of one service. */
export function serviceTopic(service: string): string {
  return "service:" + fold(service);
}
/** The same of the instances that connect to one service: its proxies, or itself when it is native. */
export function connectTopic(service: string): string {
  return "connect:" + fold(service);
}

/** The service that an instance lets others connect to: its own when native, the proxied one of a proxy; else null. */
export function connectTarget(service: NodeService): string | null {
  if (service.Kind === "connect-proxy") {
    const destination = service.Proxy["DestinationServiceName"];
    return typeof destination === "string" && destination !== "" ? destination : null;
  }
  return service.Connect["Native"] === true ? service.Service : null;
}

/** The topics whose answers one instance is in. */
export function instanceTopics(service: NodeService): string[] {
  const target = connectTarget(service);
  return target === null ? [serviceTopic(service.Service)] : [serviceTopic(service.Service), connectTopic(target)];
}

/** Part of a change to a node or check. */
export interface AffectsServices {
  /** The topics (`service:…`, `connect:…`) of the services whose answers include the row. */
  concerns: readonly string[];
}

// A topic is a string that names the data a query read, so that only changes to that data wake the query. Each topic
// has the index of the last change that touched it (index-table.ts; tables/kv.ts for keys and prefixes). This is finer
// than Consul, which uses the whole table's index for a missing row.
// This file has the topics that tables share with each other or with other code. The rest are in their table's file.

import type { NodeService } from "../types/records.ts";
import { fold } from "./row-key.ts";

/** The topic of a key starts with this. */
export const KV_TOPIC = "kv:";
/** The topic of a KV prefix starts with this. Only the deletion of a large tree touches one itself. */
export const KV_PREFIX_TOPIC = "kv-prefix:";

/** One KV key. */
export function kvTopic(key: string): string {
  return KV_TOPIC + key;
}
/** Every KV key that begins with `prefix`. */
export function kvPrefixTopic(prefix: string): string {
  return KV_PREFIX_TOPIC + prefix;
}

const PART = "part:";

/**
 * The rows of a wider topic that a lookup finds, such as the intentions from one source. A part has no index of its
 * own, so nothing is stored for it: it reports the index of the whole, but wakes only for its own rows. A change that
 * touches a part must also touch the whole, whose name has no space.
 */
export function partOf(whole: string, name: string): string {
  return `${PART}${whole} ${name}`;
}
/** The topic whose index this one reports. That is the topic itself, unless it is a part. */
export function wholeOf(topic: string): string {
  return topic.startsWith(PART) ? topic.slice(PART.length, topic.indexOf(" ")) : topic;
}

/** All coordinates. */
export const COORDINATES_TOPIC = "coordinates";

/** A node's record and its services: what /v1/catalog/node/:node shows. */
export function nodeTopic(node: string): string {
  return "node:" + fold(node);
}
/** One service, as /v1/catalog/service, /v1/health/service and /v1/health/checks show it. */
export function serviceTopic(service: string): string {
  return "service:" + fold(service);
}
/** Like `serviceTopic`, for a service's Connect proxies and Connect-native instances. */
export function connectTopic(service: string): string {
  return "connect:" + fold(service);
}

/**
 * The service that an instance accepts Connect traffic for. This is the destination of a proxy, or the instance's own
 * service if it is Connect-native. Null for other instances.
 */
export function connectTarget(service: Pick<NodeService, "Kind" | "Service" | "Proxy" | "Connect">): string | null {
  if (service.Kind === "connect-proxy") {
    const destination = service.Proxy["DestinationServiceName"];
    return typeof destination === "string" && destination !== "" ? destination : null;
  }
  return service.Connect["Native"] === true ? service.Service : null;
}

/** The topics whose answers include this instance. */
export function instanceTopics(service: NodeService): string[] {
  const target = connectTarget(service);
  return target === null ? [serviceTopic(service.Service)] : [serviceTopic(service.Service), connectTopic(target)];
}

/** Part of a change to a node or check. */
export interface AffectsServices {
  /** The topics (`service:…`, `connect:…`) of the services whose answers include the row. */
  concerns: readonly string[];
}

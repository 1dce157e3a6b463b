// An "offer" is all that one xDS stream could be sent at present: the encoded resources ("items"), and what is known
// about the names that have none. The feed makes it, and the stream decides what to send, and when.
import { finish, type Work } from "../../../util/interruptible-work.ts";
import type { EnvoyJson, XdsResource, ResourceKind } from "./resources/source.ts";

/** The kinds of resources, in the order in which they are sent. */
export const KINDS: readonly ResourceKind[] = ["secret", "cluster", "endpoints", "listener", "route", "extension"];

/** One value for each kind of resource. */
export type ByKind<T> = Readonly<Record<ResourceKind, T>>;

/** Makes one value for each kind. */
export const byKind = <T>(make: (kind: ResourceKind) => T): ByKind<T> => ({
  secret: make("secret"),
  cluster: make("cluster"),
  endpoints: make("endpoints"),
  listener: make("listener"),
  route: make("route"),
  extension: make("extension"),
});

/** Names a resource. */
export interface Reference {
  readonly kind: ResourceKind;
  readonly name: string;
}

/** An encoded resource. All streams that get it share the object. */
export interface Item extends Reference {
  /** 52 bits of a hash of `bytes`. */
  readonly hash: number;
  readonly bytes: Uint8Array;
  /** Its body as text, which takes much less memory than the objects. */
  readonly json: string;
  /** Whether a failed read has left it empty. `XdsResource` says how the two flags differ. */
  readonly isStandIn: boolean;
  readonly isIncomplete: boolean;
  /** The resources that it names. */
  readonly uses: readonly Reference[];
}

/** False if it is missing, or if a failed read has shaped it. */
export const isReal = (item: Item | undefined): item is Item =>
  item !== undefined && !item.isStandIn && !item.isIncomplete;

/** Everything that is built for one stream. A name that it does not mention is still loading. */
export interface Offer {
  readonly items: ByKind<ReadonlyMap<string, Item>>;
  /** Listeners and clusters without an item. They do not exist or may not be read, or else their source is broken. */
  readonly lacking: readonly (Reference & { readonly why: "absent" | "broken" })[];
  /** Whether `items` answers a wildcard. With "missing", the client has no proxy, but may get one later. */
  readonly whole: "loading" | "known" | "missing";
  /** Endpoints whose reads fail, so that they may be out of date. */
  readonly behind?: ReadonlySet<string>;
  /** The kinds of which it has an earlier version, because the newest leads to a cluster that cannot be read yet. */
  readonly withheld?: ReadonlySet<ResourceKind>;
  /** Ends the version of the listeners, which the client hands to its next stream. See drain.ts. */
  readonly listenerNote?: string;
}

const VALUES_A_ROW = 64;

/** The resources that a resource names. */
export const usesOf = (resource: XdsResource): Reference[] => finish(usesInSteps(resource));

/** Like `usesOf`. */
export function* usesInSteps({ kind, name, body }: XdsResource): Work<Reference[]> {
  if (kind !== "cluster" && kind !== "listener" && kind !== "route") return [];
  const found = new Map<string, Reference>();
  const add = (used: ResourceKind, usedName: unknown): void => {
    if (typeof usedName === "string") found.set(`${used} ${usedName}`, { kind: used, name: usedName });
  };
  const left: unknown[] = [body];
  for (let count = 1; left.length > 0; count++) {
    if (count % VALUES_A_ROW === 0) yield 1;
    const value = left.pop();
    if (typeof value !== "object" || value === null) continue;
    const fields = value as EnvoyJson;
    add("cluster", fields["cluster"]);
    add("route", fields["route_config_name"]);
    if (fields["sds_config"] !== undefined) add("secret", fields["name"]);
    if (fields["config_discovery"] !== undefined) add("extension", fields["name"]);
    const weighted = fields["weighted_clusters"] as { clusters?: EnvoyJson[] } | undefined;
    for (const each of weighted?.clusters ?? []) add("cluster", each["name"]);
    for (const inner of Object.values(fields).reverse()) left.push(inner);
  }
  const eds = body["eds_cluster_config"] as EnvoyJson | undefined;
  if (eds !== undefined) add("endpoints", eds["service_name"] ?? name);
  return [...found.values()];
}

// Converts a health entry into the address and metadata needed to call a service instance.
import type { ServiceEntry, UserMap } from "./types.ts";

/** The address and metadata of one instance. */
export interface Instance {
  /** A unique key, made of the node name and the service id. */
  readonly key: string;
  readonly id: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  /** Scheme, address and port: "http://10.0.0.1:8080". */
  readonly url: string;
  readonly tags: readonly string[];
  readonly meta: Readonly<UserMap>;
  /** "" if the instance has no zone. */
  readonly zone: string;
  /** The instance's relative share of the load: its Consul weight for its current health. */
  readonly weight: number;
  /** The full entry from the API. */
  readonly entry: ServiceEntry;
}

/** Options for deriving an instance's address from its entry. */
export interface InstanceOptions {
  /** Defaults to the service's `scheme` metadata, or else "https" for port 443 and "http" for other ports. */
  scheme?: "http" | "https";
  /** The tagged address to prefer, such as "wan". */
  addressTag?: string;
  /** The metadata key that holds the zone. Default: "zone". */
  zoneMeta?: string;
}

/** Converts a health entry to an `Instance`. */
export function instanceOf(entry: ServiceEntry, options: InstanceOptions): Instance {
  const { Node, Service, Checks } = entry;
  const { addressTag = "", zoneMeta = "zone" } = options;
  const tagged = Service.TaggedAddresses?.[addressTag];
  const address = tagged?.Address || Service.Address || Node.TaggedAddresses?.[addressTag] || Node.Address;
  const port = tagged?.Port || Service.Port;
  const meta = Service.Meta ?? {};
  const scheme = options.scheme ?? (meta.scheme || (port === 443 ? "https" : "http"));
  const host = address.includes(":") && !address.startsWith("[") ? `[${address}]` : address;
  const { Passing = 1, Warning = 1 } = Service.Weights ?? {};
  const { Locality } = Service as { Locality?: { Zone?: string } | null };
  return {
    key: `${Node.Node}/${Service.ID}`,
    id: Service.ID,
    node: Node.Node,
    address,
    port,
    url: `${scheme}://${host}${port === 0 ? "" : `:${port}`}`,
    tags: Service.Tags ?? [],
    meta,
    zone: Locality?.Zone || meta[zoneMeta] || Node.Meta?.[zoneMeta] || "",
    weight: Math.max(0.01, Checks.every(({ Status }) => Status === "passing") ? Passing : Warning),
    entry,
  };
}

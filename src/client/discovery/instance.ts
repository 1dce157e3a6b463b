// Converts a health entry into the address and metadata needed to call a service instance.
import type { ServiceEntry, UserMap } from "../types.ts";

/** The address and metadata of one instance. */
export interface Instance {
  /** A unique key, made of the node name and the service id. */
  readonly key: string;
  readonly id: string;
  readonly node: string;
  readonly address: string;
  readonly port: number;
  /** Scheme, address, port and base path: "http://10.0.0.1:8080" or "https://api.example.com:443/v2". */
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

/** The scheme, host, port and path of a URL. */
export const URL_PARTS: RegExp = /^(https?):\/\/(\[.*?\]|[^\s:/?#@]+):?(\d*)(\/[^\s?#]*)?$/;

/** The path with a leading slash. */
export function rooted(path: string): string {
  return path.replace(/^\/?/, "/");
}

/** Converts a health entry to an `Instance`. */
export function instanceOf(entry: ServiceEntry, options: InstanceOptions): Instance {
  const { Node, Service, Checks } = entry;
  const { addressTag = "", zoneMeta = "zone" } = options;
  const tagged = Service.TaggedAddresses?.[addressTag];
  const given = tagged?.Address || Service.Address || Node.TaggedAddresses?.[addressTag] || Node.Address;
  const meta = Service.Meta ?? {};
  // Consul accepts any text as an address, and some people register a URL.
  const [, urlScheme, address = given, urlPort, path = meta.base_path ?? ""] = URL_PARTS.exec(given) ?? [];
  const port = Number(urlPort) || tagged?.Port || Service.Port;
  const scheme = options.scheme ?? (urlScheme || meta.scheme || (port === 443 ? "https" : "http"));
  const host = /^(?!\[).*:/.test(address) ? `[${address}]` : address;
  const { Passing = 1, Warning = 1 } = Service.Weights ?? {};
  return {
    key: `${Node.Node}/${Service.ID}`,
    id: Service.ID,
    node: Node.Node,
    address,
    port,
    url: `${scheme}://${host}${port ? `:${port}` : ""}${rooted(path).replace(/\/$/, "")}`,
    tags: Service.Tags ?? [],
    meta,
    zone: Service.Locality?.Zone || meta[zoneMeta] || Node.Meta?.[zoneMeta] || "",
    weight: Math.max(0.01, Checks.every((check) => check.Status === "passing") ? Passing : Warning),
    entry,
  };
}

// The largest config entry of each kind that a server accepts. They all concern one service, so their lists multiply.
import { CONFIG_ENTRY_KINDS, type ConfigEntryKind } from "../../../src/types/config-entry-kinds.ts";

/** The service that the entries are about. It is also the name of each gateway, route and certificate. */
export const BIG = "big";
/** The limits on a JSON body. */
const BYTES_MAX = 512 * 1024;
const ITEMS_MAX = 16_384;

type Fields = Record<string, unknown>;
export type Entry = Fields & { Kind: string; Name: string };
/** Makes the fields of an entry with this many items. */
type Maker = (count: number) => Fields;

/** The short names of the other services, and of subsets. */
export const nameAt = (at: number): string => `s${at.toString(36)}`;
const times = <T>(count: number, make: (name: string, at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(nameAt(at), at));
const keyed = (count: number, value: unknown): Fields => Object.fromEntries(times(count, (name) => [name, value]));
const pem = (label: string, lines: number): string =>
  `-----BEGIN ${label}-----\n${`${"A".repeat(64)}\n`.repeat(lines)}-----END ${label}-----\n`;
const certificate: Maker = (count) => ({ Certificate: pem("CERTIFICATE", count), PrivateKey: pem("PRIVATE KEY", 1) });
/** Weights have two decimals, and must add up to 100. */
const splits = (count: number, make: (name: string) => Fields): Fields[] =>
  times(count, (name, at) => ({ Weight: at === 0 ? Math.max(0, 10_001 - count) / 100 : 0.01, ...make(name) }));

/** In the order in which they can be written. A kind that only a controller may write has null. */
const MAKERS: Record<ConfigEntryKind, Maker | null> = {
  "proxy-defaults": (count) => ({
    Name: "global",
    Config: { protocol: "http" },
    Expose: { Paths: times(count, (name, at) => ({ Path: `/${name}`, ListenerPort: 20_000 + at, LocalPathPort: 1 })) },
  }),
  mesh: (count) => ({ Name: "mesh", TLS: { Incoming: { CipherSuites: times(count, () => CIPHER) } } }),
  "service-defaults": (count) => ({
    Protocol: "http",
    UpstreamConfig: { Overrides: times(count, (Name, at) => ({ Name, ConnectTimeoutMs: 1 + at })) },
  }),
  "service-resolver": (count) => ({
    Subsets: keyed(count, {}),
    Failover: { "*": { Targets: times(count, (Service) => ({ Service })) } },
  }),
  "service-splitter": (count) => ({ Splits: splits(count, (Service) => ({ Service })) }),
  // Most routes go to the splitter. The first goes past it, to a subset and its failover.
  "service-router": (count) => ({
    Routes: times(count, (name, at) => ({
      Match: { HTTP: { PathPrefix: `/${name}` } },
      ...(at === 0 && { Destination: { ServiceSubset: name } }),
    })),
  }),
  "service-intentions": (count) => ({ Sources: times(count, (Name) => ({ Name, Action: "allow" })) }),
  "ingress-gateway": (count) => ({
    Listeners: times(count, (_, at) => ({ Port: 1 + at, Protocol: "http", Services: [{ Name: "*" }] })),
  }),
  "terminating-gateway": (count) => ({ Services: times(count, (Name, at) => ({ Name: at === 0 ? "*" : Name })) }),
  "exported-services": (count) => ({
    Name: "default",
    Services: times(count, (Peer) => ({ Name: "*", Consumers: [{ Peer }] })),
  }),
  "api-gateway": (count) => ({ Listeners: times(count, (Name, at) => ({ Name, Port: 1 + at, Protocol: "http" })) }),
  "bound-api-gateway": null,
  "http-route": (count) => ({ Parents: [{ Name: BIG }], Rules: times(count, (Name) => ({ Services: [{ Name }] })) }),
  "tcp-route": (count) => ({ Parents: times(count, (Name) => ({ Name })), Services: [{ Name: BIG }] }),
  "inline-certificate": certificate,
  "file-system-certificate": certificate,
  "jwt-provider": (count) => ({
    JSONWebKeySet: { Local: { Filename: "keys.json" } },
    Locations: times(count, (Name) => ({ Cookie: { Name } })),
  }),
};
const CIPHER = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";

/** Limits of a kind's own, on its count of items. */
const COUNTS_MAX: Partial<Record<ConfigEntryKind, number>> = { "service-splitter": 10_000 };

/** The objects and lists inside lists. */
function nestedIn(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  const own = Array.isArray(value) ? value.filter((item) => typeof item === "object").length : 0;
  return Object.values(value).reduce((sum: number, part) => sum + nestedIn(part), own);
}

/** The entry of a kind with this many items. */
export const entryOf = (Kind: ConfigEntryKind, count: number): Entry => ({ Kind, Name: BIG, ...MAKERS[Kind]!(count) });

const counts = new Map<ConfigEntryKind, number>();

/** About the most items with which the entry of a kind is accepted. A hundredth more are not. */
export function mostItems(kind: ConfigEntryKind): number {
  let count = counts.get(kind) ?? COUNTS_MAX[kind] ?? ITEMS_MAX;
  if (counts.has(kind)) return count;
  const fullness = (items: number): number => {
    const entry = entryOf(kind, items);
    return Math.max(JSON.stringify(entry).length / BYTES_MAX, nestedIn(entry) / ITEMS_MAX);
  };
  // Later items are longer, so the first guess is too low and the second too high.
  const most = count;
  for (let guess = 0; guess < 2; guess++) count = Math.min(most, Math.ceil(count / fullness(count)));
  while (fullness(count) > 1) count -= Math.ceil(count / 500);
  counts.set(kind, count);
  return count;
}

/** The kinds that users can write, in an order in which they are accepted. @throws Error if a kind has no maker. */
export function writableKinds(): ConfigEntryKind[] {
  const missing = CONFIG_ENTRY_KINDS.filter((kind) => MAKERS[kind] === undefined);
  if (missing.length > 0) throw new Error(`Add a maker of the largest entry for: ${missing.join(", ")}`);
  return (Object.keys(MAKERS) as ConfigEntryKind[]).filter((kind) => MAKERS[kind] !== null);
}

/** The bodies for `PUT /v1/config`, in the order in which to send them. */
export const largestEntries = (): Entry[] => writableKinds().map((kind) => entryOf(kind, mostItems(kind)));

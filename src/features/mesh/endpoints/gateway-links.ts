// Which services the gateways' configuration entries lead to. A "link" is one service behind one gateway or listener. A
// `*` stands for every service, so it is expanded only for a reply that lists each link.
import { joined, type StoreRead } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { refused } from "../../../types/error.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { quote } from "../../../util/quote.ts";
import { items, WILDCARD } from "../config-entry/rule-helpers.ts";
import { ANSWER_MIB_MAX, textSize } from "../config-entry/text-size.ts";

/** A service that a gateway's configuration entry lists, by name or through `*`. */
export interface GatewayLink {
  gateway: string;
  kind: "ingress-gateway" | "terminating-gateway";
  service: string;
  /** Ingress gateways only. */
  hosts: readonly string[];
  protocol: string;
  /** The listener's port; 0 for a terminating gateway. */
  port: number;
  isFromWildcard: boolean;
  /** Whether a terminating gateway replaces the `Host` header. */
  rewritesHost: boolean;
  /** The TLS files and server name that a terminating gateway uses to connect to the service. */
  tls: Partial<Record<"CAFile" | "CertFile" | "KeyFile" | "SNI", string>>;
}

type NamedService = GatewayLink["tls"] & { Name?: string; Hosts?: string[] | null; DisableAutoHostRewrite?: boolean };

interface Listener {
  Port: number;
  Protocol: string;
  Services: NamedService[] | null;
}

/** What one entry lists. */
export interface Gateway {
  readonly name: string;
  /** The links that name their service. */
  readonly named: readonly GatewayLink[];
  /** For each `*`, the services that it leaves out, because its listener names them. */
  readonly wildcards: readonly ReadonlySet<string>[];
  /** Both sorts, in the entry's order. */
  readonly listed: readonly (readonly [link: GatewayLink, except: ReadonlySet<string>])[];
}

const KINDS = ["ingress-gateway", "terminating-gateway"] as const;
/** The names of a link's fields in a reply. */
const LINK_CHARS = 100;
/** How many links are made between two chances to pause. */
const LINKS_PER_STEP = 8;

const gateways = new WeakMap<ConfigEntry, Gateway>();

function gatewayOf(entry: ConfigEntry): Gateway {
  const known = gateways.get(entry);
  if (known !== undefined) return known;
  const gateway = entry.Name;
  const kind = entry.Kind as GatewayLink["kind"];
  const listeners =
    kind === "ingress-gateway"
      ? items<Listener>(entry, "Listeners")
      : [{ Port: 0, Protocol: "", Services: items<NamedService>(entry, "Services") }];
  const listed = listeners.flatMap(({ Port: port, Protocol: protocol, Services }) => {
    const except = new Set((Services ?? []).map(({ Name = "" }) => Name));
    return (Services ?? []).map(({ Name: service = "", Hosts, CAFile, CertFile, KeyFile, SNI, ...more }) => {
      const hosts = Hosts ?? [];
      const tls = { CAFile, CertFile, KeyFile, SNI };
      const isFromWildcard = service === WILDCARD;
      const rewritesHost = kind === "terminating-gateway" && !more.DisableAutoHostRewrite;
      return [{ gateway, kind, service, hosts, protocol, port, isFromWildcard, rewritesHost, tls }, except] as const;
    });
  });
  const named = listed.map(([link]) => link).filter((link) => !link.isFromWildcard);
  const wildcards = listed.filter(([link]) => link.isFromWildcard).map(([, except]) => except);
  gateways.set(entry, { name: gateway, named, wildcards, listed });
  return gateways.get(entry)!;
}

function entriesOf(state: StateStore, only: string | undefined): StoreRead<ConfigEntry[]> {
  const reads = KINDS.map((kind): StoreRead<readonly ConfigEntry[]> => {
    if (only === undefined) return state.configEntries(kind);
    const read = state.configEntry(kind, only);
    return { ...read, value: read.value?.Name === only ? [read.value] : [] };
  });
  return joined(
    reads.flatMap(({ value }) => value),
    ...reads,
  );
}

/** Expands `*` to all services except `consul`, proxies and gateways. */
export function typicalServices(state: StateStore): StoreRead<string[]> {
  const names = state.typicalNames();
  return { ...names, value: names.value.filter((name) => name !== "consul") };
}

/** The links of one gateway, or of all, at one index. */
export class GatewayLinks {
  readonly gateways: readonly Gateway[];
  /** What `*` stands for. Empty if no entry has one. */
  readonly typical: readonly string[];

  constructor(all: readonly Gateway[] = [], typical: readonly string[] = []) {
    this.gateways = all;
    this.typical = typical;
  }

  static read(state: StateStore, only?: string): StoreRead<GatewayLinks> {
    const entries = entriesOf(state, only);
    const all = entries.value.map(gatewayOf);
    if (all.every(({ wildcards }) => wildcards.length === 0)) return joined(new GatewayLinks(all), entries);
    const typical = typicalServices(state);
    return joined(new GatewayLinks(all, typical.value), entries, typical);
  }

  /** How many links there can be, without listing the services. */
  static rows(state: StateStore, only?: string): number {
    const instances = state.catalogRows("services");
    return entriesOf(state, only)
      .value.map(gatewayOf)
      .reduce((sum, { named, wildcards }) => sum + named.length + wildcards.length * instances, 0);
  }

  /** The services that have a link. */
  services(): Set<string> {
    const named = this.gateways.flatMap((each) => each.named.map(({ service }) => service));
    return new Set([...named, ...this.typical]);
  }

  /** Each link, in the order of the entries. @throws OperationalError if they are too many. */
  *each(): Work<GatewayLink[]> {
    const links: GatewayLink[] = [];
    let chars = 0;
    for (const [link, except] of this.gateways.flatMap(({ listed }) => listed)) {
      const { gateway, hosts, tls, isFromWildcard } = link;
      const common = LINK_CHARS + gateway.length + textSize([hosts, ...Object.values(tls).filter(Boolean)]);
      for (const service of isFromWildcard ? this.typical : [link.service]) {
        if (isFromWildcard && except.has(service)) continue;
        if ((chars += common + service.length) > ANSWER_MIB_MAX * 2 ** 20)
          throw refused(
            `The services of gateway ${quote(gateway)} take more than ${ANSWER_MIB_MAX} MiB: give fewer listeners the service "*"`,
          );
        links.push({ ...link, service });
        if (links.length % LINKS_PER_STEP === 0) yield LINKS_PER_STEP;
      }
    }
    return links;
  }
}

// Compiles routers, splitters and resolvers into a graph that ends in targets:
// https://developer.hashicorp.com/consul/docs/manage-traffic/discovery-chain
// Redirects and default subsets are applied, and nested splitters become one.
// Each splitter, resolver and target is built once, so the work follows the size of the result, which has a limit.
import type {
  ChainLoadBalancer,
  ChainNode,
  ChainTarget,
  DiscoveryChain,
  HeaderEdits,
  ResolverNode,
  ServiceRoute,
  SplitterNode,
} from "../../../types/discovery-chain.ts";
import { OperationalError } from "../../../types/error.ts";
import type { ConfigEntryInput, UserMap } from "../../../types/records.ts";
import { utf8 } from "../../../util/bytes.ts";
import { parseDuration } from "../../../util/duration.ts";
import { fnv1a64 } from "../../../util/fnv.ts";
import { finish, type Work } from "../../../util/interruptible-work.ts";
import { quote } from "../../../util/quote.ts";
import { userMap } from "../../../util/user-map.ts";
import { type ChainReference, type EntryView, LAYER_7, protocolOf, remembered } from "./chain-rules.ts";
import { items, WILDCARD } from "./rule-helpers.ts";
import { ANSWER_MIB_MAX, textSize } from "./text-size.ts";

/** Settings of one upstream that replace those of the entries. */
export interface ChainOverrides {
  OverrideProtocol?: string;
  OverrideConnectTimeout?: string;
  OverrideMeshGateway?: { Mode?: string };
}

/** The chain to compile. */
export interface ChainRequest {
  service: string;
  /** The datacenter of targets that name none. */
  datacenter: string;
  trustDomain: string;
  overrides: ChainOverrides;
  /** Refuses a chain with more failover targets in all. They multiply with the subsets. */
  failoversMax?: number;
}

/**
 * A "place": the set of instances that a route, split, redirect or failover points to. It has either a datacenter or a
 * peer.
 */
export interface TargetPlace {
  service: string;
  subset: string;
  datacenter: string;
  peer: string;
}

/** The fields of a `service-resolver` entry that a chain uses. */
export interface ResolverEntry {
  DefaultSubset?: string;
  Subsets?: UserMap<object>;
  Redirect?: ChainReference;
  Failover?: UserMap<ChainReference & { Policy?: object }>;
  ConnectTimeout?: string;
  RequestTimeout?: string;
  PrioritizeByLocality?: object;
  LoadBalancer?: ChainLoadBalancer;
}

interface SplitEntry extends ChainReference, HeaderEdits {
  Weight: number;
}

/** A place after its redirects, and its target. */
interface End {
  readonly place: TargetPlace;
  readonly id: string;
}

type RouteEntry = ServiceRoute & { Destination?: ChainReference };
type Split = SplitterNode["Splits"][number];

const CONNECT_TIMEOUT = "5s";
const TENANCY = { Namespace: "default", Partition: "default" };
/** Limits the splits of one splitter. Their number multiplies when nested splitters share targets. */
const SPLITS_MAX = 10_000;
const NESTING_MAX = 100;
/** Building this much of a chain takes about as long as handling a row. */
const ROW_CHARS = 128;
/** The fields of a resolver that do not affect traffic. */
const NEUTRAL_FIELDS: ReadonlySet<string> = new Set(["Kind", "Name", "Meta", "CreateIndex", "ModifyIndex"]);

/** Returns the chain in the API's format. @throws OperationalError if the entries contradict each other. */
export const compileChain = (request: ChainRequest, view: EntryView): DiscoveryChain =>
  finish(compileChainInSteps(request, view));

/** Like `compileChain`. The view must not change until the work is done. */
export const compileChainInSteps = (request: ChainRequest, view: EntryView): Work<DiscoveryChain> =>
  new Compiler(request, view).chain();

class Compiler {
  readonly #request: ChainRequest;
  readonly #view: EntryView;
  readonly #nodes = userMap<ChainNode>();
  readonly #targets = userMap<ChainTarget>();
  /** The overrides that changed something. */
  readonly #applied = new Set<string>();
  /** The flattened splits of each service. */
  readonly #flattened = new Map<string, Split[]>();
  /** The node of each service's splitter. */
  readonly #splitters = new Map<string, string>();
  /** Where each place ends up, by `keyOf`. */
  readonly #ends = new Map<string, End>();
  /** About how long the chain is as JSON, and how much of that the steps have reported. */
  #chars = 0;
  #reportedChars = 0;
  #failoverCount = 0;

  constructor(request: ChainRequest, view: EntryView) {
    this.#request = request;
    this.#view = remembered(view);
  }

  *chain(): Work<DiscoveryChain> {
    const { service, datacenter, overrides } = this.#request;
    const own = protocolOf(this.#view, service);
    const Protocol = this.#overridden(own, overrides.OverrideProtocol);
    const start = this.#placeOf(service, {});
    const StartNode = yield* LAYER_7.has(Protocol) ? this.#router(start) : this.#resolver(start);
    const isDefault = StartNode.startsWith("resolver:") && isNeutral(this.#resolverEntry(service));
    const defaults = this.#view("service-defaults", service);
    const extensions = [this.#view("proxy-defaults", "global"), defaults].flatMap((entry) =>
      items(entry ?? {}, "EnvoyExtensions"),
    );
    const hash = fnv1a64(utf8([...this.#applied].sort().join()))
      .toString(16)
      .padStart(16, "0")
      .slice(-8);
    return present({
      ServiceName: service,
      ...TENANCY,
      Datacenter: datacenter,
      CustomizationHash: this.#applied.size > 0 && hash,
      Default: isDefault,
      Protocol,
      ServiceMeta: defaults?.["Meta"],
      EnvoyExtensions: extensions.length > 0 && extensions,
      StartNode,
      Nodes: this.#nodes,
      Targets: this.#targets,
    });
  }

  *#router(start: TargetPlace): Work<string> {
    const { service } = start;
    const entry = this.#view("service-router", service);
    if (entry === null) return yield* this.#splitter(start);
    const fallback: RouteEntry = {
      Match: { HTTP: { PathPrefix: "/" } },
      Destination: { Service: service, ...TENANCY },
    };
    const Routes = [];
    for (const Definition of [...items<RouteEntry>(entry, "Routes"), fallback]) {
      const NextNode = yield* this.#splitter(this.#placeOf(service, Definition.Destination ?? {}));
      Routes.push(this.#counted({ Definition, NextNode }));
      yield this.#step();
    }
    return this.#add({ Type: "router", Name: `${service}.default.default`, Routes });
  }

  *#splitter(place: TargetPlace): Work<string> {
    const Splits = yield* this.#splits(place, 0);
    if (Splits === null) return yield* this.#resolver(place);
    let key = this.#splitters.get(place.service);
    if (key !== undefined) return key;
    // A proxy hashes a request before choosing a split, so the splitter needs the load balancer policy too.
    const LoadBalancer = Splits.map(({ NextNode }) => (this.#nodes[NextNode] as ResolverNode).LoadBalancer).find(
      (each) => each?.Policy === "ring_hash" || each?.Policy === "maglev",
    );
    const Name = `${place.service}.default.default`;
    key = this.#add({ Type: "splitter", Name, Splits, ...this.#counted(LoadBalancer && { LoadBalancer }) });
    this.#splitters.set(place.service, key);
    return key;
  }

  /** The flattened splits of a place, or null if no splitter applies. */
  *#splits({ service, subset }: TargetPlace, depth: number): Work<Split[] | null> {
    const entry = subset === "" ? this.#view("service-splitter", service) : null;
    if (entry === null) return null;
    let splits = this.#flattened.get(service);
    if (splits !== undefined) return splits;
    splits = [];
    for (const outer of items<SplitEntry>(entry, "Splits")) {
      if (depth > NESTING_MAX) throw this.#fault("has too many nested splits");
      const next = this.#placeOf(service, outer);
      const inner = next.service === service ? null : yield* this.#splits(next, depth + 1);
      if (splits.length + (inner?.length ?? 1) > SPLITS_MAX) throw this.#fault("has too many nested splits");
      if (inner === null)
        splits.push(this.#counted({ Definition: outer, Weight: outer.Weight, NextNode: yield* this.#resolver(next) }));
      for (const split of inner ?? []) {
        splits.push(this.#counted(nested(outer, split)));
        yield this.#step();
      }
      yield this.#step();
    }
    this.#flattened.set(service, splits);
    return splits;
  }

  *#resolver(wanted: TargetPlace): Work<string> {
    const { place, id: Target } = this.#endOf(wanted);
    // Many routes may share one resolver.
    if (`resolver:${Target}` in this.#nodes) return `resolver:${Target}`;
    const entry = this.#resolverEntry(place.service);
    const failover = ownValue(entry.Failover, place.subset) ?? entry.Failover?.[WILDCARD];
    const references = failoverOf(entry, place.subset);
    const { failoversMax = Infinity } = this.#request;
    if ((this.#failoverCount += references.length) > failoversMax)
      throw this.#fault(`has more than ${failoversMax} failover targets: read its entries instead`, "invalid-request");
    const Targets: string[] = [];
    for (const reference of references) {
      const { id } = this.#endOf(moved(place, reference));
      if (id !== Target) Targets.push(id);
      if (this.#chars - this.#reportedChars > 8 * ROW_CHARS) yield this.#step();
    }
    const Policy = failover?.Policy ?? this.#view("proxy-defaults", "global")?.["FailoverPolicy"];
    const Resolver = present<ResolverNode["Resolver"]>({
      ConnectTimeout: this.#connectTimeout(entry),
      // Consul gives this duration in nanoseconds, but the one above as text.
      RequestTimeout: entry.RequestTimeout && parseDuration(entry.RequestTimeout),
      Default: isNeutral(entry),
      Target,
      Failover: Targets.length > 0 && present({ Targets, Policy }),
    });
    const { LoadBalancer } = entry;
    // Each failover target is counted already.
    this.#counted([Target, Target, { ...Resolver, Failover: Targets.length > 0 && Policy }, LoadBalancer]);
    return this.#add({ Type: "resolver", Name: Target, Resolver, ...(LoadBalancer && { LoadBalancer }) });
  }

  #endOf(from: TargetPlace): End {
    const key = keyOf(from);
    let end = this.#ends.get(key);
    if (end === undefined) {
      const place = this.#redirected(from);
      this.#ends.set(key, (end = { place, id: this.#target(place) }));
    }
    this.#count(Math.max(key.length, textSize(end.id)));
    return end;
  }

  /** Follows redirects, then applies the default subset. */
  #redirected(from: TargetPlace): TargetPlace {
    const seen = new Map<string, string>();
    let place = from;
    while (place.peer === "") {
      const id = idOf(place);
      const key = `${place.subset}/${id}`;
      if (seen.has(key)) throw this.#fault(`has a circular resolver redirect: ${[...seen.values(), id].join(" -> ")}`);
      seen.set(key, id);
      this.#count(key.length);
      const { Redirect = {}, DefaultSubset = "" } = this.#resolverEntry(place.service);
      const next = moved(place, Redirect);
      if (idOf(next) === id && next.service === place.service)
        return { ...place, subset: place.subset || DefaultSubset };
      place = next;
    }
    return place;
  }

  #target(place: TargetPlace): string {
    const { service, subset, datacenter, peer } = place;
    const { trustDomain, overrides } = this.#request;
    const entry = peer === "" ? this.#resolverEntry(service) : {};
    const Subset = subset === "" ? {} : ownValue(entry.Subsets, subset);
    if (Subset === undefined)
      throw this.#fault(`needs the subset ${quote(subset)}, which service ${quote(service)} does not have`);
    const defaults = this.#view("service-defaults", service);
    const common = this.#view("proxy-defaults", "global");
    const external = peer === "" ? defaults?.["ExternalSNI"] : undefined;
    const Mode =
      external === undefined &&
      this.#overridden(gatewayMode(defaults) || gatewayMode(common), overrides.OverrideMeshGateway?.Mode);
    const DialedDirectly = external === undefined && [defaults, common].some(isDialedDirectly);
    const Name = peer === "" && `${subsetPrefix(subset)}${service}.default.${datacenter}.internal.${trustDomain}`;
    let ID = idOf(place);
    // The service "v1.web" and the subset "v1" of "web" would share an ID.
    while (ID in this.#targets && !isAt(this.#targets[ID]!, place)) ID += "+";
    if (ID in this.#targets) return ID;
    this.#targets[ID] = present({
      ID,
      Service: service,
      ServiceSubset: subset,
      ...TENANCY,
      Datacenter: datacenter,
      Peer: peer,
      MeshGateway: present({ Mode }),
      Subset,
      TransparentProxy: present({ DialedDirectly }),
      ConnectTimeout: this.#connectTimeout(entry),
      External: external !== undefined,
      SNI: external ?? Name,
      Name,
      PrioritizeByLocality: entry.PrioritizeByLocality ?? common?.["PrioritizeByLocality"],
    });
    this.#counted([ID, this.#targets[ID]]);
    return ID;
  }

  /** Adds a part's length as JSON to the chain's size, and returns the part. */
  #counted<T>(part: T): T {
    this.#count(textSize(part));
    return part;
  }

  /**
   * Enforces the limit on a chain's size. Small entries can give a huge chain, because subsets multiply with failover
   * targets, and each of those repeats its filter and its names.
   */
  #count(chars: number): void {
    if ((this.#chars += chars) > ANSWER_MIB_MAX * 2 ** 20)
      throw this.#fault(`is larger than ${ANSWER_MIB_MAX} MiB: route to fewer subsets, or fail over to fewer targets`);
  }

  /** The rows of work since the last step. */
  #step(): number {
    const chars = this.#chars - this.#reportedChars;
    this.#reportedChars = this.#chars;
    return Math.ceil(chars / ROW_CHARS);
  }

  #add(node: ChainNode): string {
    const key = `${node.Type}:${node.Name}`;
    this.#nodes[key] = node;
    return key;
  }

  #placeOf(service: string, reference: ChainReference): TargetPlace {
    return moved({ service, subset: "", datacenter: this.#request.datacenter, peer: "" }, reference);
  }

  #resolverEntry(service: string): ResolverEntry {
    return (this.#view("service-resolver", service) ?? {}) as ResolverEntry;
  }

  #connectTimeout({ ConnectTimeout = CONNECT_TIMEOUT }: ResolverEntry): string {
    return this.#overridden(ConnectTimeout, this.#request.overrides.OverrideConnectTimeout);
  }

  #overridden(own: string, override: string = own): string {
    if (override !== own) this.#applied.add(override);
    return override;
  }

  #fault(what: string, code: "refused" | "invalid-request" = "refused"): OperationalError {
    return new OperationalError(code, `discovery chain ${quote(this.#request.service)} ${what}`);
  }
}

/** Many subsets may share one failover. */
const expanded = new WeakMap<ChainReference, readonly ChainReference[]>();

/** Where a subset fails over to, in order. */
export function failoverOf({ Failover }: ResolverEntry, subset: string): readonly ChainReference[] {
  const failover = ownValue(Failover, subset) ?? Failover?.[WILDCARD];
  if (failover === undefined) return [];
  if (failover.Targets !== undefined || failover.Datacenters === undefined) return failover.Targets ?? [failover];
  let references = expanded.get(failover);
  if (references === undefined)
    expanded.set(failover, (references = failover.Datacenters.map((Datacenter) => ({ ...failover, Datacenter }))));
  return references;
}

/** Applies a reference. A subset belongs to its service, so it does not carry over to another. */
export function moved(
  from: TargetPlace,
  { Service = from.service, ServiceSubset, Datacenter = from.datacenter, Peer = "" }: ChainReference,
): TargetPlace {
  if (Peer !== "") return { service: Service, subset: "", datacenter: "", peer: Peer };
  return {
    service: Service,
    subset: ServiceSubset ?? (Service === from.service ? from.subset : ""),
    datacenter: Datacenter,
    peer: "",
  };
}

/** A split of an inner splitter, as a share of the outer one. Weights have two decimals. */
function nested(outer: SplitEntry, { Definition: inner, Weight, NextNode }: Split): Split {
  const Definition = { ...inner };
  for (const field of ["RequestHeaders", "ResponseHeaders"] as const) {
    const first = outer[field];
    const second = inner[field];
    if (first === undefined) continue;
    Definition[field] =
      second === undefined
        ? first
        : {
            Add: { ...first.Add, ...second.Add },
            Set: { ...first.Set, ...second.Set },
            Remove: [...new Set([...(first.Remove ?? []), ...(second.Remove ?? [])])],
          };
  }
  return { Definition, Weight: Math.round(outer.Weight * Weight) / 100, NextNode };
}

const subsetPrefix = (subset: string): string => (subset === "" ? "" : `${subset}.`);

const idOf = ({ service, subset, datacenter, peer }: TargetPlace): string =>
  `${subsetPrefix(subset)}${service}.default.default.${peer === "" ? datacenter : `external.${peer}`}`;

/** Unlike an ID, it differs for any two places. */
const keyOf = ({ service, subset, datacenter, peer }: TargetPlace): string =>
  `${service.length} ${subset.length} ${peer.length} ${service}${subset}${peer}${datacenter}`;

const isAt = ({ Service, ServiceSubset = "", Datacenter = "", Peer = "" }: ChainTarget, place: TargetPlace): boolean =>
  Service === place.service && ServiceSubset === place.subset && Datacenter === place.datacenter && Peer === place.peer;

const isNeutral = (entry: ResolverEntry): boolean => Object.keys(entry).every((field) => NEUTRAL_FIELDS.has(field));

const gatewayMode = (entry: ConfigEntryInput | null): string =>
  (entry?.["MeshGateway"] as { Mode?: string } | undefined)?.Mode ?? "";

const isDialedDirectly = (entry: ConfigEntryInput | null): boolean =>
  (entry?.["TransparentProxy"] as { DialedDirectly?: boolean } | undefined)?.DialedDirectly === true;

/** A value of a map whose keys users choose. */
export const ownValue = <T>(map: UserMap<T> | undefined, key: string): T | undefined =>
  map !== undefined && Object.hasOwn(map, key) ? map[key] : undefined;

/** Drops the fields that Consul omits when they are empty. */
const present = <T = object>(fields: object): T =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value)) as T;

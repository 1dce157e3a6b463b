// Validates discovery chains, which consist of routers, splitters and resolvers:
// https://developer.hashicorp.com/consul/docs/manage-traffic/discovery-chain.
// An entry is refused if it would cause a protocol mismatch, a reference to a missing subset, or a cycle.
import type { StateStore } from "../../../state/store.ts";
import { linkTerm } from "../../../state/tables/config.ts";
import type { ConfigEntryInput, UserMap } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { type ChainReference, type EntryView, leadingTo } from "./chain-reach.ts";
import { defaultProtocol } from "./opaque-config.ts";

export type { ChainReference, EntryView };

/** The kinds that affect chains. */
export const CHAIN_KINDS: ReadonlySet<string> = new Set([
  "proxy-defaults",
  "service-defaults",
  "service-router",
  "service-splitter",
  "service-resolver",
]);
/** The kinds that extend a chain beyond one service. */
export const ROUTING_KINDS = ["service-router", "service-splitter", "service-resolver"] as const;
/** Whether it is one of them. */
export const isRoutingKind = (kind: string): boolean => ROUTING_KINDS.some((each) => each === kind);
/** Protocols that allow routing by request. */
export const LAYER_7: ReadonlySet<string> = new Set(["http", "http2", "grpc"]);

/**
 * Validates the chains that a change to one entry affects.
 * @param view the entries after the change.
 * @throws Error with Consul's message.
 */
export function checkChains(state: StateStore, kind: string, name: string, view: EntryView): void {
  if (!CHAIN_KINDS.has(kind)) return;
  const stored = ROUTING_KINDS.filter((each) => state.hasConfigEntries(each));
  const naming = (service: string): ConfigEntryInput[] =>
    stored.flatMap((each) => state.configEntriesWith(each, linkTerm(service)).value);
  // The changed entry adds no way to its own service, so the stored entries are enough to find those ways.
  const affected = kind === "proxy-defaults" ? null : [...leadingTo(name, naming)].sort();
  const entries = stored.flatMap(
    (each) => affected?.flatMap((root) => state.configEntry(each, root).value ?? []) ?? state.configEntries(each).value,
  );
  const roots = new Set(entries.map(({ Name }) => Name));
  if (kind !== "proxy-defaults") roots.add(name);
  const walked: Walked = new Map();
  for (const root of roots) {
    if (new Chain(view, root, walked).fault() === null) continue;
    const chain = new Chain(view, root);
    const fault = chain.fault();
    // Chains that this change does not affect were validated when they were written.
    if (fault !== null && (kind === "proxy-defaults" || chain.services.has(name))) throw new Error(fault);
  }
}

/** A view that looks up each entry once. Thousands of routes may name one service, whose name may be long. */
export function remembered(view: EntryView): EntryView {
  const kinds = new Map<string, Map<string, ConfigEntryInput | null>>();
  return (kind, name) => {
    let entries = kinds.get(kind);
    if (entries === undefined) kinds.set(kind, (entries = new Map()));
    let entry = entries.get(name);
    if (entry === undefined) entries.set(name, (entry = view(kind, name)));
    return entry;
  };
}

/** A service's splitter, its resolver's redirect, or one of its failovers. */
type Step = "splitter" | "resolver" | ChainReference;
/** The steps known to be valid, by protocol and service. Shared between chains. */
type Walked = Map<string, Map<string, Set<Step>>>;

class Fault extends Error {}

class Chain {
  readonly #view: EntryView;
  readonly #root: string;
  readonly #protocol: string;
  /** The services that the chain refers to. */
  readonly services: Set<string> = new Set();
  /** The path from the root to the current step. */
  readonly #open = new Set<string>();
  /** The steps that have been fully explored. */
  readonly #done: Map<string, Set<Step>>;

  /** @param walked steps that other chains explored. They are skipped, so `services` will be incomplete. */
  constructor(view: EntryView, root: string, walked: Walked = new Map()) {
    this.#view = view;
    this.#root = root;
    this.#protocol = protocolOf(this.#view, root);
    this.#done = walked.getOrInsert(this.#protocol, new Map());
  }

  /** Returns the reason why the chain is invalid, or null. */
  fault(): string | null {
    try {
      this.#walk();
      return null;
    } catch (error) {
      if (error instanceof Fault) return error.message;
      throw error;
    }
  }

  #walk(): void {
    this.services.add(this.#root);
    const router = this.#view("service-router", this.#root);
    if ((router !== null || this.#view("service-splitter", this.#root) !== null) && !LAYER_7.has(this.#protocol))
      throw new Fault(
        `discovery chain ${quote(this.#root)} uses a protocol ${quote(this.#protocol)} that does not permit advanced routing or splitting behavior`,
      );
    for (const { Destination } of (router?.["Routes"] ?? []) as { Destination?: ChainReference }[])
      this.#split(Destination?.Service ?? this.#root, Destination?.ServiceSubset ?? "");
    this.#split(this.#root, "");
  }

  #split(service: string, subset: string): void {
    const splitter = subset === "" ? this.#view("service-splitter", service) : null;
    if (splitter === null) {
      this.#resolve(service, subset);
      return;
    }
    this.#visit(service);
    this.#step("splitter", service, () => {
      for (const { Service = service, ServiceSubset = "" } of splitter["Splits"] as ChainReference[])
        if (Service === service) this.#resolve(service, ServiceSubset);
        else this.#split(Service, ServiceSubset);
    });
  }

  #resolve(service: string, wanted: string): void {
    this.#visit(service);
    const resolver = this.#view("service-resolver", service);
    const {
      Service = service,
      ServiceSubset = "",
      Datacenter,
      Peer,
    } = (resolver?.["Redirect"] ?? {}) as ChainReference;
    // Another datacenter or a peer has entries of its own.
    if (Datacenter ?? Peer) return;
    if (Service !== service) {
      this.#step("resolver", service, () => this.#resolve(Service, ServiceSubset));
      return;
    }
    const subset = ServiceSubset || wanted || ((resolver?.["DefaultSubset"] ?? "") as string);
    this.#requireSubset(service, subset);
    const failover = (resolver?.["Failover"] ?? {}) as UserMap<ChainReference>;
    for (const each of [failover[subset], failover["*"]]) {
      // Many routes may share one failover.
      if (each === undefined || this.#done.get(service)?.has(each) === true) continue;
      this.#fail(service, each);
      this.#explored(each, service);
    }
  }

  #fail(service: string, { Service = service, ServiceSubset = "", Datacenters = [], Targets }: ChainReference): void {
    const targets = Targets ?? (Datacenters.length > 0 ? [] : [{ Service, ServiceSubset }]);
    for (const target of targets) {
      if (target.Datacenter !== undefined || target.Peer !== undefined) continue;
      const name = target.Service ?? service;
      this.#visit(name);
      this.#requireSubset(name, target.ServiceSubset ?? "");
    }
  }

  /** Explores each step only once: splitters with shared targets can form exponentially many paths. */
  #step(kind: "splitter" | "resolver", service: string, walk: () => void): void {
    if (this.#done.get(service)?.has(kind) === true) return;
    const step = `${kind} ${service}`;
    if (this.#open.has(step))
      throw new Fault(
        `detected circular reference in discovery chain ${quote(this.#root)}: ${[...this.#open, step].join(" -> ")}`,
      );
    this.#open.add(step);
    walk();
    this.#open.delete(step);
    this.#explored(kind, service);
  }

  #explored(step: Step, service: string): void {
    this.#done.set(service, (this.#done.get(service) ?? new Set<Step>()).add(step));
  }

  #requireSubset(service: string, subset: string): void {
    if (subset === "") return;
    const subsets = (this.#view("service-resolver", service)?.["Subsets"] ?? {}) as UserMap<unknown>;
    if (!Object.hasOwn(subsets, subset))
      throw new Fault(`service ${quote(service)} does not have a subset named ${quote(subset)}`);
  }

  #visit(service: string): void {
    this.services.add(service);
    const protocol = protocolOf(this.#view, service);
    if (protocol === this.#protocol) return;
    throw new Fault(
      `discovery chain ${quote(this.#root)} uses inconsistent protocols; service ${quote(service)} has ${quote(protocol)} which is not ${quote(this.#protocol)}`,
    );
  }
}

/** The protocol of `proxy-defaults` may be any text, and is asked for once for each target. */
const inLowerCase = new WeakMap<object, string>();

/** The protocol of a service, from its `service-defaults` or else from `proxy-defaults`. */
export function protocolOf(view: EntryView, service: string): string {
  const own = (view("service-defaults", service)?.["Protocol"] ?? "") as string;
  if (own !== "") return own;
  const global = view("proxy-defaults", "global");
  const common = defaultProtocol(global);
  if (common === "") return "tcp";
  const config = global!["Config"] as object;
  if (!inLowerCase.has(config)) inLowerCase.set(config, common.toLowerCase());
  return inLowerCase.get(config)!;
}

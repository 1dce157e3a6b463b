// Checks where each service's routes end, and remembers that until an entry or one of those services changes.
//
// A "place" is where requests can go: a service, perhaps a subset, and a datacenter or a peer. A "way" is a share of
// one route's requests, with the place that gets it. A "stop" is a place with what the catalog has there.
import { loadPatternsFor } from "../../../filter/regex.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { configKindTopic } from "../../../state/tables/config.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { ownValue, type TargetPlace } from "../config-entry/chain-compiler.ts";
import { servicesIn } from "../config-entry/chain-reach.ts";
import { ROUTING_KINDS } from "../config-entry/chain-rules.ts";
import { Instances, type Lack, type Subset } from "./instances.ts";
import { type WayToPlace, placeKey, STEPS_MAX, TooLarge, Walk, type Way } from "./ways.ts";

/** The steps for a whole datacenter. The services that come after them are not checked. */
const ALL_STEPS_MAX = 10 * STEPS_MAX;
/** A step takes about as long as handling this many rows. */
const STEP_ROWS = 4;

/** The topics of the entries that decide where requests go. */
export const ENTRY_TOPICS: readonly string[] = [...ROUTING_KINDS, "service-defaults"].map(configKindTopic);

/** What was found at one place. */
export interface Stop extends WayToPlace {
  /** Null if they are not in this catalog. */
  readonly instances: Instances | null;
  /** Null if it takes requests, or if that is not known. */
  readonly lack: Lack | null;
  readonly filter: string;
}

/** A way, with its place and then each place of its failover, up to the first that takes requests. */
export interface CheckedWay extends Way {
  readonly stops: readonly Stop[];
}

/** One service's routes. */
export interface Chain {
  readonly service: string;
  /** Null if they are too large to check, or malformed. */
  readonly ways: readonly CheckedWay[] | null;
  /** Each way ends at a healthy instance, without failover. */
  readonly isSound: boolean;
  /** The instances that it was judged by. */
  readonly read: ReadonlySet<Instances>;
  readonly steps: number;
}

const isSound = ({ instances, lack }: Stop): boolean => instances !== null && lack === null;

/** The routes of one store, as long as its entries stay the same. */
export class Chains {
  #routed: readonly string[] | undefined;
  #named: ReadonlySet<string> | undefined;
  readonly #state: StateStore;
  readonly #datacenter: string;
  readonly #stamp: string;
  readonly #chains = new Map<string, Chain>();
  readonly #instances = new Map<string, Instances>();
  static readonly #ofStores = new WeakMap<StateStore, Chains>();

  /** The page, `doctor` and alerts share it. */
  static of(state: StateStore, datacenter: string): Chains {
    const stamp = `${ENTRY_TOPICS.map((topic) => state.topicIndex(topic)).join()} ${datacenter}`;
    let chains = Chains.#ofStores.get(state);
    if (chains === undefined || chains.#stamp !== stamp)
      Chains.#ofStores.set(state, (chains = new Chains(state, datacenter, stamp)));
    return chains;
  }

  private constructor(state: StateStore, datacenter: string, stamp: string) {
    this.#state = state;
    this.#datacenter = datacenter;
    this.#stamp = stamp;
  }

  /** The services that have a router, a splitter or a resolver. */
  get routed(): readonly string[] {
    return (this.#routed ??= [...new Map(this.#entries().map(({ Name }) => [fold(Name), Name])).values()].sort());
  }

  /** Those, and all that their entries name, in lower case. */
  get named(): ReadonlySet<string> {
    return (this.#named ??= new Set(this.#entries().flatMap(servicesIn).map(fold)));
  }

  #entries(): ConfigEntry[] {
    const state = this.#state;
    return ROUTING_KINDS.flatMap((kind) => (state.hasConfigEntries(kind) ? state.configEntries(kind).value : []));
  }

  /** The chain of each of these routed services. */
  *all(routed: readonly string[] = this.routed): Work<Chain[]> {
    const chains: Chain[] = [];
    let steps = 0;
    for (const service of routed) {
      let chain = this.#chains.get(service);
      if (steps > ALL_STEPS_MAX) chain = { service, ways: null, isSound: false, read: new Set(), steps: 0 };
      else if (chain === undefined || [...chain.read].some((each) => !each.isCurrent(this.#state)))
        this.#chains.set(service, (chain = yield* this.#check(service)));
      steps += chain.steps;
      chains.push(chain);
      yield 1 + chain.read.size;
    }
    return chains;
  }

  *#check(service: string): Work<Chain> {
    const walk = new Walk((kind, name) => this.#state.configEntry(kind, name).value, service, this.#datacenter);
    const read = new Set<Instances>();
    const known = new Map<string, Stop[]>();
    let ways: CheckedWay[] | null = [];
    try {
      for (const way of walk.ways()) {
        const key = placeKey(way.place);
        if (!known.has(key)) known.set(key, yield* this.#stopsOf(way, walk, read));
        ways.push({ ...way, stops: known.get(key)! });
        yield STEP_ROWS * way.path.length;
      }
    } catch (error) {
      // One malformed entry must not stop the check of the others, or alerts.
      if (!(error instanceof TooLarge || error instanceof TypeError)) throw error;
      ways = null;
    }
    return { service, ways, isSound: ways?.every(({ stops }) => isSound(stops[0]!)) === true, read, steps: walk.steps };
  }

  *#stopsOf(way: Way, walk: Walk, read: Set<Instances>): Work<Stop[]> {
    const stops = [yield* this.#stopAt(way, walk, read)];
    // Another datacenter may turn out to be unknown, and then its failover counts.
    if (stops[0]!.lack === null && way.place.datacenter.toLowerCase() === this.#datacenter) return stops;
    for (const arrival of walk.failover(way.place)) {
      stops.push(yield* this.#stopAt(arrival, walk, read));
      if (isSound(stops.at(-1)!)) break;
      yield STEP_ROWS * (1 + arrival.path.length);
    }
    return stops;
  }

  *#stopAt(arrival: WayToPlace, walk: Walk, read: Set<Instances>): Work<Stop> {
    const { place } = arrival;
    if (!this.#isHere(place)) return { ...arrival, instances: null, lack: null, filter: "" };
    let instances = this.#instances.get(fold(place.service));
    if (instances === undefined || (!read.has(instances) && !instances.isCurrent(this.#state))) {
      this.#instances.set(fold(place.service), (instances = new Instances(this.#state, place.service)));
      yield 1 + instances.nodes.length;
    }
    read.add(instances);
    const subset: Subset | undefined =
      place.subset === "" ? {} : ownValue(walk.resolver(place.service).Subsets, place.subset);
    const filter = subset?.Filter ?? "";
    // The entry has changed since the caller loaded what the filters need, so another check follows.
    if (loadPatternsFor(filter)?.catch(() => {})) throw new TooLarge();
    const lack = subset ? yield* instances.lackOf(subset) : ({ why: "no-instance", node: "", instance: "" } as const);
    return { ...arrival, instances, lack, filter };
  }

  #isHere({ service, datacenter, peer }: TargetPlace): boolean {
    if (peer !== "" || datacenter.toLowerCase() !== this.#datacenter) return false;
    const defaults = this.#state.configEntry("service-defaults", service).value;
    return defaults?.["ExternalSNI"] === undefined && defaults?.["Destination"] === undefined;
  }
}

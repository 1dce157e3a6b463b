// Follows a service's router, splitters and resolvers to the "places" that get its requests: each a service, perhaps a
// subset, and a datacenter or a peer.
//
// The compiler of chains gives the same places, but routes times failover targets can be millions. So this expands a
// failover only when somebody needs it, and gives up after a number of steps.
import type { ServiceRoute } from "../../../types/discovery-chain.ts";
import { failoverOf, moved, type TargetPlace, type ResolverEntry } from "../config-entry/chain-compiler.ts";
import type { ChainReference, EntryView } from "../config-entry/chain-rules.ts";
import { items } from "../config-entry/rule-helpers.ts";

/** The references that are followed for one service. */
export const STEPS_MAX = 20_000;
/** A longer line of splitters or redirects counts as too large, and so does a circle. */
const DEPTH_MAX = 100;

/** A service's entries take more than `STEPS_MAX` steps. */
export class TooLarge extends Error {}

/** A place, and how requests get there. */
export interface WayToPlace {
  readonly place: TargetPlace;
  /** The services whose entries were applied, or would have been. */
  readonly path: readonly string[];
  /** The entry that chose the place, as "kind/name". Empty if no entry did. */
  readonly entry: string;
}

/** A share of one route's requests. */
export interface Way extends WayToPlace {
  /** Counted from 1. The requests that match no route have 0. */
  readonly route: number;
  readonly percent: number;
}

type Route = ServiceRoute & { Destination?: ChainReference };

/** Equal for the same place. */
export const placeKey = ({ service, subset, datacenter, peer }: TargetPlace): string =>
  JSON.stringify([service, subset, datacenter, peer]);

/** One walk through the entries of one service. Its methods throw `TooLarge`. */
export class Walk {
  steps = 0;
  readonly #view: EntryView;
  readonly #start: TargetPlace;

  constructor(view: EntryView, service: string, datacenter: string) {
    this.#view = view;
    this.#start = { service, subset: "", datacenter, peer: "" };
  }

  /** The ways that get any requests. */
  *ways(): Generator<Way> {
    const { service } = this.#start;
    const entry = `service-router/${service}`;
    for (const [at, { Match, Destination = {} }] of items<Route>(
      this.#view("service-router", service) ?? {},
      "Routes",
    ).entries()) {
      yield* this.#split({ place: moved(this.#start, Destination), path: [service], entry }, at + 1, 100);
      if (takesAll(Match)) return;
    }
    yield* this.#split({ place: this.#start, path: [service], entry: "" }, 0, 100);
  }

  /** The places that stand in for one, in their order. */
  *failover(place: TargetPlace): Generator<WayToPlace> {
    const own = placeKey(place);
    for (const reference of failoverOf(this.resolver(place.service), place.subset)) {
      const arrival = this.#resolved({ place: moved(place, reference), path: [], entry: "" });
      if (placeKey(arrival.place) !== own) yield arrival;
    }
  }

  resolver(service: string): ResolverEntry {
    return (this.#view("service-resolver", service) ?? {}) as ResolverEntry;
  }

  *#split(from: WayToPlace, route: number, percent: number, isOwn = false): Generator<Way> {
    const { service, subset } = from.place;
    const splitter = subset === "" && !isOwn ? this.#view("service-splitter", service) : null;
    if (splitter === null) return yield { ...this.#resolved(from), route, percent };
    const path = [...from.path, service];
    const entry = `service-splitter/${service}`;
    for (const split of items<ChainReference & { Weight?: number }>(splitter, "Splits")) {
      this.#step(path);
      // Weights have two decimals.
      const share = Math.round(percent * (split.Weight ?? 0)) / 100;
      const place = moved({ ...this.#start, service }, split);
      if (share > 0) yield* this.#split({ place, path, entry }, route, share, place.service === service);
    }
  }

  /** Follows redirects, then applies the default subset. */
  #resolved(from: WayToPlace): WayToPlace {
    let { place, entry } = from;
    const path = [...from.path];
    while (place.peer === "") {
      path.push(place.service);
      this.#step(path);
      const { Redirect, DefaultSubset = "" } = this.resolver(place.service);
      const next = Redirect === undefined ? place : moved(place, Redirect);
      const isFinal = next === place || placeKey(next) === placeKey(place);
      if (isFinal && (place.subset !== "" || DefaultSubset === "")) break;
      entry = `service-resolver/${place.service}`;
      if (isFinal) return { place: { ...place, subset: DefaultSubset }, path, entry };
      place = next;
    }
    return { place, path, entry };
  }

  #step(path: readonly string[]): void {
    if (++this.steps > STEPS_MAX || path.length > DEPTH_MAX) throw new TooLarge();
  }
}

/** No request gets past such a route. */
function takesAll(match: ServiceRoute["Match"]): boolean {
  return Object.entries(match?.HTTP ?? {}).every(
    ([field, value]) =>
      field === "CaseInsensitive" ||
      (field === "PathPrefix" && value === "/") ||
      value === "" ||
      (Array.isArray(value) && value.length === 0),
  );
}

// Which entries a chain can depend on, and which chains can depend on an entry. It follows only names, so it is much
// cheaper than compiling.
import { fold } from "../../../state/row-key.ts";
import type { ConfigEntryInput, UserMap } from "../../../types/records.ts";
import { items } from "./rule-helpers.ts";
import { textSize } from "./text-size.ts";

/** An entry of this size doubles the cost of each part of a chain, since any part may repeat it. */
const COSTLY_CHARS = 4096;

/** Looks up an entry. */
export type EntryView = (kind: string, name: string) => ConfigEntryInput | null;

/** Where a route, a split, a redirect or a failover sends traffic. */
export interface ChainReference {
  Service?: string;
  ServiceSubset?: string;
  Datacenter?: string;
  Datacenters?: string[];
  Peer?: string;
  Targets?: ChainReference[];
}

interface Outline {
  /** The services that it names, with its own. */
  readonly names: readonly string[];
  /** How many routes, splits or failover targets it has. */
  readonly branches: number;
}

const outlines = new WeakMap<ConfigEntryInput, Outline>();

function outlineOf(entry: ConfigEntryInput): Outline {
  let outline = outlines.get(entry);
  if (outline !== undefined) return outline;
  let references: (ChainReference | undefined)[] = [];
  try {
    references = referencesIn(entry);
  } catch {
    // The store does not check an entry's fields, so one from a snapshot may have any.
  }
  const names = new Set([entry.Name]);
  let branches = 0;
  for (const each of references) {
    if (typeof each?.Service === "string") names.add(each.Service);
    branches += each?.Datacenters?.length || 1;
  }
  outlines.set(entry, (outline = { names: [...names], branches }));
  return outline;
}

function referencesIn(entry: ConfigEntryInput): (ChainReference | undefined)[] {
  const { Redirect, Failover = {} } = entry as { Redirect?: ChainReference; Failover?: UserMap<ChainReference> };
  return [
    ...items<{ Destination?: ChainReference }>(entry, "Routes").map(({ Destination }) => Destination),
    ...items<ChainReference>(entry, "Splits"),
    ...Object.values(Failover).flatMap((each) => each.Targets ?? [each]),
    ...(Redirect === undefined ? [] : [Redirect]),
  ];
}

/** The services that a router, a splitter or a resolver names, with its own. */
export const servicesIn = (entry: ConfigEntryInput): readonly string[] => outlineOf(entry).names;

/**
 * Visits each entry that the chain of a service may read, present or not.
 * @param visit returns false to stop.
 * @returns false if it was stopped.
 */
export function visitReach(
  view: EntryView,
  service: string,
  visit: (kind: string, name: string, entry: ConfigEntryInput | null) => boolean,
): boolean {
  let goesOn = true;
  const read: EntryView = (kind, name) => {
    const entry = view(kind, name);
    goesOn &&= visit(kind, name, entry);
    return entry;
  };
  const namesIn = (entry: ConfigEntryInput | null): readonly string[] => (entry === null ? [] : servicesIn(entry));
  read("proxy-defaults", "global");
  // A set's iterator also gets what is added meanwhile.
  const split = new Set([service, ...namesIn(read("service-router", service))]);
  for (const name of split) {
    if (!goesOn) return false;
    for (const next of namesIn(read("service-splitter", name))) split.add(next);
  }
  // The failover of a failover target does not count, but its redirect does.
  const failedOver = new Set<string>();
  for (const names of [split, failedOver])
    for (const name of names) {
      if (!goesOn) return false;
      if (names === failedOver && split.has(name)) continue;
      read("service-defaults", name);
      const resolver = read("service-resolver", name);
      const redirect = (resolver?.["Redirect"] as ChainReference | undefined)?.Service;
      if (redirect !== undefined) names.add(redirect);
      if (names === split) for (const next of namesIn(resolver)) failedOver.add(next);
    }
  return goesOn;
}

/**
 * How many rows of work a chain takes at most, up to `max`.
 * @param askedChars the length of the request's texts, which every target repeats.
 */
export function chainRows(view: EntryView, service: string, askedChars: number, max: number): number {
  let entries = 0;
  let routes = 1;
  let splits = 1;
  let failovers = 0;
  let chars = 0;
  const rows = (): number => entries + (routes + splits) * (1 + failovers) * (1 + (askedChars + chars) / COSTLY_CHARS);
  visitReach(view, service, (kind, _name, entry) => {
    if (entry === null) return true;
    entries += 1;
    chars = Math.max(chars, textSize(entry));
    if (kind === "service-router") routes += outlineOf(entry).branches;
    if (kind === "service-splitter") splits *= Math.max(1, outlineOf(entry).branches);
    if (kind === "service-resolver") failovers = Math.max(failovers, outlineOf(entry).branches);
    return rows() < max;
  });
  return Math.min(max, Math.ceil(rows()));
}

/**
 * The services whose chains may lead to a service, in lower case.
 * @param naming the routers, splitters and resolvers that name a service.
 */
export function leadingTo(service: string, naming: (service: string) => readonly ConfigEntryInput[]): Set<string> {
  // Requests pass through the splitters and resolvers of other services, but not through their routers.
  const roots = new Set([fold(service)]);
  const passed = new Set([fold(service)]);
  for (const name of passed)
    for (const { Kind, Name } of naming(name)) {
      roots.add(fold(Name));
      if (Kind !== "service-router") passed.add(fold(Name));
    }
  return roots;
}

// A new listener or route may name a cluster whose endpoints the agent has not read yet, so requests would fail there.
// Until that read succeeds, this keeps offering the last version that worked.
import type { Work } from "../../../../util/interruptible-work.ts";
import { type ByKind, byKind, type Item } from "../offer.ts";
import type { ResourceKind, XdsSource } from "../resources/source.ts";

/** What a source with listeners or routes offers. */
export interface Routing {
  /** The number of the source's build. */
  readonly build: number;
  readonly items: readonly Item[];
  /** By cluster: the sources of what it needs, such as its endpoints. */
  readonly partsOf: ReadonlyMap<string, readonly XdsSource[]>;
  /** The kinds of which `items` has an earlier version. */
  readonly withheld?: ReadonlySet<ResourceKind>;
}

/** The sources that give nothing to rely on, by their keys. */
export type Unread = ReadonlyMap<string, "loading" | "failing">;

const USES_A_ROW = 16;

const clustersOf = ({ uses }: Item): string[] => uses.filter(({ kind }) => kind === "cluster").map(({ name }) => name);
const rowsOf = ({ uses }: Item): number => 1 + Math.floor(uses.length / USES_A_ROW);

function* indexed(items: readonly Item[]): Work<ByKind<Map<string, Item>>> {
  const index = byKind(() => new Map<string, Item>());
  for (const item of items) {
    index[item.kind].set(item.name, item);
    yield 1;
  }
  return index;
}

/**
 * Returns `next`. But a listener or route that gains a cluster whose sources are `unread` keeps its version from
 * `last`, together with the routes and clusters which that version names.
 */
export function* workingRouting(last: Routing, next: Routing, unread: Unread): Work<Routing> {
  if (last.items === next.items || unread.size === 0) return next;
  const statesOf = (cluster: string): unknown[] => (next.partsOf.get(cluster) ?? []).map(({ key }) => unread.get(key));
  const before = yield* indexed(last.items);
  const kept: Item[] = [];
  for (const item of next.items) {
    const old = before[item.kind].get(item.name);
    yield rowsOf(item);
    if (old === undefined || old.hash === item.hash) continue;
    const known = new Set(clustersOf(old));
    if (clustersOf(item).some((name) => !known.has(name) && statesOf(name).some(Boolean))) kept.push(old);
  }
  if (kept.length === 0) return next;

  const withheld = new Set(kept.map(({ kind }) => kind));
  const offered = yield* indexed(next.items);
  const partsOf = new Map(next.partsOf);
  // The list grows, because a listener may name routes that are gone too.
  for (const item of kept) {
    offered[item.kind].set(item.name, item);
    for (const { kind, name } of item.uses) {
      const used = before[kind].get(name);
      const parts = last.partsOf.get(name);
      if (kind === "cluster" && parts !== undefined && !partsOf.has(name)) partsOf.set(name, parts);
      if (used === undefined || offered[kind].has(name)) continue;
      offered[kind].set(name, used);
      if (kind === "route") kept.push(used);
    }
    yield rowsOf(item);
  }
  // An Envoy that starts would open no listener until these have their endpoints.
  const idle = new Set(offered.cluster.keys());
  for (const item of [...offered.listener.values(), ...offered.route.values()]) {
    for (const name of clustersOf(item)) idle.delete(name);
    yield rowsOf(item);
  }
  for (const name of idle) if (statesOf(name).includes("loading")) offered.cluster.delete(name);
  const items = Object.values(offered).flatMap((ofKind) => [...ofKind.values()]);
  return { build: next.build, items, partsOf, withheld };
}

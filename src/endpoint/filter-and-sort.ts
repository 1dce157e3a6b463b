// Filtering and sorting shared by catalog and health lists: node meta, filter expressions and distance.
import type { FieldSet } from "../filter/field-types.ts";
import { compileFilter } from "../filter/filter.ts";
import { fold } from "../state/row-key.ts";
import type { StateStore } from "../state/store.ts";
import type { Node, NodeCoordinate, UserMap } from "../types/records.ts";
import { distance } from "../util/vivaldi.ts";
import { sorted, type Work } from "../util/interruptible-work.ts";
import { type Shown, shownRows } from "./wide-reads.ts";

/** The parameters that most lists take. */
export interface Narrowing {
  /** The node's meta must contain all of these pairs. */
  nodeMeta: readonly (readonly [string, string])[];
  /** A filter expression, "" for none. */
  filter: string;
  /** Sort by distance from this node. "" keeps the default order. */
  near: string;
}

/** The cache key fragment for these parameters, or null if the answer must not be cached. */
export const narrowingKey = ({ nodeMeta, filter, near }: Narrowing): string | null =>
  near === "" ? (nodeMeta.length === 0 && filter === "" ? "" : JSON.stringify([nodeMeta, filter])) : null;

/** True if the parameters can leave rows out. */
export const isNarrowed = ({ nodeMeta, filter }: Narrowing): boolean => nodeMeta.length > 0 || filter !== "";

export const hasMeta = (meta: UserMap | null, wanted: Narrowing["nodeMeta"]): boolean =>
  wanted.every(([key, value]) => meta !== null && meta[key] === value);

/** Applies node meta, the filter and the distance sort. @throws OperationalError for an invalid filter. */
export function narrowed<T extends object>(
  state: StateStore,
  rows: readonly T[],
  { nodeMeta, filter, near }: Narrowing,
  fields: FieldSet,
  nodeOf: (row: T) => Pick<Node, "Node" | "Meta"> | null,
  shownOf: (row: T) => object = (row) => row,
): readonly T[] {
  let list = rows;
  if (nodeMeta.length > 0) list = list.filter((row) => hasMeta(nodeOf(row)?.Meta ?? null, nodeMeta));
  if (filter !== "") {
    const matches = compileFilter(filter, fields);
    list = list.filter((row) => matches(shownOf(row)));
  }
  return near === "" ? list : byDistance(state, list, near, (row) => nodeOf(row)?.Node ?? "");
}

/** What `shownAndNarrowed` needs to know about a kind of row. */
export interface RowKind<T> {
  readonly fields: FieldSet;
  isVisible(row: T): boolean;
  nodeOf(row: T): Node | null;
}

/** Like `narrowed`, in steps, and only for the rows that the token may see. */
export function shownAndNarrowed<T extends { Node: string }>(
  state: StateStore,
  rows: Iterable<T>,
  { nodeMeta, filter, near }: Narrowing,
  { fields, isVisible, nodeOf }: RowKind<T>,
): Work<Shown<T[]>> {
  const matches = filter === "" ? null : compileFilter(filter, fields);
  const shown = shownRows(
    rows,
    isVisible,
    (row) => (nodeMeta.length === 0 || hasMeta(nodeOf(row)?.Meta ?? null, nodeMeta)) && matches?.(row) !== false,
  );
  const from = near === "" ? undefined : state.coordinates(near).value[0];
  return from === undefined ? shown : nearestFirst(shown, from, state.rowsOf("coordinates"));
}

function* nearestFirst<T extends { Node: string }>(
  work: Work<Shown<T[]>>,
  from: NodeCoordinate,
  coordinates: Iterable<readonly [string, object]>,
): Work<Shown<T[]>> {
  const { value, isFiltered } = yield* work;
  const distances = new Map<string, number>();
  for (const [, { Node, Coord }] of coordinates as Iterable<[string, NodeCoordinate]>) {
    if (!distances.has(fold(Node))) distances.set(fold(Node), distance(from.Coord, Coord));
    yield 1;
  }
  const distanceOf = ({ Node }: T): number => distances.get(fold(Node)) ?? Number.POSITIVE_INFINITY;
  return { value: yield* sorted(value, (a, b) => distanceOf(a) - distanceOf(b) || 0), isFiltered };
}

/** Sorts rows by network distance, nearest first. Nodes without coordinates come last. The sort is stable. */
export function byDistance<T>(
  state: StateStore,
  rows: readonly T[],
  near: string,
  nodeNameOf: (row: T) => string,
): readonly T[] {
  const distanceOf = distancesFrom(state, near);
  return rows.toSorted((a, b) => {
    const x = distanceOf(nodeNameOf(a));
    const y = distanceOf(nodeNameOf(b));
    return x === y ? 0 : x - y;
  });
}

/** Gives each node's distance from `near`. It is infinite if either has no coordinates. */
export function distancesFrom(state: StateStore, near: string): (node: string) => number {
  const from = state.coordinates(near).value[0]?.Coord;
  if (from === undefined) return () => Infinity;
  const distances = new Map<string, number>();
  return (node) => {
    let found = distances.get(node);
    if (found === undefined) {
      const to = state.coordinates(node).value[0]?.Coord;
      found = to === undefined ? Infinity : distance(from, to);
      distances.set(node, found);
    }
    return found;
  };
}

// Filtering and sorting shared by catalog and health lists: node meta, filter expressions and distance.
import type { FieldSet } from "../filter/field.ts";
import { compileFilter } from "../filter/filter.ts";
import type { StateStore } from "../state/store.ts";
import type { Node, UserMap } from "../types/records.ts";
import { distance } from "../util/vivaldi.ts";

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

/** Sorts rows by network distance, nearest first. Nodes without coordinates come last. The sort is stable. */
export function byDistance<T>(
  state: StateStore,
  rows: readonly T[],
  near: string,
  nodeNameOf: (row: T) => string,
): readonly T[] {
  const from = state.coordinates(near).value[0]?.Coord;
  if (from === undefined) return rows;
  const distances = new Map<string, number>();
  const distanceOf = (name: string): number => {
    let found = distances.get(name);
    if (found === undefined) {
      const to = state.coordinates(name).value[0]?.Coord;
      found = to === undefined ? Number.POSITIVE_INFINITY : distance(from, to);
      distances.set(name, found);
    }
    return found;
  };
  return [...rows].sort((a, b) => {
    const [x, y] = [distanceOf(nodeNameOf(a)), distanceOf(nodeNameOf(b))];
    return x === y ? 0 : x - y;
  });
}

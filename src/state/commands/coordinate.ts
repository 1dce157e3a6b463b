// Updates the network coordinates of nodes (https://developer.hashicorp.com/consul/api-docs/coordinate). Coordinates
// are hints, so an invalid update is dropped rather than refused.

import type { NodeCoordinate } from "../../types/records.ts";
import { list } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { sameData } from "../deep-equal.ts";
import { isKeyPart, keyOf } from "../row-key.ts";
import { coordinateForm } from "../tables/coordinates.ts";
import type { Transaction } from "./in-progress.ts";

/** Applies each update whose node is in the catalog and whose numbers are all finite. */
export const coordinateCommand: CommandDescriptor<{ type: "coordinate.update"; updates: NodeCoordinate[] }, true> = {
  type: "coordinate.update",
  formatVersion: 1,
  metric: ["coordinate.batch-update"],
  fields: { updates: list(coordinateForm) },
  apply(tx, { updates }) {
    for (const update of updates) {
      if (tx.tables.nodes.get(update.Node) === undefined || !isKeyPart(update.Segment) || !isFinite(update)) continue;
      const key = keyOf(update.Node, update.Segment);
      const before = tx.tables.coordinates.records.get(key) ?? null;
      if (before !== null && sameData(before, update)) continue;
      tx.write({ table: "coordinates", key, before, after: update });
    }
    return true;
  },
};

/** Removes the coordinates of a node. */
export function coordinatesRemove(tx: Transaction, node: string): void {
  for (const before of tx.tables.coordinates.ofNode(node)) {
    tx.write({ table: "coordinates", key: keyOf(before.Node, before.Segment), before, after: null });
  }
}

function isFinite({ Coord }: NodeCoordinate): boolean {
  const { Vec, Error, Adjustment, Height } = Coord;
  return [...Vec, Error, Adjustment, Height].every((number) => Number.isFinite(number));
}

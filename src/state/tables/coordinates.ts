// The table of network coordinates, with one row for each node and segment.

import type { Coordinate, NodeCoordinate } from "../../types/records.ts";
import { type Validator, list, number, record, text } from "../../util/shape-check.ts";
import { fold, keyOf, under } from "../row-key.ts";
import { collect } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";
import { COORDINATES_TOPIC } from "../topic.ts";

/** The coordinates of one node. */
export function coordinateTopic(node: string): string {
  return "coordinate:" + fold(node);
}

/** The form of a node's coordinate. */
export const coordinateForm: Validator<NodeCoordinate> = record<NodeCoordinate>({
  Node: text,
  Segment: text,
  Coord: record<Coordinate>({ Vec: list(number), Error: number, Adjustment: number, Height: number }),
});

/** Coordinates; the key is node and segment. */
export class CoordinateTable extends RowTable<NodeCoordinate> {
  /** The coordinates of a node, by segment. */
  ofNode(node: string): NodeCoordinate[] {
    return collect(this.records, under(fold(node)));
  }
}

/** The descriptor of the `coordinates` table. */
export const coordinates: TableDescriptor<NodeCoordinate, CoordinateTable> = {
  formatVersion: 1,
  position: 7,
  label: "Coordinate",
  form: coordinateForm,
  key: (coordinate) => keyOf(coordinate.Node, coordinate.Segment),
  create: () => new CoordinateTable(),
  topics(change) {
    const coordinate = change.after ?? change.before;
    return coordinate === null ? [] : [COORDINATES_TOPIC, coordinateTopic(coordinate.Node)];
  },
  topicExists: { coordinate: (table, node) => table.ofNode(node).length > 0 },
};

// Network coordinates: https://developer.hashicorp.com/consul/api-docs/coordinate.
import { toRead } from "../acl/rights.ts";
import { OperationalError } from "../types/error.ts";
import type { NodeCoordinate } from "../types/records.ts";
import { nodeNeeds, nodeSpellings } from "./catalog-permissions.ts";
import { anyToken, type CommandEndpoint, everything, keyOf, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import { visibleByNode } from "./acl-filter.ts";
import { itself } from "./gateway-checks.ts";

const DIMENSIONS = 8;

/** All coordinates, sorted by node. */
export const coordinateNodes: QueryEndpoint<string, readonly NodeCoordinate[]> = {
  kind: "query",
  name: "coordinate.nodes",
  gateway: { route: "/v1/coordinate/nodes" },
  needs: anyToken,
  visible: visibleByNode,
  run(state, segment) {
    const read = state.coordinates();
    return segment === "" ? read : { ...read, value: read.value.filter(({ Segment }) => Segment === segment) };
  },
  key: (segment) => keyOf("coordinate.nodes", segment),
};

/** One node's coordinates. */
export const coordinateNode: QueryEndpoint<string, readonly NodeCoordinate[]> = {
  kind: "query",
  name: "coordinate.node",
  gateway: { route: "/v1/coordinate/node/*", subject: itself },
  needs: (node, state) => nodeSpellings(state, node).map((name) => toRead("node", name)),
  visible: everything,
  run(state, node) {
    const read = state.coordinates(node);
    // Consul repeats the name as it was asked for.
    return { ...read, value: read.value.map((row) => ({ ...row, Node: node })) };
  },
  key: (node) => keyOf("coordinate.node", node),
};

export const coordinateUpdate: CommandEndpoint<NodeCoordinate[], true> = {
  kind: "command",
  name: "coordinate.update",
  gateway: { route: "/v1/coordinate/update", isWrite: true, values: null },
  isBatchable: true,
  needs: (updates, state) => updates.flatMap((update) => nodeNeeds(state, { Node: update.Node, ID: "" })),
  prepare(_context, updates): Prepared<true> {
    if (updates.length === 0) return { answer: true };
    for (const { Coord } of updates) {
      if (Coord.Vec.length !== DIMENSIONS) throw new OperationalError("refused", "incompatible coordinate");
      if (![...Coord.Vec, Coord.Error, Coord.Adjustment, Coord.Height].every((part) => Number.isFinite(part)))
        throw new OperationalError("refused", "invalid coordinate");
    }
    return { command: { type: "coordinate.update", updates }, reply: () => true };
  },
};

// Network coordinates: https://developer.hashicorp.com/consul/api-docs/coordinate
import type { NodeCoordinate } from "../../types/records.ts";
import type { Read, ReadOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type { DatacenterCoordinates } from "../types.ts";

export interface CoordinateArea {
  /** Returns the WAN coordinates of the servers in every datacenter. */
  datacenters(options?: ReadOptions): Promise<Read<DatacenterCoordinates[]>>;
  /** Returns the LAN coordinates of the datacenter's nodes. */
  nodes(options?: ReadOptions): Promise<Read<NodeCoordinate[]>>;
  /** Returns one node's coordinates. The list may be empty. */
  node(node: string, options?: ReadOptions): Promise<Read<NodeCoordinate[]>>;
}

export function coordinateArea(transport: Transport): CoordinateArea {
  return {
    datacenters: (options) => transport.read("coordinate/datacenters", options),
    nodes: (options) => transport.read("coordinate/nodes", options),
    node: (node, options) => transport.read(`coordinate/node/${segment(node)}`, options, {}, []),
  };
}

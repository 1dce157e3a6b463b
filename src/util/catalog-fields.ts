// The fields of a node, a service instance and a check, in their stored order. The forms in commands, the decoders of
// requests and files, and the selectors of filters are all made from these lists.
import type {
  HealthCheck,
  Node,
  NodeService,
  ServiceAddress,
  ServicePort,
  Unindexed,
  Weights,
} from "../types/records.ts";
import { bool, type Decoder, int, list, map, nullable, object, raw, string } from "./decode-json.ts";

/** A decoder for each field of `T`. */
export type FieldList<T> = { readonly [K in keyof T]: Decoder<T[K]> };

/** The fields of a node. */
export const NODE_FIELDS: FieldList<Unindexed<Node>> = {
  ID: string,
  Node: string,
  Address: string,
  Datacenter: string,
  TaggedAddresses: nullable(map(string)),
  Meta: nullable(map(string)),
};

/** The fields of a service's tagged address. */
export const ADDRESS_FIELDS: FieldList<ServiceAddress> = { Address: string, Port: int };
/** The fields of a service's named port. */
export const PORT_FIELDS: FieldList<ServicePort> = { Name: string, Port: int, Default: bool };
/** The fields of a service's weights. */
export const WEIGHT_FIELDS: FieldList<Weights> = { Passing: int, Warning: int };

/** A service instance without the fields that say where it is registered. */
export type ServiceContent = Omit<Unindexed<NodeService>, "Node" | "PeerName">;

/** The fields of a service instance. The catalog puts `Node` before them and `PeerName` after them. */
export const SERVICE_FIELDS: FieldList<ServiceContent> = {
  Kind: string,
  ID: string,
  Service: string,
  Tags: list(string),
  Address: string,
  TaggedAddresses: nullable(map(object(ADDRESS_FIELDS))),
  Meta: nullable(map(string)),
  Port: int,
  Ports: nullable(list(object(PORT_FIELDS))),
  SocketPath: string,
  Weights: object(WEIGHT_FIELDS),
  EnableTagOverride: bool,
  Proxy: map(raw),
  Connect: map(raw),
  Locality: nullable(map(string)),
};

/** The fields of a check. As in Consul, its status may be any word. */
export const CHECK_FIELDS: FieldList<Unindexed<HealthCheck>> = {
  Node: string,
  CheckID: string,
  Name: string,
  Status: string as Decoder<HealthCheck["Status"]>,
  Notes: string,
  Output: string,
  ServiceID: string,
  ServiceName: string,
  ServiceTags: list(string),
  Type: string,
  Interval: string,
  Timeout: string,
  ExposedPort: int,
  Definition: map(raw),
};

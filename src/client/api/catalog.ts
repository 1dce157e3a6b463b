// The catalog of nodes and services: https://developer.hashicorp.com/consul/api-docs/catalog
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type {
  CatalogDeregistration,
  CatalogNode,
  CatalogNodeServices,
  CatalogRegistration,
  CatalogService,
  Node,
  UserMap,
} from "../types.ts";

/** Methods for registered nodes and services. */
export interface CatalogArea {
  /** Lists the datacenters, nearest first. */
  datacenters(options?: ReadOptions): Promise<Read<string[]>>;
  nodes(options?: ReadOptions): Promise<Read<Node[]>>;
  /** Maps each service name to the combined tags of its instances. */
  services(options?: ReadOptions): Promise<Read<UserMap<string[]>>>;
  /** Lists a service's instances. If `tag` is given, they must have all of those tags. */
  service(name: string, options?: ReadOptions & { tag?: string | readonly string[] }): Promise<Read<CatalogService[]>>;
  /** Null when there is no such node. */
  node(node: string, options?: ReadOptions): Promise<Read<CatalogNode | null>>;
  nodeServices(node: string, options?: ReadOptions): Promise<Read<CatalogNodeServices | null>>;
  register(registration: CatalogRegistration, options?: RequestOptions): Promise<boolean>;
  /** Removes one service, one check, or a node with all its services and checks. */
  deregister(deregistration: CatalogDeregistration, options?: RequestOptions): Promise<boolean>;
}

/** Creates the catalog methods. */
export function catalogArea(transport: Transport): CatalogArea {
  return {
    datacenters: (options) => transport.read("catalog/datacenters", options),
    nodes: (options) => transport.read("catalog/nodes", options),
    services: (options) => transport.read("catalog/services", options),
    service: (name, options) => transport.read(`catalog/service/${segment(name)}`, options, { tag: options?.tag }),
    node: (node, options) => transport.read(`catalog/node/${segment(node)}`, options),
    nodeServices: (node, options) => transport.read(`catalog/node-services/${segment(node)}`, options),
    register: (registration, options) => transport.write("PUT", "catalog/register", options, {}, registration),
    deregister: (deregistration, options) => transport.write("PUT", "catalog/deregister", options, {}, deregistration),
  };
}

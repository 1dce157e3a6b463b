// The `./client/routing` entry point: the client of `./client`, whose `discover` obeys a service's routers, splitters
// and resolvers (docs/traffic.md).
export * from "../index.ts";
export type { RoutingClient } from "./routing-client.ts";
export { createClient } from "./routing-client.ts";
export type { RoutedDiscovery } from "./routed-discovery.ts";
export { RoutingError } from "./routing-error.ts";

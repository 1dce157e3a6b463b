// Puts the routing `discover` on the application client.
import type { TokenSource } from "../transport.ts";
import type { Client, ClientOptions } from "../app-client.ts";
import { clientWith } from "../app-client.ts";
import { queueOf } from "../budget/queue.ts";
import type { DiscoverOptions } from "../discovery/discovery.ts";
import { failoverOf } from "../failover/failover.ts";
import { ChainTransport } from "./chain-transport.ts";
import type { RoutedDiscovery } from "./routed-discovery.ts";
import { discoverRouted } from "./routed-discovery.ts";
import { Router } from "./router.ts";

/** The `Client` of `proconsul/client`, with another `discover`. */
export interface RoutingClient extends Client {
  /** Tracks a service's rules, and the instances that they lead to. The same arguments return the same object. */
  discover(service: string, options?: DiscoverOptions): RoutedDiscovery;
}

/** Creates a client that obeys the rules. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions<TokenSource> = {}): RoutingClient {
  const reader = new ChainTransport(options, queueOf(options), failoverOf(options));
  return clientWith(discoverRouted, options, reader, (feed) =>
    feed.shared<Router | undefined>(Router, () => undefined)?.close(),
  );
}

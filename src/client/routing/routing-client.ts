// Puts the routing `discover` on the application client.
import type { Client, ClientOptions } from "../app-client.ts";
import { createClient as createPlainClient } from "../app-client.ts";
import type { WatchSource } from "../blocking-watch.ts";
import { asyncDispose, systemClock } from "../clock.ts";
import type { DiscoverOptions } from "../discovery.ts";
import { kvArea } from "../kv.ts";
import type { Feed } from "../replica-feed.ts";
import { sharedFeeds } from "../replica-registry.ts";
import { streamsOrPolls } from "../watch-stream.ts";
import { CHAINS, ChainTransport } from "./chain-transport.ts";
import type { RoutedDiscovery } from "./routed-discovery.ts";
import { discoverRouted } from "./routed-discovery.ts";
import { Router } from "./router.ts";

/** The `Client` of `proconsul/client`, with another `discover`. */
export interface RoutingClient extends Client {
  /** Tracks a service's rules, and the instances that they lead to. The same arguments return the same object. */
  discover(service: string, options?: DiscoverOptions): RoutedDiscovery;
}

/** Creates a client that obeys the rules. This sends no requests and starts no background work. */
export function createClient(options: ClientOptions = {}): RoutingClient {
  const client = createPlainClient(options);
  const clock = { ...systemClock, ...options.clock };
  const { storage, waitUntil, watchSource = streamsOrPolls } = options;
  // No server streams a chain.
  const source: WatchSource = (target, given) =>
    watchSource(target.path.startsWith(CHAINS) ? { ...target, stream: undefined } : target, given);
  const feeds = new Map<string, Feed<unknown>>();
  const feedOf = sharedFeeds(feeds, new ChainTransport(options), clock, source, storage);
  const close = async (): Promise<void> => {
    const routers = [...feeds.values()].map((feed) => feed.shared<Router | undefined>(Router, () => undefined));
    await Promise.all([...feeds.values(), ...routers, client].map((each) => each?.close()));
  };
  return {
    ...client,
    discover: (name, given) => discoverRouted(feedOf, clock, waitUntil, name, given),
    // Keys use the same feeds, so that one limit counts all watches.
    kv: kvArea(client.transport, feedOf, watchSource, waitUntil),
    close,
    [asyncDispose]: close,
  };
}

// A command's client for a list in `-http-addr`. Commands without a list do not load it.
import type { ClientOptions } from "../client/app-client.ts";
import { type CommandClient, createClient } from "../client/command-client.ts";
import { failoverOf } from "../client/failover/failover.ts";

/** Creates a client that fails over between `options.addresses`. */
export function clientOfList(options: ClientOptions): CommandClient {
  const failover = failoverOf(options)!;
  return createClient(options, {
    ...failover,
    // An app's calls under "agent/" stay at the first address. A command that takes a list may ask any agent.
    carry: (request, ...rest) =>
      failover.carry({ ...request, options: Object.assign({ onlyAt: "" }, request.options) }, ...rest),
  });
}

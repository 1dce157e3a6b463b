// Which addresses of the web an agent calls, and what it shows them: the gateways of other datacenters (`remote_datacenters`), and
// the anchor of a client, the witness of two servers.
import type { AgentConfig, RemoteDatacenter } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Peers, Platform } from "../../platform.ts";
import { GatewayPeers } from "../../rpc/gateway-peers.ts";

/** What it works with. */
export interface GatewayTokensOptions {
  /** The way to all other agents. */
  readonly others: Peers;
  readonly platform: Pick<Platform, "fetch">;
  readonly timers: Timers;
  readonly config: Pick<AgentConfig, "anchor" | "datacenter" | "gatewayToken" | "witness">;
  /** As a reload has left them. */
  remoteDatacenters(): readonly RemoteDatacenter[];
}

/** The way to agents and to such addresses. */
export function gatewayPeers(options: GatewayTokensOptions): GatewayPeers {
  const { others, platform, timers, config, remoteDatacenters } = options;
  const { anchor, datacenter, gatewayToken, witness } = config;
  return new GatewayPeers({
    others,
    fetch: (request) => platform.fetch(request),
    timers,
    token(at) {
      if (at === anchor) return gatewayToken;
      if (at === witness?.address) return witness.token;
      return remoteDatacenters().find(({ address }) => address === at)?.token ?? null;
    },
    // An anchor may be that of several datacenters.
    query: (at) => (at === anchor ? `?dc=${encodeURIComponent(datacenter)}` : ""),
  });
}

// Picks the token for each URL that an agent calls: gateways of other datacenters (`remote_datacenters`), a client
// agent's hub, and the witness of two servers.
import type { AgentConfig, RemoteDatacenter } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Peers, Platform } from "../../platform.ts";
import { GatewayPeers } from "../../rpc/wire/gateway-outgoing.ts";

/** Dependencies of `gatewayPeers`. */
export interface GatewayTokensOptions {
  /** The transport for all other addresses. */
  readonly others: Peers;
  readonly platform: Pick<Platform, "fetch" | "tls">;
  readonly timers: Timers;
  readonly config: Pick<AgentConfig, "hubUrl" | "datacenter" | "gatewayToken" | "witness">;
  /** Returns the current list, which a reload can change. */
  remoteDatacenters(): readonly RemoteDatacenter[];
}

/** Returns a transport that reaches both ordinary agents and these URLs. */
export function gatewayPeers(options: GatewayTokensOptions): GatewayPeers {
  const { others, platform, timers, config, remoteDatacenters } = options;
  const { hubUrl, datacenter, gatewayToken, witness } = config;
  return new GatewayPeers({
    others,
    fetch(request, at) {
      const remote = remoteDatacenters().find(({ address }) => address === at);
      return remote === undefined || platform.tls === undefined
        ? platform.fetch(request)
        : platform.tls.fetchGateway(request, remote.name);
    },
    timers,
    token(at) {
      if (at === hubUrl) return gatewayToken;
      if (at === witness?.address) return witness.token;
      return remoteDatacenters().find(({ address }) => address === at)?.token ?? null;
    },
    // One hub address may serve several datacenters.
    query: (at) => (at === hubUrl ? `?dc=${encodeURIComponent(datacenter)}` : ""),
  });
}

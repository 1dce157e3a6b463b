// Reads discovery chains, also from an agent that has no mesh: version 0.1.0, or `connect.enabled = false`.
import type { DiscoveryChain } from "../../types/discovery-chain.ts";
import type { Query, Read, ReadOptions, RideOptions } from "../transport.ts";
import { ClientError, Transport } from "../transport.ts";
import { RoutingError } from "./routing-error.ts";

/** The path of the chains. */
export const CHAINS = "discovery-chain/";
const KINDS = ["service-router", "service-splitter", "service-resolver"];

/** A transport whose other reads are unchanged. */
export class ChainTransport extends Transport {
  override async read<T>(path: string, options?: ReadOptions, query?: Query, missing?: T): Promise<Read<T>> {
    if (!path.startsWith(CHAINS)) return super.read(path, options, query, missing);
    // The options that select instances mean nothing to a chain.
    const { datacenter, token, signal, consistency, index, wait, via }: RideOptions = options ?? {};
    const asker = { datacenter, token, signal, consistency };
    try {
      return await super.read(path, { ...asker, index, wait, via } as RideOptions);
    } catch (error) {
      if (!(error instanceof ClientError && error.body.includes("Connect must be enabled"))) throw error;
    }
    // Such an agent stores entries, but does not compile them. Without any, the chain is known.
    const name = path.slice(CHAINS.length);
    const entries = await Promise.all(KINDS.map((kind) => super.read(`config/${kind}/${name}`, asker, {}, null)));
    const kind = KINDS.find((_, at) => entries[at]?.value);
    if (kind)
      throw new RoutingError(`it has a ${kind}, which needs connect.enabled and agents of version 0.2.0 or later`);
    // Without an index, a watch polls.
    return { ...(entries[0] as Read<null>), index: 0, value: { Chain: plainChain(decodeURIComponent(name)) } as T };
  }
}

function plainChain(Service: string): Pick<DiscoveryChain, "StartNode" | "Nodes" | "Targets"> {
  return {
    StartNode: "own",
    Nodes: { own: { Type: "resolver", Name: Service, Resolver: { ConnectTimeout: "", Target: "own" } } },
    Targets: { own: { ID: Service, Service, MeshGateway: {}, Subset: {}, ConnectTimeout: "" } },
  };
}

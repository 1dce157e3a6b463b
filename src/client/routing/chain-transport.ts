// Reads discovery chains, which hold a service's compiled routes, splits and failover. An agent with `connect.enabled =
// false` compiles none. For it, this makes up a chain that leads to the plain service.
import type { DiscoveryChain } from "../../types/discovery-chain.ts";
import type { Query, Read, ReadOptions, ReplicaReadOptions } from "../transport.ts";
import { ClientError, Transport } from "../transport.ts";

/** The path of the chains. */
export const CHAINS = "discovery-chain/";
const KINDS = ["service-router", "service-splitter", "service-resolver"];

/** The reply of `/v1/discovery-chain`. */
export interface ChainReply {
  Chain: DiscoveryChain;
  /** The kinds of the service's entries, if the agent has no mesh to compile them. */
  Ignored?: string[];
}

/** A transport that makes up such a chain if the agent compiles none. It passes all other reads on unchanged. */
export class ChainTransport extends Transport {
  override async read<T>(path: string, options?: ReadOptions, query?: Query, missing?: T): Promise<Read<T>> {
    if (!path.startsWith(CHAINS)) return super.read(path, options, query, missing);
    // The options that select instances mean nothing to a chain.
    const {
      datacenter,
      token,
      signal,
      consistency,
      background,
      silenceMs,
      index,
      wait,
      via,
      reload,
      lane,
    }: ReplicaReadOptions = options ?? {};
    const common = { datacenter, token, signal, consistency, background, silenceMs, lane };
    try {
      return await super.read(path, { ...common, index, wait, via, reload } as ReplicaReadOptions);
    } catch (error) {
      if (!(error instanceof ClientError && error.body.includes("Connect must be enabled"))) throw error;
    }
    // Such an agent stores entries, but does not compile them. The plain service is better than none.
    const name = path.slice(CHAINS.length);
    const entries = await Promise.all(KINDS.map((kind) => super.read(`config/${kind}/${name}`, common, {}, null)));
    const Ignored = KINDS.filter((_, at) => entries[at]?.value);
    // Without an index, a watch polls.
    return {
      ...(entries[0] as Read<null>),
      index: 0,
      value: { Chain: plainChain(decodeURIComponent(name)), Ignored } as T,
    };
  }
}

function plainChain(Service: string): Pick<DiscoveryChain, "StartNode" | "Nodes" | "Targets"> {
  return {
    StartNode: "own",
    Nodes: { own: { Type: "resolver", Name: Service, Resolver: { ConnectTimeout: "", Target: "own" } } },
    Targets: { own: { ID: Service, Service, MeshGateway: {}, Subset: {}, ConnectTimeout: "" } },
  };
}

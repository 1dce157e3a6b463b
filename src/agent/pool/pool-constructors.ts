// Pool constructors are passed in to the agent, so that a hub-only bundle (hub-pool.ts) has no gossip code.
import { LeafPool, type LeafPoolOptions } from "./leaf-pool.ts";
import { GossipPool, type PoolOptions } from "./gossip-pool.ts";

/** A constructor for each kind of pool. */
export interface PoolConstructors {
  gossip(options: PoolOptions): GossipPool;
  /** For a client agent that joins a hub by URL. */
  leaf(options: LeafPoolOptions): LeafPool;
}

/** The default constructors. */
export const poolConstructors: PoolConstructors = {
  gossip: (options) => new GossipPool(options),
  leaf: (options) => new LeafPool(options),
};

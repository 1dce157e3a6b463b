// The ways to be in a pool of agents. Whoever makes an agent hands them in, so that a datacenter whose only pool is the sockets that its
// platform keeps (`anchor-pool.ts`) carries no gossip.
import { LeafPool, type LeafPoolOptions } from "./leaf-pool.ts";
import { GossipPool, type PoolOptions } from "./gossip-pool.ts";

/** What makes a pool of each kind. */
export interface PoolConstructors {
  gossip(options: PoolOptions): GossipPool;
  /** Of a client that has an address of the web in the place of servers. */
  leaf(options: LeafPoolOptions): LeafPool;
}

/** Both. */
export const poolConstructors: PoolConstructors = {
  gossip: (options) => new GossipPool(options),
  leaf: (options) => new LeafPool(options),
};

// Pool constructors are passed in to the agent, so that a hub-only bundle (hub-pool.ts) has no gossip code.
import { SpokePool, type SpokePoolOptions } from "./spoke-pool.ts";
import { GossipPool, type PoolOptions } from "./gossip-pool.ts";

/** A constructor for each kind of pool. */
export interface PoolConstructors {
  gossip(options: PoolOptions): GossipPool;
  /** For a client agent that joins a hub by URL. */
  spoke(options: SpokePoolOptions): SpokePool;
}

/** The default constructors. */
export const poolConstructors: PoolConstructors = {
  gossip: (options) => new GossipPool(options),
  spoke: (options) => new SpokePool(options),
};

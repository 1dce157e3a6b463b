// The operator's `join` and `force-leave` actions on an agent's pools.
import { OperationalError } from "../../types/error.ts";
import type { GossipPool } from "./gossip-pool.ts";
import { joinError } from "./retry-join.ts";

/** Joins a pool through the agent at `address`. @throws OperationalError if `pool` is null or the join fails. */
export async function joinThrough(address: string, pool: Pick<GossipPool, "join"> | null): Promise<void> {
  if (pool === null)
    throw new OperationalError("refused", "a client agent is not in the WAN pool: run join -wan on a server");
  const { contacted, failures } = await pool.join([address], true);
  if (contacted === 0 && failures.length > 0) throw joinError(failures);
}

/** Marks a failed member as left in the given pools. @throws OperationalError if neither pool has it. */
export async function forceLeave(
  node: string,
  prune: boolean,
  lan: Pick<GossipPool, "forceLeave"> | null,
  wan: Pick<GossipPool, "forceLeave"> | null,
  datacenter: string,
): Promise<void> {
  const suffix = `.${datacenter}`;
  const name = node.endsWith(suffix) ? node.slice(0, -suffix.length) : node;
  const isLan = (await lan?.forceLeave(name, prune)) === true;
  const isWan = (await wan?.forceLeave(node, prune)) === true;
  if (!isLan && !isWan) throw new OperationalError("refused", `agent: No node found with name '${node}'`);
}

// What an operator asks of an agent's pools: to join them through another agent, and to take a failed member for left.
import { OperationalError } from "../../types/error.ts";
import type { GossipPool } from "./gossip-pool.ts";
import { joinError } from "./retry-join.ts";
import type { Wan } from "../wan/wan.ts";

/** Joins a pool through the agent at an address; null: this agent is in none of that kind. @throws OperationalError that says why not. */
export async function joinThrough(address: string, pool: Pick<GossipPool, "join"> | null): Promise<void> {
  if (pool === null)
    throw new OperationalError("refused", "a client agent is in no WAN pool: join datacenters at their servers");
  const { contacted, failures } = await pool.join([address], true);
  if (contacted === 0 && failures.length > 0) throw joinError(failures);
}

/** Takes a failed member for left, in the pools that are given. @throws OperationalError when none has it. */
export async function forceLeave(
  node: string,
  prune: boolean,
  lan: Pick<GossipPool, "forceLeave"> | null,
  wan: Pick<Wan, "forceLeave"> | null,
  datacenter: string,
): Promise<void> {
  const suffix = `.${datacenter}`;
  const name = node.endsWith(suffix) ? node.slice(0, -suffix.length) : node;
  const isLan = (await lan?.forceLeave(name, prune)) === true;
  const isWan = (await wan?.forceLeave(node, prune)) === true;
  if (!isLan && !isWan) throw new OperationalError("refused", `agent: No node found with name '${node}'`);
}

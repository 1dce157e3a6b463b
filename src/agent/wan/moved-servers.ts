// The WAN pool accepts a server's new address only when the old one has failed, which takes half a minute. A rollout
// can move all servers of a datacenter in that time. So a server that has moved calls on the servers of other
// datacenters, and their routers try both of its addresses until the pool has decided.
import type { MemberView } from "../../gossip/types.ts";
import type { Timers } from "../../host/timers.ts";
import type { GossipPool } from "../pool/gossip-pool.ts";

/**
 * How long a second address is kept: longer than the longest suspicion at the default timings. If the old address is
 * still alive by then, the server has not moved, and the second address belonged to a copy of it.
 */
const KEPT_MS = 300_000;

/** The addresses that the WAN pool has not accepted yet. */
export class MovedServers {
  readonly #timers: Timers;
  readonly #heard = new Map<string, { address: string; untilMs: number }>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Notes a member's second address. For this server itself, that is the old one, and the others are told. */
  note(pool: GossipPool, name: string, address: string): void {
    const { now } = this.#timers;
    for (const [each, { untilMs }] of this.#heard) if (untilMs <= now) this.#heard.delete(each);
    if (this.#heard.get(name)?.address === address) return;
    this.#heard.set(name, { address, untilMs: now + KEPT_MS });
    const { self, members } = pool;
    if (name !== self.name) return;
    const others = members.filter(({ status, tags }) => status === "alive" && tags.dc !== self.tags.dc);
    // It fails only if the pool has stopped.
    pool
      .join(
        others.map((other) => other.address),
        true,
      )
      .catch(() => {});
  }

  /** The other address at which a member has spoken, or null. */
  secondAddressOf({ name, address }: MemberView): string | null {
    const heard = this.#heard.get(name);
    return heard === undefined || heard.address === address || heard.untilMs <= this.#timers.now ? null : heard.address;
  }
}

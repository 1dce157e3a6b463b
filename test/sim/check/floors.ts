// The least that a server may show. It never shows less than it once acknowledged or served, even after a restart or on
// an empty disk. So the floor of a run is everything that was committed at its start, and then whatever it has applied.
// Floors are indexes of the store. A restore brings back old values at a higher index, so it lowers no floor.
import type { Server } from "../../../src/server/server.ts";
import type { Checker, Sim, SimNode } from "../types.ts";
import type { Reference } from "./reference.ts";

export class Floors implements Checker {
  readonly name = "no read shows less";
  readonly #reference: Reference;
  /** What was committed when each run began. */
  readonly #started = new WeakMap<Server, number>();

  constructor(reference: Reference) {
    this.#reference = reference;
  }

  step(sim: Sim): void {
    for (const { server } of sim.touched ?? sim.nodes)
      if (server !== null && !this.#started.has(server)) this.#started.set(server, this.#reference.index);
  }

  /** The floor of a stale read that begins now. An agent without a store may ask any server, or one that starts later. */
  of(sim: Sim, node: SimNode): number {
    const floorOf = ({ server }: SimNode): number =>
      server === null ? this.#reference.index : Math.max(this.#started.get(server) ?? 0, server.state.lastIndex);
    return node.server === null ? Math.min(...sim.nodes.map(floorOf)) : floorOf(node);
  }
}

// A server that has always run as a read replica never votes or leads, and no server's configuration gives it a vote.
// One that has changed its role is exempt, because autopilot needs time. Every role must be right in the end.
import type { Checker, Sim } from "../types.ts";
import type { World } from "../world.ts";
import { raftOf } from "./reference.ts";

export class ReadReplicas implements Checker {
  readonly name = "a read replica never votes or leads";
  readonly #world: World;
  /** The ids of the servers that have run without `read_replica`. */
  readonly #exempt = new Set<string>();

  constructor(world: World) {
    this.#world = world;
    world.onSaid(({ from, message }) => {
      const isVote = message.type === "request-vote" || (message.type === "vote-response" && message.granted);
      if (isVote && this.#isBound(from.id)) world.fail(this.name, `${from.name} sends a ${message.type}`);
    });
  }

  #isBound(id: string): boolean {
    return !this.#exempt.has(id) && this.#world.agentOf(id)?.isReadReplica === true;
  }

  step(sim: Sim): void {
    const { servers, touched } = this.#world;
    for (const { id, isReadReplica } of servers) if (!isReadReplica) this.#exempt.add(id);
    for (const { id, name, server } of touched) {
      const raft = raftOf(server);
      if (raft === null) continue;
      if (raft.role !== "follower" && this.#isBound(id)) sim.fail(this.name, `${name} is ${raft.role}`);
      for (const listed of raft.configuration.servers) {
        if (!this.#isBound(listed.id)) continue;
        if (listed.voter) sim.fail(this.name, `${name} lists the read replica ${listed.id} as a voter`);
      }
    }
  }
}

/** True if every server is in the group with the role of its settings. */
export function hasRoles({ servers, group }: World): boolean {
  return servers.every((agent) =>
    group.servers.some(({ id, voter }) => id === agent.id && voter !== agent.isReadReplica),
  );
}

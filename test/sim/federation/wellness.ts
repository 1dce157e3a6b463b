// Periodically checks each datacenter's health: one working leader, all servers up and voting, and no pending operator
// work. Faults report their own start and end to `Weather`. This detects their after-effects.
import { raftOf } from "../check/reference.ts";
import type { Checker } from "../types.ts";
import { linkOf, type Weather } from "../weather.ts";
import type { World } from "../world.ts";

export class Wellness implements Checker {
  readonly name = "wellness";
  readonly everyMs = 200;
  readonly #weather: Weather;
  readonly #worlds: readonly World[];

  constructor(weather: Weather, worlds: readonly World[]) {
    this.#weather = weather;
    this.#worlds = worlds;
  }

  step(): void {
    for (const world of this.#worlds) {
      if (!isWell(world)) this.#weather.wrong(world.datacenter);
      const { known } = world;
      for (const other of this.#worlds)
        if (other !== world && !known.every((names) => names.includes(other.datacenter)))
          this.#weather.wrong(linkOf(world.datacenter, other.datacenter));
    }
  }
}

function isWell({ operator, servers, group }: World): boolean {
  if (!operator.isIdle || group.servers.length !== servers.length) return false;
  let leaders = 0;
  for (const { server, retired, departing, frozen, id, disk, isReadReplica } of servers) {
    if (raftOf(server) === null || retired || departing || frozen || disk.isLost) return false;
    if (!group.servers.some((member) => member.id === id && member.voter !== isReadReplica)) return false;
    if (server!.leading && server!.readable) leaders += 1;
  }
  return leaders === 1;
}

// The starts, faults and checkers of a run with `--forming`. Forming takes a moment, which scheduled faults rarely hit.
// So these strike just as a server gets its first entry.
import type { Random } from "../../../src/util/random.ts";
import { CLIENT_HOST } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { Parties } from "../simulate.ts";
import { between, chance, pick } from "../streams.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { Checker } from "../types.ts";
import type { World } from "../world.ts";

/** Gossip must first find the servers that it gave up during a partition. */
const FORMED_MS = 120_000;
const APART_MS = [0, 500, 5000, 15_000];

class Forming implements Checker {
  readonly name = "one cluster";
  readonly #world: World;
  readonly #random: Random;
  readonly #begun = new Set<SimAgent>();
  #first: { by: string; servers: string } | null = null;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random("forming");
    world.at(0, () => this.#start());
  }

  step(): void {
    const world = this.#world;
    for (const agent of world.touched) {
      const raft = agent.server?.raft;
      if (raft === undefined || raft.lastIndex === 0) continue;
      // An entry that is not durable yet may vanish in a crash, and nobody has then voted by it.
      if (raft.configurationIndex === 1 && raft.stableIndex > 0) {
        const servers = raft.configuration.servers.map(({ id }) => world.agentOf(id)?.name).join();
        const first = (this.#first ??= { by: agent.name, servers });
        if (servers !== first.servers)
          world.fail(this.name, `${first.by} began with ${first.servers}, but ${agent.name} with ${servers}`);
      }
      if (this.#begun.has(agent)) continue;
      this.#begun.add(agent);
      if (!world.isHealing && chance(this.#random, 0.5)) this.#strike();
    }
  }

  #start(): void {
    const world = this.#world;
    const random = this.#random;
    const apartMs = pick(random, APART_MS);
    for (const at of world.scenario.oldServers ?? []) {
      world.servers[at]!.isReleased = true;
      world.fire("forming-old-server");
    }
    for (const agent of world.servers) world.after(between(random, 0, apartMs), () => world.start(agent));
    if (chance(random, 0.5))
      this.#cutOff(
        world.servers.filter(() => chance(random, 0.4)),
        10_000,
      );
  }

  #strike(): void {
    const world = this.#world;
    const random = this.#random;
    this.#cutOff([...this.#begun], 40_000);
    for (const agent of world.servers) {
      if (!chance(random, 0.25)) continue;
      world.fire("forming-crash");
      world.after(0, () => world.crash(agent, between(random, 100, 3000)));
    }
  }

  #cutOff(agents: readonly SimAgent[], mostMs: number): void {
    const world = this.#world;
    const side = new Set(agents.map(({ host }) => host));
    const applies = (from: string, to: string): boolean =>
      !world.isHealing && from !== CLIENT_HOST && to !== CLIENT_HOST && side.has(from) !== side.has(to);
    const forMs = Math.round(between(this.#random, 500, mostMs));
    world.trace(`${agents.map(({ name }) => name).join()} are cut off for ${forMs} ms`);
    world.after(forMs, world.network.add({ kind: "forming-cut", loss: 1, applies }));
  }
}

export function createFormingSuite(world: World, options: SuiteOptions): Parties {
  const suite = createSuite({ workloads: ["register"], ...options });
  const problem = (): string | null => {
    const empty = world.servers.filter(({ server }) => server?.hasRaftState !== true);
    return empty.length === 0 ? null : empty.map(({ name, log }) => `${name} is empty (${log.at(-1)?.message})`).join();
  };
  return {
    ...suite,
    checkers: [new Forming(world), ...suite.checkers],
    demands: { healed: [{ checker: "all servers join", withinMs: FORMED_MS, problem }], writable: [], converged: [] },
  };
}

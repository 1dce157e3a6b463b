// Small writes and reads at every agent, beside the transfers. All must succeed. A write waits for the entries before
// it in the log, but a read must not wait for any transfer.
import type { SimAgent } from "../sim-agent.ts";
import { between, pick } from "../streams.ts";
import type { World } from "../world.ts";

const RULE = "small requests succeed";
const PAUSE_MS: readonly [number, number] = [200, 3000];
/** A read may cross three links twice, each with a full queue of a second or a lost packet. */
const READ_MS = 10_000;
const READS = ["", "&consistent", "&stale"];

export class SmallRequests {
  readonly #world: World;
  /** An agent that is stopped, or has not found its leader again. */
  away: SimAgent | null = null;
  isPaused = false;
  underWay = 0;
  answered = 0;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    for (const { nodes } of this.#world.datacenters) for (const agent of nodes) this.#later(agent);
  }

  #later(agent: SimAgent): void {
    const world = this.#world;
    world.after(between(world.random("small requests"), ...PAUSE_MS), () => {
      if (this.isPaused || agent === this.away) this.#later(agent);
      else void this.#ask(agent).then(() => this.#later(agent));
    });
  }

  async #ask(agent: SimAgent): Promise<void> {
    const world = this.#world;
    const random = world.random("small requests");
    const isWrite = random.below(3) === 0;
    const method = isWrite ? "PUT" : "GET";
    const { datacenter } = pick(random, world.datacenters);
    const target = `/v1/kv/small?dc=${datacenter}${isWrite ? "" : pick(random, READS)}`;
    const what = `${agent.name}: ${method} ${target}`;
    const startedMs = world.now;
    const cancel = isWrite ? null : world.after(READ_MS, () => world.found(RULE, `${what} takes over ${READ_MS} ms`));
    this.underWay += 1;
    const { status, body } = await agent
      .request(method, target, isWrite ? "x" : undefined)
      .catch((error: unknown) => ({ status: 0, body: String(error) }));
    cancel?.();
    this.underWay -= 1;
    this.answered += 1;
    if (status !== 200) world.found(RULE, `${what} after ${Math.round(world.now - startedMs)} ms: ${status} ${body}`);
  }
}

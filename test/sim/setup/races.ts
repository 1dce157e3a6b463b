// New machines race for invitations that have too few uses. Some invitations expire or are deleted meanwhile.
import { between, chance, pick } from "../streams.ts";
import type { World } from "../world.ts";
import { Clients } from "../workload/clients.ts";
import type { Issued } from "./ledger.ts";
import type { SecureSite } from "./site.ts";

const INVITERS = 2;
const PAUSE_MS = 6000;
/** Further winners never start their agent, because each one slows the run down. */
const CLIENTS_MAX = 3;
const TTLS = ["1s", "5s", "1h", "1h", "2400h"];
const WITHDRAWN_SHARE = 0.25;
/** The machines of one race start within one of these times. */
const SPREADS_MS = [0, 0, 50, 3000];

export class Races extends Clients {
  readonly name = "invitation";
  readonly #world: World;
  readonly #site: SecureSite;

  constructor(world: World, site: SecureSite) {
    super(INVITERS, PAUSE_MS);
    this.#world = world;
    this.#site = site;
  }

  protected override async turn(): Promise<void> {
    const { random, sim } = this;
    const Uses = 1 + random.below(3);
    const issued = await this.#site.invite({ Uses, TTL: pick(random, TTLS) });
    if (issued === null) return;
    const spreadMs = pick(random, SPREADS_MS);
    const later = (): Promise<void> => sim.sleep(between(random, 0, spreadMs));
    const racing = Array.from({ length: Uses + random.below(3) }, () => later().then(() => this.#race(issued)));
    if (chance(random, WITHDRAWN_SHARE)) await later().then(() => this.#site.withdraw(issued));
    await Promise.all(racing);
  }

  override finish(): void {}

  async #race(issued: Issued): Promise<void> {
    const world = this.#world;
    const agent = world.make("client");
    const hasJoined = await this.#site.join(this.#site.machineOf(agent), issued);
    this.answered += 1;
    if (!hasJoined || world.nodes.length - world.servers.length >= CLIENTS_MAX) return;
    world.admit(agent);
    world.start(agent);
  }
}

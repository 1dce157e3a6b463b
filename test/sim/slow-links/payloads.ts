// No link carries more than twice its payload. A link's payload is one copy of a transfer's data for each reason that
// the data has to cross it. Only large messages count, so that heartbeats and small requests hide nothing.
import { SMALL_BYTES_MAX } from "../../../src/rpc/link/paced-queue.ts";
import type { Direction, HostLink } from "../links/host-links.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { World } from "../world.ts";

const RULE = "no link carries more than twice its payload";
const JOURNAL_PATH = "/raft/1/journal";
/** Small things also add up to a large message now and then, such as a batch of entries or a list of members. */
const SLACK_BYTES = 32 * 1024;

export class Payloads {
  readonly #world: World;
  /** What each direction had carried at `begin`. */
  readonly #before = new Map<Direction, number>();
  /** Those that have passed on a request or its answer, and the journal, which follows a snapshot. */
  readonly #forwarding = new Set<Direction>();
  readonly #journals = new Set<Direction>();

  constructor(world: World) {
    const { network } = world;
    const { onSaid } = network;
    this.#world = world;
    network.onSaid = (from, toHost, path, bytes, isReply) => {
      onSaid?.(from, toHost, path, bytes, isReply);
      const reason = path === JOURNAL_PATH ? this.#journals : path.startsWith("/rpc/") ? this.#forwarding : null;
      if (bytes.length > SMALL_BYTES_MAX) reason?.add(this.#linkOf(from.host).up).add(this.#linkOf(toHost).down);
    };
  }

  /** What all links have carried of large messages. */
  get carriedBytes(): number {
    return this.#agents.reduce((sum, { host }) => sum + this.#linkOf(host).up.largeBytes, 0);
  }

  begin(): void {
    this.#forwarding.clear();
    this.#journals.clear();
    for (const { host } of this.#agents) {
      const { up, down } = this.#linkOf(host);
      this.#before.set(up, up.largeBytes).set(down, down.largeBytes);
    }
  }

  /**
   * @param written the datacenter whose servers must all get the data, or null if it was only read
   * @param journalBytes all that was ever written there
   */
  check(what: string, bytes: number, written: World | null, journalBytes: number): void {
    const servers = written?.servers ?? [];
    for (const agent of this.#agents) {
      const link = this.#linkOf(agent.host);
      const isLeader = agent === written?.leader;
      const copies = { up: isLeader ? servers.length - 1 : 0, down: !isLeader && servers.includes(agent) ? 1 : 0 };
      for (const way of ["up", "down"] as const) {
        const direction = link[way];
        const payload =
          bytes * (copies[way] + (this.#forwarding.has(direction) ? 1 : 0)) +
          (this.#journals.has(direction) ? journalBytes : 0);
        const carried = direction.largeBytes - this.#before.get(direction)!;
        if (carried === 0) continue;
        const text = `${what}: ${agent.name}'s link carried ${carried} bytes ${way}, for ${payload}`;
        this.#world.trace(text);
        if (carried > 2 * payload + SLACK_BYTES) this.#world.fail(RULE, text);
      }
    }
  }

  get #agents(): SimAgent[] {
    return this.#world.datacenters.flatMap(({ nodes }) => nodes);
  }

  #linkOf(host: string): HostLink {
    return this.#world.network.links!.of(host)!;
  }
}

// What a seed decides in a run with `--slow-links`: each host's link, and the transfers.
import type { Random } from "../../../src/util/random.ts";
import type { LinkSettings } from "../links/host-links.ts";
import type { Settings } from "../scenario.ts";
import { between, chance, pick } from "../streams.ts";

/** Some large data that has to cross the links. */
export interface Transfer {
  /**
   * `writes` puts all values at once. `list` reads them through a client agent. With `log` and `snapshot` a follower
   * misses them, and must catch up in that way.
   */
  readonly kind: "writes" | "list" | "log" | "snapshot";
  readonly values: number;
  readonly valueBytes: number;
  /** Picks the datacenter and the agents. */
  readonly seed: number;
}

export interface SlowLinks {
  /** For the servers of all datacenters, and then for the client agents. */
  readonly links: readonly LinkSettings[];
  /** They run one after the other. */
  readonly transfers: readonly Transfer[];
}

const KBITS = [256, 1000, 2000, 8000, 20_000];
const QUEUES_MS = [100, 300, 1000];
/** A round trip is up to four of these. */
const DISTANCES_MS = [1, 10, 50, 150];
/** A transfer has what the thinnest link carries in this time, within the limits below. */
const TRANSFER_MS: readonly [number, number] = [3000, 30_000];
const LARGE_BYTES = 400_000;
const TRANSFER_BYTES_MAX = 10_000_000;
const BITS = 8;

/** Gossip is about as slow as an agent's default. The log is so long that only a stopped server needs a snapshot. */
export function slowSettings(random: Random): Partial<Settings> {
  return {
    hasStreams: true,
    latencyMs: [0.2, 1],
    linkMs: [],
    electionTimeoutMs: pick(random, [500, 500, 1000]),
    patience: 10,
    gossipStretch: 10,
    wanStretch: 30,
    isReplicating: false,
    snapshotThreshold: 200,
    snapshotIntervalMs: 5000,
    trailingLogs: 1000,
  };
}

export function makeSlowLinks(random: Random, hosts: number): SlowLinks {
  const least = random.below(KBITS.length);
  const thinnest = random.below(hosts);
  const thinShare = pick(random, [0, 0.5, 1]);
  const farthestMs = pick(random, DISTANCES_MS);
  const links = Array.from({ length: hosts }, (_, at) => ({
    kbits: at === thinnest ? KBITS[least]! : chance(random, thinShare) ? pick(random, KBITS.slice(least)) : 0,
    queueMs: pick(random, QUEUES_MS),
    distanceMs: chance(random, 0.5) ? farthestMs : Math.round(between(random, 0, farthestMs)),
  }));
  const transfer = (kind: Transfer["kind"], valueBytes: number, values?: number): Transfer => {
    const carried = (between(random, ...TRANSFER_MS) * KBITS[least]!) / BITS;
    const bytes = Math.max(LARGE_BYTES, Math.min(TRANSFER_BYTES_MAX, carried));
    return { kind, values: values ?? Math.floor(bytes / valueBytes), valueBytes, seed: random.next() };
  };
  const transfers = [
    transfer("writes", LARGE_BYTES, 1),
    transfer("writes", pick(random, [36_000, LARGE_BYTES])),
    transfer("list", pick(random, [2000, 50_000])),
  ];
  transfers.splice(
    random.below(4),
    0,
    transfer(pick(random, ["log", "snapshot"]), pick(random, [36_000, LARGE_BYTES])),
  );
  return { links, transfers };
}

// What an agent has measured of its link to one address, and which timeouts follow from that.
import type { Direction, LinkMeter } from "../../platform.ts";
import { DistanceMeter } from "./distance-meter.ts";
import { RateMeter } from "./rate-meter.ts";

/** A peer that trickles is given up below this rate, which is 16 kbit/s. */
export const LOWEST_BYTES_PER_MS = 2;
/** A transfer whose progress nobody reports must reach this rate, which is 128 kbit/s. */
export const UNSEEN_BYTES_PER_MS = 16;
/** How long a peer that answers at once may be silent, on a link without delay. */
const SILENCE_MS = 1000;
/** How long a server of another datacenter may be silent. It may be a Worker, which has to start first. */
const REMOTE_SILENCE_MS = 1500;
/** How long such a server may be silent until its link is measured. The first call needs several handshakes. */
export const FIRST_SILENCE_MS = 2000;
/** The limit on what round trips add to a wait. */
const SLACK_MS_MAX = 15_000;
/** The round trip is the shortest of the recent samples, because queues and stalls only ever add to one. */
const SAMPLES_MAX = 8;
const RECENT_MS = 7000;

/** A transfer counts as under way for this long after its last bytes. */
const TRANSFERRING_MS = 2000;

/** The link to one address. */
export class Link implements LinkMeter {
  /** The address is a URL, which may lead to several servers. */
  readonly isGateway: boolean;
  readonly #now: () => number;
  readonly #isRemote: boolean;
  readonly #samples: { readonly atMs: number; readonly roundTripMs: number }[] = [];
  #latestMs = 0;
  /** Null until it has been measured. */
  roundTripMs: number | null = null;
  /** When the last sample was taken, and when bytes last arrived, in monotonic milliseconds. */
  measuredMs: number = -Infinity;
  heardMs: number = -Infinity;
  /** The size of the large calls that have not ended. */
  largeBytes = 0;
  /** None of them is larger than this. */
  largestBytes = 0;
  /** No timeout depends on these two. */
  readonly distance: DistanceMeter = new DistanceMeter();
  readonly rates: Readonly<Record<Direction, RateMeter>> = { sent: new RateMeter(), received: new RateMeter() };
  readonly #remeasured: (() => void) | undefined;

  /** @param remeasured called when `distance` or `rates` has a new figure, at most every few seconds or megabytes */
  constructor(
    now: () => number,
    { address = "", datacenter }: { address?: string; datacenter?: string } = {},
    remeasured?: () => void,
  ) {
    this.#remeasured = remeasured;
    this.isGateway = address.includes("://");
    this.#isRemote = this.isGateway || datacenter !== undefined;
    this.#now = now;
  }

  measured(roundTripMs: number): void {
    const samples = this.#samples;
    const atMs = this.#now();
    samples.push({ atMs, roundTripMs });
    while (samples.length > SAMPLES_MAX || atMs - samples[0]!.atMs > RECENT_MS) samples.shift();
    this.roundTripMs = samples.reduce((least, each) => Math.min(least, each.roundTripMs), roundTripMs);
    this.#latestMs = roundTripMs;
    this.measuredMs = atMs;
    if (this.distance.add(atMs, roundTripMs, this.isTransferring)) this.#remeasured?.();
  }

  carried(direction: Direction, bytes: number, tookMs: number): void {
    const { distance } = this;
    const roundTripMs = distance.isInDoubt ? this.#latestMs : (distance.roundTripMs ?? this.roundTripMs ?? 0);
    if (this.rates[direction].add(this.#now(), bytes, tookMs, roundTripMs)) this.#remeasured?.();
  }

  /** True while large messages are waiting for the link. */
  get isTransferring(): boolean {
    const { sent, received } = this.rates;
    return this.#now() - Math.max(sent.countedMs, received.countedMs) < TRANSFERRING_MS;
  }

  heard(): void {
    this.heardMs = this.#now();
  }

  /**
   * Eight round trips let TCP resend a packet three times. Two of them are the latest sample, so that the timeout grows
   * at once with a queue, while one stall of the peer adds little.
   */
  silenceMs(workMs?: number, unseenBytes: number = this.largeBytes): number {
    const slackMs = Math.min(SLACK_MS_MAX, 6 * (this.roundTripMs ?? 0) + 2 * this.#latestMs);
    const remoteMs = this.roundTripMs === null ? FIRST_SILENCE_MS : REMOTE_SILENCE_MS;
    const leastMs = workMs ?? (this.#isRemote ? remoteMs : SILENCE_MS);
    return leastMs + slackMs + unseenBytes / UNSEEN_BYTES_PER_MS;
  }
}

// Network coordinates (Dabek et al., "Vivaldi: A Decentralized Network Coordinate System", 2004). Like Serf, this uses
// heights, a non-Euclidean adjustment (Ledlie et al. 2007), a median filter and gravity towards the origin. It uses
// only + - * / and the square root, which all engines round identically.
import type { Random } from "../util/random.ts";
import type { GossipCoordinate } from "./types.ts";

const DIMENSIONS = 8;
/** The initial and maximum error estimate. */
const ERROR_MAX = 1.5;
/** How much one measurement moves the error estimate, and the coordinate. */
const ERROR_FACTOR = 0.25;
const MOVE_FACTOR = 0.25;
const ADJUSTMENT_WINDOW = 20;
const HEIGHT_MIN_S = 10e-6;
const FILTER_SAMPLES = 3;
/** The distance scale of gravity. The pull grows with the distance from the origin. */
const GRAVITY_RHO = 150;
const ZERO = 1e-6;
const RTT_MAX_S = 10;

/** The initial coordinate. */
function origin(dimensions: number): GossipCoordinate {
  return { Vec: Array.from({ length: dimensions }, () => 0), Error: ERROR_MAX, Adjustment: 0, Height: HEIGHT_MIN_S };
}

function magnitudeOf(vector: readonly number[]): number {
  let squares = 0;
  for (const x of vector) squares += x * x;
  return Math.sqrt(squares);
}

/** The distance in seconds, without adjustments. */
function rawDistance(a: GossipCoordinate, b: GossipCoordinate): number {
  return magnitudeOf(a.Vec.map((x, i) => x - (b.Vec[i] as number))) + a.Height + b.Height;
}

/** Estimated round trip in seconds. Like `distance` in util, but avoids `**`, whose rounding varies by engine. */
export function estimatedRtt(a: GossipCoordinate, b: GossipCoordinate): number {
  const raw = rawDistance(a, b);
  const adjusted = raw + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : raw;
}

function isUsable(coordinate: GossipCoordinate, dimensions: number): boolean {
  const { Vec, Error, Adjustment, Height } = coordinate;
  return Vec.length === dimensions && [...Vec, Error, Adjustment, Height].every((part) => Number.isFinite(part));
}

/** Maintains the local coordinate from round-trip measurements. */
export class CoordinateClient {
  readonly #random: Random;
  readonly #origin: GossipCoordinate;
  #own: GossipCoordinate;
  readonly #adjustments: number[] = Array.from({ length: ADJUSTMENT_WINDOW }, () => 0);
  #adjustmentAt = 0;
  /** The last round trips by member. */
  readonly #samples = new Map<string, number[]>();
  /** How many times the coordinate diverged and was reset. */
  resets = 0;

  /** @param start the initial coordinate, which also sets the number of dimensions. */
  constructor(random: Random, start: GossipCoordinate = origin(DIMENSIONS)) {
    this.#random = random;
    this.#origin = origin(start.Vec.length);
    this.#own = start;
  }

  get own(): GossipCoordinate {
    return this.#own;
  }

  /** Applies a round trip of `rttS` seconds to member `name` at `other`. Returns false if the sample is invalid. */
  update(name: string, other: GossipCoordinate, rttS: number): boolean {
    if (!isUsable(other, this.#origin.Vec.length) || !(rttS >= 0 && rttS <= RTT_MAX_S)) return false;
    const filtered = this.#filter(name, rttS);
    this.#move(other, Math.max(ZERO, filtered));
    this.#adjust(other, filtered);
    this.#fall();
    if (!isUsable(this.#own, this.#origin.Vec.length)) {
      this.#own = this.#origin;
      this.resets += 1;
    }
    return true;
  }

  /** True if each of the recent round trips to this member took longer than `ms`. */
  isFartherThan(name: string, ms: number): boolean {
    const samples = this.#samples.get(name);
    return samples?.length === FILTER_SAMPLES && Math.min(...samples) > ms / 1000;
  }

  forget(name: string): void {
    this.#samples.delete(name);
  }

  /** The median of recent samples, so that one slow reply has no effect. */
  #filter(name: string, rttS: number): number {
    const samples = this.#samples.getOrInsert(name, []);
    samples.push(rttS);
    if (samples.length > FILTER_SAMPLES) samples.shift();
    return samples.toSorted((a, b) => a - b)[samples.length >> 1] as number;
  }

  #move(other: GossipCoordinate, rttS: number): void {
    const estimate = estimatedRtt(this.#own, other);
    const wrongness = Math.abs(estimate - rttS) / rttS;
    const weight = this.#own.Error / Math.max(ZERO, this.#own.Error + other.Error);
    const share = ERROR_FACTOR * weight;
    const error = Math.min(ERROR_MAX, share * wrongness + this.#own.Error * (1 - share));
    this.#own = this.#pushed({ ...this.#own, Error: error }, MOVE_FACTOR * weight * (rttS - estimate), other);
  }

  #adjust(other: GossipCoordinate, rttS: number): void {
    this.#adjustments[this.#adjustmentAt] = rttS - rawDistance(this.#own, other);
    this.#adjustmentAt = (this.#adjustmentAt + 1) % ADJUSTMENT_WINDOW;
    let sum = 0;
    for (const adjustment of this.#adjustments) sum += adjustment;
    this.#own = { ...this.#own, Adjustment: sum / (2 * ADJUSTMENT_WINDOW) };
  }

  /** Gravity, so that the pool as a whole does not drift away. */
  #fall(): void {
    const share = estimatedRtt(this.#origin, this.#own) / GRAVITY_RHO;
    this.#own = this.#pushed(this.#own, -(share * share), this.#origin);
  }

  /** Moves `from` away from `other` by `force` seconds. */
  #pushed(from: GossipCoordinate, force: number, other: GossipCoordinate): GossipCoordinate {
    const away = from.Vec.map((x, i) => x - (other.Vec[i] as number));
    const apart = magnitudeOf(away);
    const unit = apart > ZERO ? away.map((x) => x * (1 / apart)) : this.#randomDirection();
    const height =
      apart > ZERO ? Math.max(HEIGHT_MIN_S, ((from.Height + other.Height) * force) / apart + from.Height) : from.Height;
    return { ...from, Vec: from.Vec.map((x, i) => x + (unit[i] as number) * force), Height: height };
  }

  #randomDirection(): number[] {
    const vector = this.#own.Vec.map(() => this.#random.float() - 0.5);
    const magnitude = magnitudeOf(vector);
    // A random vector is almost never this short.
    return magnitude > ZERO ? vector.map((x) => x / magnitude) : [1, ...vector.slice(1).map(() => 0)];
  }
}

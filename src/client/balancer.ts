// Picks the instance for the next request: the better of two random ones, by latency and requests in flight
// (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing"). Nearby instances are preferred unless they
// are overloaded or ejected. Instances that keep failing are ejected for a while, but never more than half of them.
import type { Clock } from "./clock.ts";
import type { Instance } from "./instance.ts";

/** An instance is ejected after this many consecutive failures. */
const FAILURES_MAX = 3;
/** Length of the first ejection. It doubles with each consecutive ejection, up to the maximum. */
const EJECTION_MS = 10_000;
const EJECTION_MAX_MS = 300_000;
/** A measured latency decays to about a third in this time, so that a slow instance is tried again eventually. */
const MEMORY_MS = 10_000;

/** Load statistics for one instance. */
interface Load {
  instance: Instance;
  inFlight: number;
  /** Moving average, weighted towards recent requests; 0 before the first measurement. */
  latencyMs: number;
  measuredAt: number;
  /** Consecutive failures. */
  failures: number;
  ejections: number;
  ejectedUntil: number;
}

const untouched: Omit<Load, "instance"> = {
  inFlight: 0,
  latencyMs: 0,
  measuredAt: 0,
  failures: 0,
  ejections: 0,
  ejectedUntil: -Infinity,
};

/** Controls which instances are preferred. */
export interface BalancerOptions {
  /** The preferred zone. Matched against `Service.Locality.Zone`, or the service or node metadata key `zoneMeta`. */
  zone?: string;
  /** Distant instances are considered once the chosen nearby one has this many requests in flight. Default: 32. */
  spillInFlight?: number;
}

/** Chooses among instances, based on the outcomes of earlier requests. */
export class Balancer {
  readonly #clock: Clock;
  readonly #options: BalancerOptions;
  #loads = new Map<string, Load>();
  #instances: readonly Instance[] = [];
  #near: Load[] = [];
  #far: Load[] = [];
  /** The time at which the last current ejection ends. */
  #allBackAt = -Infinity;
  /** Mean latency over all instances, used for those not measured yet. */
  #meanMs = 1;

  constructor(clock: Clock, options: BalancerOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Replaces the list but keeps the statistics of remaining instances. The first `nearest` count as nearby. */
  update(instances: readonly Instance[], nearest: number): void {
    if (instances === this.#instances) return;
    const { zone } = this.#options;
    this.#instances = instances;
    const loads = new Map<string, Load>();
    this.#near = [];
    this.#far = [];
    for (const [at, instance] of instances.entries()) {
      const load = this.#loads.get(instance.key) ?? { ...untouched, instance };
      load.instance = instance;
      loads.set(instance.key, load);
      const isNear = zone === undefined ? at < nearest : instance.zone === zone;
      (isNear ? this.#near : this.#far).push(load);
    }
    this.#loads = loads;
  }

  /** Picks an instance, or null if there are none. Ejected and `tried` instances are a last resort. */
  pick(tried?: ReadonlySet<string>): Instance | null {
    const { spillInFlight = 32 } = this.#options;
    const now = this.#clock.now();
    const isUntried = (load: Load): boolean => !tried?.has(load.instance.key);
    const isOpen = (load: Load): boolean => load.ejectedUntil <= now && isUntried(load);
    for (const isUsable of [isOpen, isUntried, () => true]) {
      const near = this.#better(this.#near, isUsable, now);
      // Use distant instances too if the nearby ones are overloaded, or at least half of them are ejected.
      const isShort = near === null || near.inFlight >= spillInFlight || this.#isDepleted(now);
      const far = isShort ? this.#better(this.#far, isUsable, now) : null;
      const best = this.#lighter(near, far, now);
      if (best !== null) return best.instance;
    }
    return null;
  }

  /** Counts a request as in flight. Call the returned function once with the outcome, or null if it is unknown. */
  begin({ key }: Instance): (isHealthy: boolean | null) => void {
    const load = this.#loads.get(key);
    if (load === undefined) return () => {};
    const start = this.#clock.now();
    load.inFlight += 1;
    return (isHealthy) => {
      load.inFlight -= 1;
      const now = this.#clock.now();
      if (isHealthy) this.#succeeded(load, now, now - start);
      else if (isHealthy === false) this.#failed(load, now);
    };
  }

  /** Keys of the currently ejected instances. */
  get ejected(): string[] {
    return this.#out([...this.#loads.values()]).map(({ instance }) => instance.key);
  }

  #succeeded(load: Load, now: number, latencyMs: number): void {
    const weight = load.latencyMs === 0 ? 0 : Math.exp((load.measuredAt - now) / MEMORY_MS) * 0.7;
    load.latencyMs = Math.max(0.01, load.latencyMs * weight + latencyMs * (1 - weight));
    load.measuredAt = now;
    this.#meanMs += (latencyMs - this.#meanMs) / 16;
    load.failures = 0;
    if (now - load.ejectedUntil > EJECTION_MS) load.ejections = 0;
  }

  #failed(load: Load, now: number): void {
    load.failures += 1;
    if (load.failures < FAILURES_MAX || load.ejectedUntil > now) return;
    if (this.ejected.length + 1 > this.#loads.size / 2) {
      // The instance cannot be ejected. Penalise it, so that fast failures do not make it look fastest.
      load.latencyMs = EJECTION_MS;
      load.measuredAt = now;
      return;
    }
    load.ejectedUntil = now + Math.min(EJECTION_MS * 2 ** load.ejections, EJECTION_MAX_MS);
    load.ejections += 1;
    this.#allBackAt = Math.max(this.#allBackAt, load.ejectedUntil);
    // After the instance returns, a single failure ejects it again.
    load.failures = FAILURES_MAX - 1;
  }

  #isDepleted(now: number): boolean {
    const out = now < this.#allBackAt ? this.#out(this.#near).length : 0;
    return out > 0 && out >= this.#near.length / 2;
  }

  #out(loads: Load[]): Load[] {
    const now = this.#clock.now();
    return loads.filter((load) => load.ejectedUntil > now);
  }

  #better(loads: readonly Load[], isUsable: (load: Load) => boolean, now: number): Load | null {
    const first = this.#draw(loads, isUsable, null);
    return first && this.#lighter(first, this.#draw(loads, isUsable, first), now);
  }

  #lighter(one: Load | null, other: Load | null, now: number): Load | null {
    return one === null || (other !== null && this.#score(other, now) < this.#score(one, now)) ? other : one;
  }

  /** Returns the first usable instance, scanning from a random position. */
  #draw(loads: readonly Load[], isUsable: (load: Load) => boolean, except: Load | null): Load | null {
    const start = Math.floor(this.#clock.random() * loads.length);
    for (let step = 0; step < loads.length; step += 1) {
      const load = loads[(start + step) % loads.length] as Load;
      if (load !== except && isUsable(load)) return load;
    }
    return null;
  }

  /** Estimates how long a request would wait. An idle, unmeasured instance scores 0, so one request probes it soon. */
  #score({ latencyMs, measuredAt, inFlight, instance }: Load, now: number): number {
    if (latencyMs === 0) return (this.#meanMs * inFlight) / instance.weight;
    return (latencyMs * Math.exp((measuredAt - now) / MEMORY_MS) * (inFlight + 1)) / instance.weight;
  }
}

// Picks the instance for the next request: the better of two random ones, by latency and requests in flight
// (Mitzenmacher, "The Power of Two Choices in Randomized Load Balancing"). Nearby instances are preferred unless they
// are overloaded or ejected. Instances that keep failing are ejected for a while, but never more than half of them.
import type { Clock } from "../clock.ts";
import type { Instance } from "./instance.ts";

/** An instance is ejected after this many consecutive failures. */
const FAILURES_MAX = 3;
/** Length of the first ejection. It doubles with each consecutive ejection, up to the maximum. */
const EJECTION_MS = 10_000;
const EJECTION_MAX_MS = 300_000;
/** A measured latency decays to about a third in this time, so that a slow instance is tried again eventually. */
const MEMORY_MS = 10_000;
/** Aborted requests count as failures once an instance has kept them waiting this long in all, without any success. */
const HUNG_MS = 1_000;

/** How a request ended: well or badly, by its signal's timeout, by another abort, or null if that says nothing. */
type Ending = boolean | "timeout" | "abort" | null;

/** The load and the health of one instance. */
interface Load {
  /** How long a request would wait. It is 0 for an idle, unmeasured instance, so one request probes it soon. */
  wait(): number;
  ejected(): boolean;
  isFailing(): boolean;
  /** True if it has `spillInFlight` requests in flight. */
  isFull(): boolean;
  begin(): (ending: Ending) => void;
}

type Test = (instance: Instance) => boolean;

/** Controls which instances are preferred. */
export interface BalancerOptions {
  /** The preferred zone. Matched against `Service.Locality.Zone`, or the service or node metadata key `zoneMeta`. */
  zone?: string;
  /** Distant instances are considered once the chosen nearby one has this many requests in flight. Default: 32. */
  spillInFlight?: number;
}

/** Chooses among instances, based on the outcomes of earlier requests. */
export interface Balancer {
  /**
   * Picks one of `instances`, or null if there are none. Ejected and `tried` instances are a last resort. An instance
   * keeps its statistics for as long as it is in the list.
   */
  pick(instances: readonly Instance[], tried?: ReadonlySet<string>): Instance | null;
  /** Counts a picked instance as busy. Call the returned function once, when the request ends. */
  begin(instance: Instance): (ending: Ending) => void;
  /** Whether the last request to the instance has failed. */
  isFailing(instance: Instance): boolean;
  /** Keys of the currently ejected instances. */
  ejected(): string[];
}

/** With `near`, the closest half of the instances counts as nearby. With neither `near` nor `zone`, all of them do. */
export function balancer(
  { now, random }: Clock,
  { zone, near, spillInFlight = 32 }: BalancerOptions & { near?: string },
): Balancer {
  let loads = new Map<string, Load>();
  let known: readonly Instance[] = [];
  let nearby: Instance[] = [];
  let distant: Instance[] = [];
  /** The time at which the last current ejection ends. */
  let allBackAt = -Infinity;
  /** Mean latency over all instances, used for those not measured yet. */
  let meanMs = 1;
  /** The same mean, but it starts at the first measurement. */
  let usualMs: number | undefined;

  const newLoad = (): Load => {
    let inFlight = 0;
    /** Moving average, weighted towards recent requests; 0 before the first measurement. */
    let latencyMs = 0;
    let measuredAt = 0;
    let failures = 0;
    let ejections = 0;
    let ejectedUntil = -Infinity;
    /** How long overdue requests have waited since the last success, and up to when that is counted. */
    let hungMs = 0;
    let countedAt = -Infinity;
    /** The share of the measured latency that still counts. */
    const memory = (): number => Math.exp((measuredAt - now()) / MEMORY_MS);
    const measured = (tookMs: number): void => {
      const weight = latencyMs && memory() * 0.7;
      latencyMs = Math.max(0.01, latencyMs * weight + tookMs * (1 - weight));
      measuredAt = now();
    };
    const succeeded = (tookMs: number): void => {
      measured(tookMs);
      meanMs += (tookMs - meanMs) / 16;
      usualMs = ((usualMs ?? tookMs) * 15 + tookMs) / 16;
      failures = hungMs = 0;
      countedAt = now();
      if (now() - ejectedUntil > EJECTION_MS) ejections = 0;
    };
    const failed = (): void => {
      if (++failures < FAILURES_MAX || ejectedUntil > now()) return;
      if (known.filter(isEjected).length + 1 > known.length / 2) {
        // The instance cannot be ejected. Penalise it, so that fast failures do not make it look fastest.
        latencyMs = EJECTION_MS;
        measuredAt = now();
      } else {
        ejectedUntil = now() + Math.min(EJECTION_MS * 2 ** ejections++, EJECTION_MAX_MS);
        allBackAt = Math.max(allBackAt, ejectedUntil);
        // After the instance returns, a single failure ejects it again.
        failures = FAILURES_MAX - 1;
      }
    };
    const aborted = (tookMs: number, isTimeout: boolean): void => {
      // The reply would have taken at least this long. Unmeasured, an instance that hangs would look fastest.
      if (tookMs > (latencyMs && latencyMs * memory())) measured(tookMs);
      // A plain abort may come from a timer or from a visitor who left. Only the length of the wait tells them apart.
      if (!isTimeout && tookMs <= 2 * (usualMs ?? HUNG_MS / 2)) return;
      // Waits that overlap count once, so a page that cancels many requests together ejects nothing.
      hungMs += Math.min(tookMs, now() - countedAt);
      countedAt = now();
      if (hungMs >= HUNG_MS) failed();
    };
    return {
      wait: () => (latencyMs ? latencyMs * memory() * (inFlight + 1) : meanMs * inFlight),
      ejected: () => ejectedUntil > now(),
      isFailing: () => failures > 0,
      isFull: () => inFlight >= spillInFlight,
      begin() {
        const start = now();
        inFlight++;
        return (ending) => {
          inFlight--;
          if (ending === true) succeeded(now() - start);
          else if (ending === false) failed();
          else if (ending) aborted(now() - start, ending === "timeout");
        };
      },
    };
  };
  const loadOf = (instance: Instance): Load => loads.get(instance.key) ?? newLoad();
  const isEjected = (instance: Instance): boolean => loadOf(instance).ejected();
  const cost = (instance: Instance): number => loadOf(instance).wait() / instance.weight;
  const isNear = (instance: Instance, at: number): boolean =>
    zone === undefined ? !near || at < 2 || at < known.length / 2 : instance.zone === zone;
  const lighter = (one?: Instance, other?: Instance): Instance | undefined =>
    !one || (other && cost(other) < cost(one)) ? other : one;
  /** Returns the first usable instance, scanning from a random position. */
  const draw = (group: Instance[], isUsable: Test, except?: Instance): Instance | undefined => {
    const start = Math.floor(random() * group.length);
    for (let step = 0; step < group.length; step++) {
      const instance = group[(start + step) % group.length] as Instance;
      if (instance !== except && isUsable(instance)) return instance;
    }
    return undefined;
  };
  const better = (group: Instance[], isUsable: Test): Instance | undefined => {
    const first = draw(group, isUsable);
    return first && lighter(first, draw(group, isUsable, first));
  };

  return {
    pick(instances, tried) {
      if (instances !== known) {
        known = instances;
        loads = new Map(known.map((instance) => [instance.key, loadOf(instance)]));
        nearby = known.filter(isNear);
        distant = known.filter((instance, at) => !isNear(instance, at));
      }
      const isUntried: Test = (instance) => !tried?.has(instance.key);
      const isOpen: Test = (instance) => !isEjected(instance) && isUntried(instance);
      for (const isUsable of [isOpen, isUntried, () => true]) {
        const close = better(nearby, isUsable);
        // Use distant instances too if the nearby ones are overloaded, or at least half of them are ejected.
        const isShort =
          !close ||
          loadOf(close).isFull() ||
          (now() < allBackAt && nearby.filter(isEjected).length >= nearby.length / 2);
        const best = isShort ? lighter(close, better(distant, isUsable)) : close;
        if (best) return best;
      }
      return null;
    },
    begin: (instance) => loadOf(instance).begin(),
    isFailing: (instance) => loadOf(instance).isFailing(),
    ejected: () => known.filter(isEjected).map((instance) => instance.key),
  };
}

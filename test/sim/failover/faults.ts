// What happens to applications with several addresses, and to their requests.
import type { Random } from "../../../src/util/random.ts";
import type { EndFault, FaultKind } from "../faults/fault-kind.ts";
import { START_MS } from "../node-clock.ts";
import { between, pick } from "../streams.ts";
import type { World } from "../world.ts";
import type { Callers } from "./callers.ts";
import type { Mishap } from "./front.ts";

/** The applications in each world that has some. */
export const callersIn: WeakMap<World, Callers> = new WeakMap();

/** The first two straddle the store's limits for a start. */
const CLOCK_ERRORS_MS = [30_000, 90_000, 400 * 86_400_000];

const fault = (
  name: string,
  what: string,
  lastsMs: readonly [number, number],
  begin: (callers: Callers, random: Random, world: World) => EndFault,
): FaultKind => ({
  name,
  what,
  isFailover: true,
  everyMs: 30_000,
  lastsMs,
  begin(world, random) {
    const callers = callersIn.get(world);
    return callers === undefined ? null : begin(callers, random, world);
  },
});

const mishap = (kind: Mishap, what: string, shareMax: number): FaultKind =>
  fault(kind, what, [2000, 30_000], ({ front }, random) => {
    const active = { kind, share: between(random, 0.05, shareMax) };
    front.mishaps.add(active);
    return () => void front.mishaps.delete(active);
  });

export const failoverFaults: readonly FaultKind[] = [
  mishap("http-reply-lost", "an application gets a reset, a 504 or nothing in place of a reply", 0.4),
  mishap("http-late", "requests arrive up to 100 s late, also after their connection broke", 0.3),
  mishap("http-duplicate", "writes with a key arrive again at any agent, up to 100 s later", 0.8),
  fault("http-refused", "all addresses refuse one application", [1000, 40_000], ({ front, apps }, random) => {
    if (front.refused.size > 0) return null;
    front.refused.add(pick(random, apps).name);
    return () => front.refused.clear();
  }),
  fault(
    "caller-clock-wrong",
    "an application's wall clock jumps, and stays wrong",
    [0, 0],
    ({ apps }, random, world) => {
      world.fire("caller-clock-wrong");
      pick(random, apps).process.epochMs = START_MS + between(random, -1, 1) * pick(random, CLOCK_ERRORS_MS);
      return null;
    },
  ),
  fault("caller-paused", "an application stands still", [500, 80_000], ({ apps }, random, world) => {
    world.fire("caller-paused");
    return pick(random, apps).process.pause();
  }),
];

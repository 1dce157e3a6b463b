// What happens to the copies of an application.
import type { Random } from "../../../src/util/random.ts";
import type { EndFault, FaultKind } from "../faults/fault-kind.ts";
import { chance, pick } from "../streams.ts";
import type { World } from "../world.ts";
import type { Copies, Copy } from "./copies.ts";

/** The copies in each world that has some. */
export const copiesIn: WeakMap<World, Copies> = new WeakMap();

function fault(
  name: string,
  what: string,
  lastsMs: readonly [number, number],
  begin: (copy: Copy, copies: Copies, random: Random) => EndFault,
): FaultKind {
  return {
    name,
    what,
    isApps: true,
    everyMs: 30_000,
    lastsMs,
    begin(world, random) {
      const copies = copiesIn.get(world);
      if (!copies?.running.length) return null;
      world.fire(name);
      return begin(copies.victim(random), copies, random);
    },
  };
}

const cutOf = (random: Random): "refuse" | "silent" => pick(random, ["refuse", "silent"]);

export const appFaults: readonly FaultKind[] = [
  fault(
    "app-crash",
    "a copy is killed, and starts again at its address or another",
    [200, 30_000],
    (copy, copies, random) => {
      copies.crash(copy);
      return () => copies.launch(chance(random, 0.5) ? copy : undefined);
    },
  ),
  fault("app-deploy", "a new copy starts, and then an old one shuts down", [100, 10_000], (copy, copies) => {
    copies.launch();
    return () => void (copies.running.includes(copy) && copies.close(copy));
  }),
  fault("app-paused", "a copy stands still", [500, 60_000], ({ process }) => process.pause()),
  fault("app-cut", "a copy's requests are refused or lost", [200, 60_000], ({ process }, _copies, random) =>
    process.cut(cutOf(random)),
  ),
  fault("apps-cut", "all copies lose the datacenter for a moment", [200, 5000], (_copy, { running }, random) => {
    const ends = running.map(({ process }) => process.cut(cutOf(random)));
    return () => {
      for (const end of ends) end();
    };
  }),
];

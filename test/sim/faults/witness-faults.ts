// Faults of a two-server group's witness, and of the link to it.
import { CLIENT_HOST } from "../network.ts";
import { between, pick } from "../streams.ts";
import type { FaultKind } from "./fault-kind.ts";

export const witnessFaults: readonly FaultKind[] = [
  {
    name: "witness-ended",
    what: "the object of the witness is ended, and made anew",
    everyMs: 8000,
    lastsMs: [1, 3000],
    isWitness: true,
    begin(world, _random, { forMs }) {
      const { witness } = world;
      if (witness === null || !witness.started) return null;
      world.fire("witness-ended");
      witness.crash();
      world.events.after(forMs, () => witness.start(null));
      return null;
    },
  },
  {
    name: "witness-away",
    what: "the witness cannot be reached, by one server or by any",
    everyMs: 15_000,
    lastsMs: [500, 20_000],
    isWitness: true,
    begin(world, random) {
      const { witness, servers } = world;
      if (witness === null) return null;
      const only = pick(random, [null, ...servers])?.host ?? null;
      return world.network.add({
        kind: "witness-away",
        loss: 1,
        applies(from, to) {
          if (from !== witness.host && to !== witness.host) return false;
          return only === null || from === only || to === only;
        },
      });
    },
  },
  {
    name: "witness-alone",
    what: "the servers do not reach each other, and both reach the witness",
    everyMs: 20_000,
    lastsMs: [500, 15_000],
    isWitness: true,
    begin(world) {
      const { witness } = world;
      if (witness === null) return null;
      const isOther = (host: string): boolean => host !== witness.host && host !== CLIENT_HOST;
      return world.network.add({
        kind: "witness-alone",
        loss: 1,
        applies: (from, to) => isOther(from) && isOther(to),
      });
    },
  },
  {
    name: "witness-far",
    what: "the witness is far away",
    everyMs: 20_000,
    lastsMs: [5000, 30_000],
    isWitness: true,
    begin(world, random) {
      const { witness } = world;
      if (witness === null) return null;
      const ms = between(random, 10, 150);
      return world.network.add({
        kind: "witness-far",
        delayMs: () => ms,
        applies: (from, to) => from === witness.host || to === witness.host,
      });
    },
  },
];

// The faults of a run with `--setup`: time that passes, clocks that are far off, and trouble at client agents.
import type { Random } from "../../../src/util/random.ts";
import type { FaultKind } from "../faults/fault-kind.ts";
import { CLIENT_HOST } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import { between, chance, pick } from "../streams.ts";
import type { World } from "../world.ts";

const DAY_MS = 24 * 3_600_000;
const REBOOT_MS = 500;

/** A running client agent, if there is one. */
function client(world: World, random: Random): SimAgent | null {
  const clients = world.nodes.filter(({ kind, started }) => kind === "client" && started);
  return clients.length === 0 ? null : pick(random, clients);
}

export const setupFaults: readonly FaultKind[] = [
  {
    name: "days-pass",
    what: "up to 20 days pass while the agents run",
    isSetup: true,
    everyMs: 30_000,
    lastsMs: [1, 1],
    begin(world, random) {
      world.fire("days-pass");
      world.setup?.skip(between(random, 0, 20 * DAY_MS));
      return null;
    },
  },
  {
    name: "days-off",
    what: "all machines are off for up to 400 days, and start in any order",
    isSetup: true,
    everyMs: 80_000,
    lastsMs: [1000, 20_000],
    begin(world, random, { forMs }) {
      world.fire("days-off");
      for (const agent of world.nodes) world.crash(agent, between(random, 0, forMs));
      world.setup?.skip(between(random, 0, pick(random, [40, 400]) * DAY_MS));
      return null;
    },
  },
  {
    name: "clock-wall-wrong",
    what: "any machine's wall clock is wrong by up to 400 days, often from its start, until it is set",
    isSetup: true,
    everyMs: 25_000,
    lastsMs: [1000, 40_000],
    begin(world, random) {
      const agent = (chance(random, 0.3) ? client(world, random) : null) ?? pick(random, world.nodes);
      const machine = world.setup!.machineOf(agent);
      world.fire("clock-wall-wrong");
      machine.wrongClocks += 1;
      // A wrong clock does the most harm while renewals are due.
      if (chance(random, 0.4)) world.setup?.skip(16 * DAY_MS);
      const offMs = between(random, -1, 1) * pick(random, [1, 10, 400]) * DAY_MS;
      world.trace(`the clock of ${agent.name} jumps by ${Math.round(offMs / 1000)} s`);
      agent.clock.jumpWall(offMs);
      if (chance(random, 0.5)) world.crash(agent, REBOOT_MS);
      return () => {
        machine.wrongClocks -= 1;
        world.setup?.setClocks();
      };
    },
  },
  {
    name: "client-crash",
    what: "a client agent is killed, and started again",
    isSetup: true,
    everyMs: 30_000,
    lastsMs: [50, 60_000],
    begin(world, random, { forMs }) {
      const agent = client(world, random);
      if (agent === null) return null;
      world.fire("client-crash");
      world.crash(agent, forMs);
      return null;
    },
  },
  {
    name: "client-isolate",
    what: "a client agent is cut off",
    isSetup: true,
    everyMs: 40_000,
    lastsMs: [1000, 90_000],
    begin(world, random) {
      const host = client(world, random)?.host;
      return world.network.add({
        kind: "client-isolate",
        loss: 1,
        applies: (from, to) => (from === host || to === host) && from !== CLIENT_HOST && to !== CLIENT_HOST,
      });
    },
  },
  {
    name: "client-disk-full",
    what: "a client agent cannot save its files",
    isSetup: true,
    everyMs: 60_000,
    lastsMs: [5000, 90_000],
    begin(world, random) {
      const agent = client(world, random);
      if (agent?.up !== true) return null;
      world.fire("client-disk-full");
      agent.disk.faults.refusesBlobs = true;
      return () => (agent.disk.faults.refusesBlobs = false);
    },
  },
];

// Lists every small cluster, and everything that can happen to one of its members.
import { DISK_PARTS } from "./disk-cases.ts";
import { STRAY_PART } from "./stray-run.ts";

/** An ordinary server, `-dev`, and `-dev -data-dir`. */
const KINDS = ["durable", "dev", "dev-disk"] as const;
export type Kind = (typeof KINDS)[number];

/**
 * - `expect-1`: the first server has `-bootstrap-expect=1`, or only `-dev`. All others join it.
 * - `bootstrap`: the first server has `-bootstrap`. All agents join all servers.
 * - `expect-all`: each durable server expects them all. All agents join all servers.
 * - `expect-first`: only the first server expects them all. All others join it.
 */
const WAYS = ["expect-1", "bootstrap", "expect-all", "expect-first"] as const;

const FAULTS = [
  "stops",
  "leaves",
  "returns empty at once",
  "returns empty with its node ID",
  "returns empty later",
  "returns as a client agent",
] as const;

/** The servers of a cluster, and their settings. */
export interface Setup {
  readonly title: string;
  /** Its part of the sweep, from `TITLES`. */
  readonly part: string;
  readonly kinds: readonly Kind[];
  readonly way: (typeof WAYS)[number];
  readonly hasWitness?: boolean;
  /** The group is held at format 5, so only the file `cluster-id` names the cluster. */
  readonly isHeld?: boolean;
}

export interface Case extends Setup {
  /** "s1" to "s3", or "c1" for the client agent. */
  readonly victim: string;
  readonly fault: (typeof FAULTS)[number];
}

/** Only the first server has settings of its own, so the order of the others does not matter. */
const MIXES: Kind[][] = KINDS.flatMap((first) => [
  [first],
  ...KINDS.flatMap((second, at) => [[first, second], ...KINDS.slice(at).map((third) => [first, second, third])]),
]);

function* cases(): Generator<Case> {
  for (const kinds of MIXES)
    for (const way of WAYS) {
      // `-dev` takes no `-bootstrap-expect`.
      if (way === "expect-first" && kinds[0] !== "durable") continue;
      for (const victim of [...kinds.map((_, at) => `s${at + 1}`), "c1"])
        for (const fault of FAULTS)
          if (victim !== "c1" || fault !== "returns as a client agent")
            yield { title: `${kinds.join(" ")}, ${way}: ${victim} ${fault}`, part: way, kinds, way, victim, fault };
    }
}

export const CASES: readonly Case[] = [...cases()];

/** The parts of the sweep. Each is a job, so that they share the cores. */
export const TITLES: readonly string[] = [...WAYS, ...DISK_PARTS, STRAY_PART];

// Lists the cases in which the disks of two clusters can meet: rebuilds, old disks, lost files, and up to two victims.
import type { Setup } from "./cases.ts";

const SHAPES = [
  { name: "one server", count: 1, hasWitness: false },
  { name: "two servers", count: 2, hasWitness: false },
  { name: "two servers and a witness", count: 2, hasWitness: true },
  { name: "three servers", count: 3, hasWitness: false },
];

/** An old disk is the one that the server had before the rebuild. */
type Mishap = "returns empty" | "loses cluster-id" | "gets its old disk" | "gets its old disk without cluster-id";
type Victims = Readonly<Record<string, Mishap>>;

/** In a rebuild, every server stops and starts with an empty disk. */
type Rebuild = "rebuilt" | "rebuilt with a reset witness" | null;

export interface DiskCase extends Setup {
  /** An empty server keeps its node ID, as with `-node-id`. */
  readonly hasFixedIds: boolean;
  readonly rebuild: Rebuild;
  /** By name, in the order in which they start. */
  readonly victims: Victims;
  /** All servers stop, and start one by one with the victims first. Otherwise only the victims restart, together. */
  readonly isOutage: boolean;
}

const WITHOUT_REBUILD: Victims[] = [
  { s1: "loses cluster-id" },
  { s1: "returns empty" },
  { s2: "returns empty" },
  { s1: "loses cluster-id", s2: "loses cluster-id" },
  { s1: "returns empty", s2: "loses cluster-id" },
  { s2: "returns empty", s1: "loses cluster-id" },
  { s1: "returns empty", s2: "returns empty" },
];

const AFTER_REBUILD: Victims[] = [
  {},
  { s1: "gets its old disk" },
  { s2: "gets its old disk" },
  { s1: "gets its old disk without cluster-id" },
  { s1: "gets its old disk", s2: "gets its old disk" },
  { s1: "gets its old disk", s2: "loses cluster-id" },
  { s1: "gets its old disk", s2: "returns empty" },
];

/** Below format 6, a log without its file has no name. It cannot choose between two clusters that list its node ID. */
function isUndecidable(victims: Victims): boolean {
  const mishaps = Object.values(victims).join();
  return mishaps.includes("old disk") && mishaps.includes("cluster-id");
}

/** What can happen to a cluster of that shape. */
function* stories(count: number, hasWitness: boolean): Generator<Pick<DiskCase, "rebuild" | "victims" | "isOutage">> {
  for (const rebuild of [null, "rebuilt", "rebuilt with a reset witness"] as const) {
    if (rebuild === "rebuilt with a reset witness" && !hasWitness) continue;
    for (const victims of rebuild === null ? WITHOUT_REBUILD : AFTER_REBUILD) {
      const names = Object.keys(victims);
      if (count === 1 && names.includes("s2")) continue;
      yield { rebuild, victims, isOutage: false };
      if (count > 1 && names.length > 0) yield { rebuild, victims, isOutage: true };
    }
  }
}

function* cases(): Generator<DiskCase> {
  for (const { name: part, count, hasWitness } of SHAPES)
    for (const way of count === 1 ? (["expect-1"] as const) : (["expect-1", "expect-all"] as const))
      for (const hasFixedIds of [true, false])
        for (const isHeld of [false, true])
          for (const story of stories(count, hasWitness)) {
            const { rebuild, victims, isOutage } = story;
            if (isHeld && hasFixedIds && isUndecidable(victims)) continue;
            const setup = [part, way, hasFixedIds ? "fixed IDs" : "new IDs", isHeld ? "format 5" : "newest format"];
            const steps = [rebuild, isOutage && "all stop", ...Object.entries(victims).map((each) => each.join(" "))];
            const title = `${setup.join(", ")}: ${steps.filter(Boolean).join(", ")}`;
            const kinds = Array.from({ length: count }, () => "durable" as const);
            yield { title, part, kinds, way, hasWitness, isHeld, hasFixedIds, ...story };
          }
}

export const DISK_CASES: readonly DiskCase[] = [...cases()];

export const DISK_PARTS: readonly string[] = SHAPES.map(({ name }) => name);

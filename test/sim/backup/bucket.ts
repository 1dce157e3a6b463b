// The object storage of a run with --backup, and its faults.
import type { BackupConfig } from "../../../src/config/backup.ts";
import { childrenOf } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { RunWriter } from "../../../src/features/backup/archive/run-writer.ts";
import type { ArchivePlace } from "../../../src/platform.ts";
import { StateStore } from "../../../src/state/store.ts";
import type { ObjectStorage } from "../../../src/types/object-storage.ts";
import type { Random } from "../../../src/util/random.ts";
import { BACKUP, MemoryObjects } from "../../features/backup/support.ts";
import type { FaultKind } from "../faults/fault-kind.ts";
import type { SimAgent } from "../sim-agent.ts";
import { between, chance, pick } from "../streams.ts";
import type { World } from "../world.ts";

/** Short enough that snapshots, proofs, expiry and overflows all happen in one run. */
export const makeBackupConfig = (random: Random): BackupConfig => ({
  ...BACKUP,
  everyMs: pick(random, [300, 1000, 5000]),
  snapshotEveryMs: pick(random, [15_000, 40_000, 600_000]),
  keepMs: 20_000,
  allowsPlaintext: true,
  graceMs: 10_000,
  waitingBytesMax: pick(random, [30_000, 1 << 26]),
});

const STALE_MS = 3000;

const MOODS = {
  "storage-slow": "requests to the archive take seconds",
  "storage-full": "the archive refuses writes",
  "storage-stale": "the archive gives old answers",
  "storage-mute": "requests to the archive time out, and writes arrive later all the same",
};
type Mood = keyof typeof MOODS;

export class SimBucket {
  readonly contents: MemoryObjects = new MemoryObjects();
  readonly moods: Mood[] = [];
  onForgotten: () => void = () => {};
  /** A server whose backup block names an empty storage. */
  astray: SimAgent | null = null;
  /** True once another datacenter of the same name has written here. */
  isShared = false;
  readonly #world: World;
  readonly #random: Random;
  readonly #replaced = new Map<string, { atMs: number; before: Uint8Array | null }>();
  #last: string | null = null;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random("bucket");
  }

  /** Undoes the last write, although it was acknowledged. */
  forget(): void {
    const name = this.#last;
    if (name === null) return;
    this.#world.trace(`the storage forgets ${name}`);
    this.#write(name, this.#replaced.get(name)?.before ?? null);
    this.#replaced.delete(name);
    this.#last = null;
    this.#world.fire("storage-forgets");
    this.onForgotten();
  }

  /** Writes a run as a rehearsal would, after it was restored from this archive. */
  async rehearse(origin: string, atMs: number): Promise<void> {
    this.isShared = true;
    const view = new StateStore().snapshot();
    const start = { logIndex: 1, term: 1, index: view.index, hash: view.hash, atMs };
    const run = { timeline: "rehearsal", origin, term: 1, start, parent: null };
    const writer = await RunWriter.begin(this.contents.archive(), run, async () => {});
    for (const records = view.records(); !(await writer.appendPart(records)););
  }

  /** The archive connection for one run of a server. */
  placeOf(agent: SimAgent): ArchivePlace {
    const { life } = agent;
    const request = <T>(isWrite: boolean, act: () => T): Promise<T> =>
      new Promise((resolve, reject) => {
        if (agent.life !== life) return;
        const { events } = this.#world;
        const delayMs = (): number => between(this.#random, 1, this.#is("storage-slow", 0.5) ? 3000 : 10);
        const reply = (settle: () => void): void => void events.after(delayMs(), () => agent.run(life, settle));
        if (isWrite && this.#is("storage-full", 1)) return reply(() => reject(new Error("full")));
        if (this.#is("storage-mute", 0.3)) {
          events.after(between(this.#random, 0, 2000), act);
          return reply(() => reject(new Error("timeout")));
        }
        events.after(delayMs(), () => {
          const result = act();
          reply(() => resolve(result));
        });
      });
    const storage: ObjectStorage = {
      get: (name) => request(false, () => (agent === this.astray ? null : this.#read(name))),
      has: (name) => request(false, () => this.#read(name) !== null),
      set: (name, bytes) => request(true, () => void this.#write(name, bytes)),
      create: (name, bytes) => request(true, () => !this.contents.objects.has(name) && this.#write(name, bytes)),
      delete: (names) => request(false, () => names.forEach((name) => this.#write(name, null))),
      list: (folder) => request(false, () => this.#list(folder)),
    };
    return Object.assign(new MemoryObjects(), storage).place(() => agent.clock.wall());
  }

  #is(mood: Mood, share: number): boolean {
    const is = this.moods.includes(mood) && chance(this.#random, share);
    if (is) this.#world.fire(mood);
    return is;
  }

  #read(name: string): Uint8Array | null {
    const old = this.#replaced.get(name);
    if (old !== undefined && this.#world.now - old.atMs < STALE_MS && this.#is("storage-stale", 0.5)) return old.before;
    return this.contents.objects.get(name) ?? null;
  }

  #list(folder: string): string[] {
    const names = new Set([...this.contents.objects.keys(), ...this.#replaced.keys()]);
    const there = [...names].filter((name) => name.startsWith(folder) && this.#read(name) !== null);
    return childrenOf(folder, there);
  }

  #write(name: string, bytes: Uint8Array | null): true {
    const { objects } = this.contents;
    const before = objects.get(name) ?? null;
    if (before !== null && bytes !== null && !/(?:latest|expired|proof|head|seen)$/.test(name))
      this.#world.found("backups are written once", `${name} was replaced`);
    this.#world.trace(`${bytes === null ? "deleted" : "stored"} ${name}`);
    this.#replaced.set(name, { atMs: this.#world.now, before });
    this.#last = bytes === null ? null : name;
    if (bytes === null) objects.delete(name);
    else objects.set(name, bytes);
    return true;
  }
}

export const storageFaults: readonly FaultKind[] = [
  ...Object.entries(MOODS).map(([name, what]): FaultKind => ({
    name,
    what,
    isBackup: true,
    everyMs: 40_000,
    lastsMs: [1000, 20_000],
    begin({ bucket: { moods } }) {
      moods.push(name as Mood);
      return () => void moods.splice(moods.indexOf(name as Mood), 1);
    },
  })),
  {
    name: "storage-forgets",
    what: "the archive loses its last write",
    isBackup: true,
    everyMs: 30_000,
    lastsMs: [0, 0],
    begin: ({ bucket }) => (bucket.forget(), null),
  },
  {
    name: "storage-shared",
    what: "a rehearsal writes to the same archive",
    isBackup: true,
    everyMs: 60_000,
    lastsMs: [0, 0],
    begin(world) {
      const { leader } = world;
      const timeline = leader?.server?.state.timeline?.ID;
      if (!leader || !timeline) return null;
      world.fire("storage-shared");
      world.bucket.rehearse(timeline, leader.clock.wall()).catch((error: unknown) => world.trace(String(error)));
      return null;
    },
  },
  {
    name: "leader-clock-wrong",
    what: "the leader's wall clock is wrong for a while, by up to 100 days either way",
    isBackup: true,
    everyMs: 20_000,
    lastsMs: [200, 10_000],
    begin(world, random) {
      const clock = world.leader?.clock;
      if (clock === undefined) return null;
      const byMs = pick(random, [-1, 1]) * pick(random, [5000, 7_200_000, 100 * 86_400_000]);
      world.fire("leader-clock-wrong");
      clock.jumpWall(byMs);
      return () => clock.jumpWall(-byMs);
    },
  },
];

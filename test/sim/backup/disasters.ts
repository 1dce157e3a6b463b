// Asks at random moments what would come back if all servers were destroyed now. After the run, a new datacenter is
// built from nothing but the storage as it was at one of these moments.
import { ArchiveDamaged } from "../../../src/features/backup/archive/format.ts";
import { replay, type Replayed } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { indexAfterRestore, stateToRestore } from "../../../src/features/backup/archive/state-for-restore.ts";
import { runsOf, survey } from "../../../src/features/backup/archive/list-contents.ts";
import { startsBy } from "../../../src/features/backup/archive/timelines.ts";
import { continuousBackups } from "../../../src/features/backup/status.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { keysOf, MemoryObjects } from "../../features/backup/support.ts";
import type { Reference } from "../check/reference.ts";
import { rest } from "../event-queue.ts";
import { between } from "../streams.ts";
import { World } from "../world.ts";
import { Ruins } from "./ruins.ts";

const RESTORES = "backups restore what was committed";
const AGREES = "servers with different backup settings are reported";
const KEEPS = "backups hold what the leader reports";
const REBUILDS = "a datacenter is rebuilt from its backup";
/** A leader's clock may run slow. */
const CLOCK_SLACK = 1.25;

export class Disasters {
  readonly #world: World;
  readonly #reference: Reference;
  readonly #damaged: Ruins;
  readonly #hashes = new Map<number, string>();
  /** A write's age counts from `answeredMs`, when a leader applied it. Late timers can delay that after its commit. */
  readonly #commands: { index: number; atMs: number; answeredMs: number }[] = [];
  #answered = 0;
  /** The highest index that a leader has reported as safe. */
  #promised = 0;
  /** A leader cannot know of a forgotten write until it writes again. Until then it may report up to this index. */
  #excused = 0;
  #looks = 0;
  #ruins: { storage: MemoryObjects; replayed: Replayed; committed: number } | null = null;

  constructor(world: World, reference: Reference) {
    this.#world = world;
    this.#reference = reference;
    this.#damaged = new Ruins(world, reference);
    reference.onCommitted(({ index, command, atMs }) => {
      this.#hashes.set(index, reference.state.hash());
      if (command !== null) this.#commands.push({ index, atMs, answeredMs: Infinity });
    });
    reference.onApplied(({ leading, state }) => {
      if (!leading) return;
      while ((this.#commands[this.#answered]?.index ?? Infinity) <= state.lastIndex)
        this.#commands[this.#answered++]!.answeredMs = world.now;
    });
    world.bucket.onForgotten = () => {
      this.#promised = 0;
      this.#excused = reference.index;
    };
    const look = (): void => {
      world.after(between(world.random("disasters"), 0, 6000), look);
      this.#look(reference.index).catch((error: unknown) => world.found(RESTORES, String(error)));
    };
    world.after(0, look);
  }

  /** Says why the backup has not recovered from the faults, or returns null. */
  readonly difference = (): string | null => {
    const due = this.#commands.findLast(({ atMs }) => atMs < this.#world.scenario.chaosMs)?.index ?? 0;
    return this.#promised > due ? null : `the backup has not reached index ${due}`;
  };

  async #look(committed: number): Promise<void> {
    const world = this.#world;
    const random = world.random("disasters");
    await this.#hearLeaders();
    const storage = new MemoryObjects(world.bucket.contents.objects);
    const newest = await this.#replay(storage);
    const index = newest?.store.lastIndex ?? 0;
    if (index < this.#promised) world.fail(KEEPS, `index ${this.#promised} was reported safe, but ${index} comes back`);
    if (newest === null) return;
    const { expired, runs } = newest.survey;
    if (expired.ranges.length > 0 && this.#excused === 0 && runs.every(({ proof }) => proof?.damage !== ""))
      world.fail(KEEPS, "runs have expired, and no snapshot that is left is proven");
    await this.#replay(storage, 1 + random.below(index));
    if (!newest.isNewest) return;
    await this.#damaged.look(storage, newest);
    if (newest.survey.problems.length === 0 && random.below(++this.#looks) === 0)
      this.#ruins = { storage, replayed: newest, committed };
  }

  async #hearLeaders(): Promise<void> {
    for (const { running, server } of this.#world.running) {
      if (server?.leading !== true) continue;
      const { StoredIndex, LagMs } = await continuousBackups.get(running!.agent)!.status();
      const safeMs = this.#world.now - (LagMs ?? Infinity) * CLOCK_SLACK - 1;
      const safe = this.#commands.findLast(
        ({ index, answeredMs }) => answeredMs < safeMs && index <= server.state.lastIndex,
      );
      const reported = Math.max(StoredIndex, safe?.index ?? 0);
      if (reported > this.#excused) this.#promised = Math.max(this.#promised, reported);
    }
  }

  /** Returns null if the moment is not in the archive, or is damaged by a write that the storage forgot. */
  async #replay(storage: MemoryObjects, index?: number): Promise<Replayed | null> {
    let replayed: Replayed;
    try {
      const timeline = this.#reference.state.timeline?.ID;
      // Until the datacenter has a snapshot, a rehearsal's is the only one.
      if (!timeline || runsOf(await survey(storage.archive()), timeline).length === 0) return null;
      const at = index === undefined ? undefined : { index };
      replayed = await replay(storage.archive(), { at, claim: { timeline, storedIndex: 0 } });
      if (
        index !== undefined &&
        replayed.timeline !== timeline &&
        !runsOf(replayed.survey, timeline).some((run) => startsBy(run, at))
      )
        return null;
    } catch (error) {
      if (error instanceof OperationalError && error.code === "not-found") return null;
      // A snapshot after a gap is still being written. The operator takes the state that the error offers.
      if (error instanceof ArchiveDamaged && index === undefined && error.message.includes("lacks its newest state"))
        return this.#replay(storage, error.intactIndex as number);
      if (error instanceof ArchiveDamaged && this.#excused > 0 && !error.message.includes("hash")) return null;
      throw error;
    }
    const { store } = replayed;
    if (store.hash() !== this.#hashes.get(store.lastIndex) || store.lastIndex !== (index ?? store.lastIndex))
      this.#world.fail(RESTORES, `the state at index ${index ?? store.lastIndex} is not the committed one`);
    return replayed;
  }

  /** Starts empty servers with the same names, ids and backup block, and restores as the command does. */
  readonly rebuild = async (): Promise<void> => {
    const old = this.#world;
    const expect = (holds: boolean, failure: string): void => void (holds || old.fail(REBUILDS, failure));
    if (this.#ruins === null) return;
    const { storage, replayed: wanted, committed } = this.#ruins;
    const backup = { ...old.scenario.backup!, snapshotEveryMs: 4000, keepMs: 0, graceMs: 0 };
    const world = new World(
      { ...old.scenario, seed: ~old.scenario.seed >>> 0, clients: 0, readReplicas: 0, backup },
      false,
    );
    // Later than any old clock has jumped.
    world.events.now = old.now + 365 * 86_400_000;
    const { contents } = world.bucket;
    for (const [name, bytes] of storage.objects) contents.objects.set(name, bytes);
    const proofs = (): string[] => contents.names(/proof$/);
    const untilProof = async (): Promise<void> => {
      const known = proofs();
      const untilMs = world.now + 60_000;
      for (await rest(); proofs().every((name) => known.includes(name)); await rest())
        expect(world.events.step(untilMs), "the new datacenter proves no snapshot");
    };
    world.begin();
    await untilProof();
    await untilProof();

    // With a rehearsal in the archive, the operator has to choose.
    const timeline = old.bucket.isShared ? wanted.timeline : undefined;
    const { store, survey: found } = await replay(contents.archive(), { timeline });
    expect(store.hash() === wanted.store.hash(), "the empty datacenter hides the old backup");
    const index = await indexAfterRestore(contents.archive(), found, store.lastIndex);
    const restoring = world.leader!.running!.agent.serverRole.restore(stateToRestore(store.snapshot(), index), {
      token: "",
      datacenter: "",
    });
    restoring.catch((error: unknown) => old.found(REBUILDS, String(error)));
    await untilProof();
    await untilProof();

    const own = { timeline: world.leader!.server!.state.timeline!.ID, storedIndex: 0 };
    const before = new Set<number>();
    const seen = new Set<number>();
    const again = await replay(contents.archive(), {
      claim: old.bucket.isShared ? own : undefined,
      // A history cannot be read across an object that the storage forgot.
      observe: this.#excused > 0 ? undefined : ({ index }) => seen.add(index),
    });
    if (this.#excused === 0)
      await replay(storage.archive(), { timeline: wanted.timeline, observe: ({ index }) => before.add(index) });
    expect(
      [...before].every((each) => seen.has(each)),
      "the history before the rebuild is not listed",
    );
    // To the old servers, which are quiet, the new ones are a rehearsal.
    const claim = { timeline: wanted.timeline, storedIndex: wanted.store.lastIndex };
    const original = await replay(contents.archive(), { claim });
    expect(original.store.hash() === wanted.store.hash(), "the original would be restored from its copy");
    for (const state of [again.store, ...world.running.map(({ server }) => server!.state)]) {
      expect(keysOf({ store: state }) === keysOf(wanted), "the keys differ after the restore");
      expect(state.lastIndex > committed + 900_000, "indexes are used a second time");
    }
    for (const name of storage.names(/runs|log|snapshot/))
      expect(contents.objects.get(name) === storage.objects.get(name), `${name} of the old backup is gone`);
    await this.#sendAstray(world);
    expect(world.violation === null, world.violation?.message ?? "");
  };

  async #sendAstray(world: World): Promise<void> {
    const backup = continuousBackups.get(world.leader!.running!.agent)!;
    const isReported = async (): Promise<boolean> =>
      /does not find the leader's backup/.test((await backup.status()).Reason);
    if (await isReported()) this.#world.fail(AGREES, "servers that agree are reported");
    world.bucket.astray = world.servers.find((server) => server !== world.leader) ?? null;
    for (const untilMs = world.now + 30_000; world.bucket.astray !== null && !(await isReported()); await rest())
      if (!world.events.step(untilMs)) this.#world.fail(AGREES, "a follower has another folder, and all seems well");
  }
}

// Damages copies of the archive, and restores moments from them. A restore must give exactly the state that the model
// has for that moment, or fail.
import { Archive, childrenOf } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { ArchiveDamaged } from "../../../src/features/backup/archive/format.ts";
import { type BackupClaim, holesIn } from "../../../src/features/backup/archive/chain-runs.ts";
import { verify } from "../../../src/features/backup/archive/proof.ts";
import { replay, type Replayed } from "../../../src/features/backup/archive/rebuild-at-moment.ts";
import { expire } from "../../../src/features/backup/archive/retention.ts";
import { runsOf, survey } from "../../../src/features/backup/archive/list-contents.ts";
import { startsBy } from "../../../src/features/backup/archive/timelines.ts";
import { keptChange } from "../../../src/features/history/journal/kept-records.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { Moment } from "../../../src/util/moment.ts";
import type { Random } from "../../../src/util/random.ts";
import { MemoryObjects } from "../../features/backup/support.ts";
import type { Reference } from "../check/reference.ts";
import { chance, pick } from "../streams.ts";
import type { World } from "../world.ts";

const EXACT = "a restore gives the state asked for, or fails";
const KEEPS = "a wrong clock deletes no backup";
const FINDS = "damage to an archive is found";

class Unavailable extends Error {}

/** A copy of the archive, and what was done to it. */
interface Ruin {
  readonly storage: MemoryObjects;
  readonly archive: Archive;
  /** The objects that are gone or cut short. */
  readonly harmed: readonly string[];
  /** True if the listing is current. */
  readonly isListed: boolean;
}

export class Ruins {
  readonly #world: World;
  readonly #random: Random;
  readonly #hashes = new Map<number, string>();
  /** Every command, with the time that its leader gave it. A write is one that the journal would list. */
  readonly #commands: { index: number; atMs: number; isWrite: boolean }[] = [];
  /** The names in the archive at the last look. */
  #earlier: string[] = [];

  constructor(world: World, reference: Reference) {
    this.#world = world;
    this.#random = world.random("ruins");
    reference.onCommitted(({ index, command, changes }) => {
      this.#hashes.set(index, reference.state.hash());
      const isWrite = changes.some((change) => keptChange(change) !== null);
      if (command?.atMs !== undefined) this.#commands.push({ index, atMs: command.atMs, isWrite });
    });
  }

  /** @param whole the newest state of `intact` */
  async look(intact: MemoryObjects, whole: Replayed): Promise<void> {
    const random = this.#random;
    const { timeline, survey: found } = whole;
    const newest = whole.store.lastIndex;
    const claim: BackupClaim = { timeline, storedIndex: newest, isHere: true };
    const { atMs } = pick(random, this.#commands);
    const time = { atMs: atMs + pick(random, [-1, 0, 0, 500, 3_600_000]) };
    const byTime = await this.#restore(intact.archive(), time, claim);
    if (byTime !== null) this.#checkTime(byTime, time.atMs, whole);

    await this.#checkExpiry(intact, whole);

    const ruin = this.#ruin(intact);
    const harm = `after the loss of ${ruin.harmed.join(", ") || "nothing"}`;
    const expect = (replayed: Replayed | null, index: number, asked: string): void => {
      if (replayed !== null && replayed.store.lastIndex !== index)
        this.#world.fail(EXACT, `${asked} is index ${index}, but ${replayed.store.lastIndex} comes back ${harm}`);
    };
    expect(await this.#restore(ruin.archive, undefined, claim), newest, "the newest state");
    const index = 1 + random.below(newest);
    expect(await this.#restore(ruin.archive, { index }, claim), index, "the moment");
    const again = byTime && (await this.#restore(ruin.archive, time, claim));
    if (again?.isTimeCertain === true && ruin.isListed) expect(again, byTime!.store.lastIndex, `time ${time.atMs}`);

    // Without the servers, an archive that still has its last piece must not pass for one that ends before it.
    const { record } = runsOf(found, timeline).at(-1)!;
    const last = intact
      .names(new RegExp(`${record.id}/log-`))
      .sort()
      .at(-1);
    if (ruin.isListed && last !== undefined && ruin.storage.objects.has(last)) {
      const alone = await this.#restore(ruin.archive, undefined, undefined, timeline);
      if (alone !== null && alone.store.lastIndex < newest && whole.store.lastIndex === (await endIn(intact, last)))
        expect(alone, newest, "without the servers, the newest state");
      if (found.problems.length === 0) await this.#checkFound(ruin, last, timeline, atMs);
    }
    this.#earlier = [...intact.objects.keys()];
  }

  /** Returns null if the restore fails as it should: with a message. */
  async #restore(
    archive: Archive,
    at: Moment | undefined,
    claim: BackupClaim | undefined,
    timeline?: string,
  ): Promise<Replayed | null> {
    const replayed = await replay(archive, { at, claim, timeline }).catch(nullIfRefused);
    // Before a datacenter's own archive begins, the timeline that is named in the answer may be another.
    if (at !== undefined && replayed !== null && replayed.timeline !== claim?.timeline) {
      const own = runsOf(replayed.survey, claim?.timeline ?? "");
      if (!own.some((run) => startsBy(run, at))) return null;
    }
    this.#world.fire(replayed === null ? "restore-refused" : "restore-exact");
    if (replayed !== null && replayed.store.hash() !== this.#hashes.get(replayed.store.lastIndex))
      this.#world.fail(EXACT, `the state at index ${replayed.store.lastIndex} is not the committed one`);
    return replayed;
  }

  /** A time selects the last write that is not after it, as in the journal. */
  #checkTime({ store: { lastIndex }, isTimeCertain }: Replayed, atMs: number, whole: Replayed): void {
    const writes = this.#commands.filter(({ isWrite, index }) => isWrite && index <= whole.store.lastIndex);
    const wanted = writes.findLast((write) => write.atMs <= atMs)?.index ?? 0;
    const reached = writes.findLast(({ index }) => index <= lastIndex)?.index ?? 0;
    const hasJumped = writes.some((write) => write.index < wanted && write.atMs > atMs);
    if (hasJumped) this.#world.fire("restore-across-clock-jump");
    if (reached === wanted || !isTimeCertain) return;
    // The archive does not have the times of the writes that only a snapshot holds.
    const alone = runsOf(whole.survey, whole.timeline)
      .filter(({ parent }) => parent === null)
      .map(({ record }) => record.start);
    const isInSnapshot = alone.some(({ index, atMs: takenMs }) =>
      wanted < reached
        ? reached <= index && index <= lastIndex && takenMs <= atMs
        : wanted <= index && (hasJumped || (takenMs > atMs && lastIndex < index && this.#wentBack(wanted, atMs))),
    );
    if (!isInSnapshot) this.#world.fail(EXACT, `time ${atMs} is the write ${wanted}, but ${lastIndex} comes back`);
  }

  /** True if some command before this index has a later time. */
  #wentBack(index: number, atMs: number): boolean {
    return this.#commands.some((command) => command.index < index && command.atMs > atMs);
  }

  async #checkExpiry(intact: MemoryObjects, { survey: found, timeline }: Replayed): Promise<void> {
    const times = found.runs.flatMap(({ record, proof }) => [record.start.atMs, proof?.atMs ?? 0]);
    const backup = { ...this.#world.scenario.backup!, graceMs: 0 };
    const dueAt = (nowMs: number): Promise<number> =>
      expire(new MemoryObjects(intact.objects).archive(), found, timeline, backup, nowMs);
    // The right time is known only if no clock has jumped yet.
    const nowMs = Math.max(...times);
    const snapshots = runsOf(found, timeline).filter(({ manifest }) => manifest !== null);
    const hasJumped = snapshots.some(({ record }) => nowMs - record.start.atMs > 3_600_000);
    const isOrdered = snapshots.every(
      ({ record }, at) => record.start.atMs >= (snapshots[at - 1]?.record.start.atMs ?? 0),
    );
    if (!hasJumped && isOrdered && (await dueAt(nowMs + 100 * 86_400_000)) > (await dueAt(nowMs)))
      this.#world.fail(KEEPS, "runs would expire only because the clock is 100 days ahead");
  }

  /** A hole before the last piece must show in `verify`, and in `list`. */
  async #checkFound({ storage, harmed }: Ruin, last: string, timeline: string, atMs: number): Promise<void> {
    const folder = last.slice(0, last.lastIndexOf("/"));
    const lost = harmed.find((name) => name.startsWith(`${folder}/log-`) && !storage.objects.has(name));
    if (lost === undefined) return;
    const archive = new MemoryObjects(storage.objects).archive();
    const found = await survey(archive);
    const runs = runsOf(found, timeline).filter(({ record }) => folder.endsWith(record.id));
    if (runs.length === 0 || found.problems.length > 0) return;
    if ((await holesIn(archive, found, timeline)).size === 0) this.#world.fail(FINDS, `"list" does not miss ${lost}`);
    if ((await verify(archive, found, runs, atMs)).damage.length === 0)
      this.#world.fail(FINDS, `"verify" does not miss ${lost}`);
  }

  #ruin(intact: MemoryObjects): Ruin {
    const random = this.#random;
    const storage = new MemoryObjects(intact.objects);
    const names = [...intact.objects.keys()].sort();
    const harmed: string[] = [];
    const happens = (name: string, share: number): boolean => chance(random, share) && (this.#world.fire(name), true);
    const stretchOf = (pattern: RegExp, isAtEnd: boolean): string[] => {
      const series = names.filter((name) => pattern.test(name));
      const length = 1 + random.below(pick(random, [2, 5, 40]));
      const end = series.length - (isAtEnd ? 0 : 1 + random.below(3));
      return series.slice(Math.max(0, end - length), Math.max(0, end));
    };
    if (happens("archive-loses-one", 0.3)) harmed.push(pick(random, names));
    if (happens("archive-loses-pieces", 0.4)) harmed.push(...stretchOf(/log-/, false));
    if (happens("archive-loses-objects", 0.15)) harmed.push(...stretchOf(/\/\d+-/, chance(random, 0.5)));
    if (happens("archive-loses-snapshot", 0.1)) harmed.push(...stretchOf(/snapshot|proof/, true));
    if (happens("archive-loses-end", 0.15)) harmed.push(...stretchOf(/log-/, true));
    if (happens("archive-loses-records", 0.15)) harmed.push(...stretchOf(/runs\//, chance(random, 0.5)));
    if (happens("archive-loses-pointers", 0.4)) harmed.push(...names.filter((name) => /latest|head/.test(name)));
    for (const name of harmed) storage.objects.delete(name);
    if (happens("archive-truncated", 0.2) && storage.objects.size > 0) {
      const [name, bytes] = pick(random, [...storage.objects]);
      storage.objects.set(name, bytes.subarray(0, random.below(bytes.length)));
      harmed.push(name);
    }
    const earlier = this.#earlier;
    const isStale = happens("listing-stale", 0.2);
    if (isStale) storage.list = async (folder) => childrenOf(folder, earlier);
    else storage.canList = !happens("listing-absent", 0.2);
    if (happens("archive-503", 0.15))
      storage.before = () => (chance(random, 0.02) ? Promise.reject(new Unavailable("503")) : undefined);
    return { storage, archive: new Archive(storage.access(), "dc1"), harmed, isListed: !isStale && storage.canList };
  }
}

/** The index at the end of a piece. */
async function endIn(storage: MemoryObjects, piece: string): Promise<number> {
  return (await storage.archive().require<{ end: { index: number } }>(piece.slice("dc1/".length))).header.end.index;
}

function nullIfRefused(error: unknown): null {
  const isRefusal = error instanceof OperationalError && ["not-found", "refused"].includes(error.code);
  if (isRefusal || error instanceof ArchiveDamaged || error instanceof Unavailable) return null;
  throw error;
}

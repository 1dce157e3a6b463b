// The leader's care for its archive, after each snapshot and once an hour: it has new snapshots proven (restored as a
// test, see prover.ts), replaces a damaged one, deletes what has expired and looks for other datacenters that write
// there.
import type { Timer } from "../../../host/timers.ts";
import { backoffMs } from "../../../util/backoff.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { holeInNewest } from "../archive/chain-runs.ts";
import { unproven } from "../archive/proof.ts";
import { expire } from "../archive/retention.ts";
import { type ArchiveRun, runsOf, type ArchiveSurvey, survey } from "../archive/list-contents.ts";
import { meetOthers } from "../archive/timelines.ts";
import { type LeadingHost } from "./host.ts";
import type { Prover } from "./prover.ts";

const HOUR_MS = 3_600_000;
const RETRY_MS = 15_000;
/**
 * When a new leader looks again for other datacenters that write to its archive. The leader of such a datacenter
 * notices a new timeline within a minute, and then writes its `seen` object.
 */
const NOTICED_MS = 90_000;

/** The maintenance of one leadership. */
export class ArchiveMaintenance {
  /** When the newest proven snapshot was taken, in epoch milliseconds. Null if there is none. */
  provenMs: number | null = null;
  /** What is wrong with the newest snapshot or its proof, or "". */
  problem = "";
  readonly #host: LeadingHost;
  readonly #prover: Prover;
  readonly #replaceSnapshot: () => void;
  #timer: Timer | null = null;
  #isBusy = false;
  #isDue = false;
  #isStopped = false;
  #failures = 0;
  #replacedMs = -Infinity;
  #lookedMs = -Infinity;
  /** The other timelines that this leader has already warned of. */
  readonly #others = new Set<string>();
  #firstMetMs: number | null = null;

  constructor(host: LeadingHost, prover: Prover, replaceSnapshot: () => void) {
    this.#host = host;
    this.#prover = prover;
    this.#replaceSnapshot = replaceSnapshot;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Starts a round now, or after the current one. */
  start(): void {
    this.#isDue = true;
    if (this.#isBusy || this.#isStopped) return;
    const { timers, log, countFailure } = this.#host;
    timers.cancel(this.#timer);
    this.#isBusy = true;
    this.#isDue = false;
    const failed = (error: unknown): number => {
      log("warn", "failed to prove or expire backups", { error: messageOf(error) });
      countFailure(messageOf(error));
      return backoffMs(this.#failures++, RETRY_MS, HOUR_MS);
    };
    void this.#round()
      .catch(failed)
      .then((pauseMs) => {
        this.#isBusy = false;
        if (!this.#isStopped) this.#timer = timers.after(this.#isDue ? 0 : pauseMs, () => this.start());
      });
  }

  stop(): void {
    this.#isStopped = true;
    this.#host.timers.cancel(this.#timer);
  }

  /** Reads the proofs, unless that was done within the last hour. @throws if the storage fails. */
  async refresh(): Promise<void> {
    if (this.#host.platform.now() - this.#lookedMs > HOUR_MS) await this.#look();
  }

  /** Returns the pause before the next round. */
  async #round(): Promise<number> {
    const { archive, timeline, config, platform, log } = this.#host;
    let found = await this.#look(true);
    const pauseMs = await this.#meet(found);
    const open = (): ArchiveRun[] => (this.#prover.isOn ? unproven(archive, runsOf(found, timeline)) : []);
    // Snapshots that are stored meanwhile get a round of their own.
    const newest = open().at(-1)?.record.number ?? 0;
    const isOpen = (): boolean => !this.#isStopped && open().some(({ record }) => record.number <= newest);
    let failure = "";
    for (const attempt of this.#prover.attempts()) {
      if (!isOpen()) break;
      failure = await attempt();
      found = await this.#look(true);
    }
    if (this.#isStopped) return pauseMs;
    if (isOpen())
      throw new Error((this.problem = `no server could run the proof: ${failure || "its result was not stored"}`));
    if (newest > 0 && this.problem === "") log("info", "the newest snapshot in the archive is proven");
    const runs = await expire(archive, found, timeline, config, platform.wall());
    if (runs > 0) log("info", "deleted expired backups", { runs });
    this.#failures = 0;
    return pauseMs;
  }

  /** Warns of other datacenters that write under this one's name. Returns when to look again. */
  async #meet(found: ArchiveSurvey): Promise<number> {
    const { archive, timeline, platform, log } = this.#host;
    for (const other of await meetOthers(archive, found, timeline)) {
      if (this.#others.has(other)) continue;
      this.#others.add(other);
      const advice = "give each its own backup.to, or pass -timeline to the backup commands";
      log("warn", "another datacenter of the same name writes to this archive", { timeline, other, advice });
    }
    const isNew = platform.now() - (this.#firstMetMs ??= platform.now()) < NOTICED_MS;
    return isNew && found.records.some((record) => record.timeline !== timeline) ? NOTICED_MS : HOUR_MS;
  }

  async #look(findsHoles = false): Promise<ArchiveSurvey> {
    const { archive, timeline, platform, log, countFailure } = this.#host;
    const found = await survey(archive);
    const snapshots = runsOf(found, timeline).filter(({ manifest }) => manifest !== null);
    const proof = snapshots.at(-1)?.proof ?? null;
    // A run whose record or manifest is damaged never gets as far as a proof.
    const unreadable = found.problems.find(
      (each) => each.run > (snapshots.at(-1)?.record.number ?? 0) && (each.timeline || timeline) === timeline,
    );
    const lost = unreadable?.error ?? (findsHoles ? await holeInNewest(archive, found, timeline) : null);
    const damage = lost?.message ?? proof?.damage;
    this.#lookedMs = platform.now();
    this.provenMs = snapshots.findLast((run) => run.proof?.damage === "")?.record.start.atMs ?? null;
    // A problem lasts until the next proof, if the servers run proofs.
    if (damage !== undefined || !this.#prover.isOn) this.problem = damage ?? "";
    // A storage that damages everything must not get one snapshot after another.
    if (damage && platform.now() - this.#replacedMs >= HOUR_MS) {
      this.#replacedMs = platform.now();
      log("error", "the backup failed its proof; writing a new snapshot", { error: damage });
      countFailure(damage);
      this.#replaceSnapshot();
    }
    return found;
  }
}

// How much of the disk the journal may take. History gives way to writes, so this can be less than `max_size`.
import type { JournalHost } from "./host.ts";

/** The journal leaves as much free as it takes itself, up to this. The log can grow by half of it at a time. */
const FREE_BYTES = 128 * 1024 * 1024;
/** Giving up this last part would not let the log grow. */
const FLOOR_BYTES = 1024 * 1024;
/** How long the journal stays small after the disk refused a write. */
const REFUSAL_MS = 3_600_000;
/** Refusals that come this soon after another are about the same lack of space. */
const SAME_REFUSAL_MS = 1000;

/** The limit for the size of a journal's files. */
export class JournalRoom {
  bytesMax: number;
  readonly #host: JournalHost;
  #isRefused = false;
  #refusal = { at: -Infinity, bytesMax: Infinity };
  #warnedAt = -Infinity;

  constructor(host: JournalHost) {
    this.#host = host;
    this.bytesMax = host.journal.bytesMax;
  }

  /** Notes that the disk refused a write. A quota does that while the disk has free space. False if it is no news. */
  refused(): boolean {
    if (this.#isRefused || this.#host.platform.now() - this.#refusal.at < SAME_REFUSAL_MS) return false;
    return (this.#isRefused = true);
  }

  /** Sets `bytesMax` for files that take `usedBytes` now. */
  async measure(usedBytes: number): Promise<void> {
    const { platform, journal, log } = this.#host;
    const available = usedBytes + ((await platform.blobs.freeBytes?.().catch(() => null)) ?? Infinity);
    const now = platform.now();
    if (this.#isRefused) this.#refusal = { at: now, bytesMax: usedBytes / 2 };
    this.#isRefused = false;
    const afterRefusal = now - this.#refusal.at < REFUSAL_MS ? this.#refusal.bytesMax : Infinity;
    const fitting = Math.min(afterRefusal, Math.max(available / 2, available - FREE_BYTES));
    this.bytesMax = Math.floor(Math.min(journal.bytesMax, Math.max(FLOOR_BYTES, fitting)));
    if (this.bytesMax >= Math.min(usedBytes, journal.bytesMax) || now - this.#warnedAt < REFUSAL_MS) return;
    this.#warnedAt = now;
    log("warn", "the disk is nearly full, so the journal gives up old history to make room for writes", {
      bytes: usedBytes,
      limit: this.bytesMax,
    });
  }
}

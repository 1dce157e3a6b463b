// Drops the entries that a snapshot covers from the stored log. A failed compaction is safe: the log just stays longer.
// It is still retried until it succeeds, because it frees space. A full disk may have refused it only because of the
// entries written before it.
import type { Timer } from "../../host/timers.ts";
import type { ConsensusHost } from "./consensus-host.ts";

/**
 * The retry delay on a full disk. Refused entries are retried later than this, so the compaction is written without
 * them.
 */
const AGAIN_MS = 100;

/** The owner of the log. */
export interface LogWriter {
  /** Calls `done` once the write is durable, or `refused` if the disk is full. */
  write(write: () => void | Promise<void>, done: () => void, refused: () => void): void;
  isStopped(): boolean;
}

/** The compactions of one log. */
export class LogCompactor {
  readonly #host: Pick<ConsensusHost, "platform" | "timers" | "metrics">;
  readonly #writer: LogWriter;
  /** The highest compaction that failed because the disk was full. */
  #refused: { index: number; term: number } | null = null;
  #timer: Timer | null = null;

  constructor(host: Pick<ConsensusHost, "platform" | "timers" | "metrics">, writer: LogWriter) {
    this.#host = host;
    this.#writer = writer;
  }

  compact(index: number, term: number): void {
    const { platform, metrics } = this.#host;
    const startedMs = platform.now();
    this.#writer.write(
      () => platform.log.compact(index, term),
      () => metrics?.compaction.add(platform.now() - startedMs),
      () => this.#retry(index, term),
    );
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
  }

  #retry(index: number, term: number): void {
    if (index > (this.#refused?.index ?? 0)) this.#refused = { index, term };
    if (this.#timer?.pending === true || this.#writer.isStopped()) return;
    this.#timer = this.#host.timers.after(AGAIN_MS, () => {
      const refused = this.#refused;
      this.#refused = null;
      if (refused !== null && !this.#writer.isStopped()) this.compact(refused.index, refused.term);
    });
  }
}

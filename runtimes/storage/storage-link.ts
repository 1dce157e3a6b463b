// Decides when a request to a storage has failed, by the rule of all links (src/rpc/DESIGN.md): it is silent for too
// long, or the link moves less than the lowest rate. Its size is never a reason.
import { LOWEST_BYTES_PER_MS } from "../../src/rpc/link/link.ts";

/** What a request sends. Buffers and proxies hide how much of it has arrived. */
export interface Upload {
  readonly bytes: number;
  /** Resolves if the storage answers something small on another connection. Absent if it cannot be asked. */
  probe?(signal: AbortSignal): Promise<unknown>;
}

/** One request, from its start until `end`. */
export interface Transfer {
  /** Reports bytes of the reply, or 0 for its headers. */
  received(bytes: number): void;
  end(): void;
}

/** Time is counted in this many ticks per silence, so a stall of this process does not count against the storage. */
const TICKS = 50;
/** A storage is probed after this many ticks of silence, which leaves it the rest to answer. */
const PROBE_TICKS = 15;
/** The time of a smaller upload says nothing about the rate. */
const MEASURED_BYTES_MIN = 64 * 1024;
/** An upload may be this many times slower than the last one. */
const SLOWDOWN = 8;
/** 200 kbit/s. However fast the last upload was, no more is expected of the next. */
const EXPECTED_BYTES_PER_MS_MAX = 25;

/** The requests in flight to one storage. */
export class StorageLink {
  readonly #silenceMs: number;
  readonly #count: (bytes: number) => void;
  /** For each request, the time that it has left if the link carries nothing more. */
  readonly #credits = new Set<{ leftMs: number }>();
  #uploadBytesPerMs = LOWEST_BYTES_PER_MS;

  /** @param count hears of all bytes that arrive */
  constructor(silenceMs: number, count: (bytes: number) => void = () => {}) {
    this.#silenceMs = silenceMs;
    this.#count = count;
  }

  /** Watches a request. `fail` is called at most once, and never after `end`. */
  watch(fail: (error: Error) => void, upload: Upload = { bytes: 0 }): Transfer {
    const silenceMs = this.#silenceMs;
    const tickMs = silenceMs / TICKS;
    const credit = { leftMs: Math.max(silenceMs, upload.bytes / this.#uploadBytesPerMs + silenceMs / 10) };
    const isLongUpload = credit.leftMs > silenceMs;
    let ticks = 0;
    let quietTicks = 0;
    let hasReply = false;
    let probing: AbortController | undefined;
    const end = (): void => {
      clearInterval(timer);
      probing?.abort();
      this.#credits.delete(credit);
    };
    const probe = (): void => {
      if (upload.probe === undefined) return void (quietTicks = 0);
      upload.probe((probing = new AbortController()).signal).then(
        () => ((probing = undefined), (quietTicks = 0)),
        () => (probing = undefined),
      );
    };
    const timer = setInterval(() => {
      ticks++;
      quietTicks++;
      credit.leftMs -= tickMs;
      if (quietTicks < TICKS && credit.leftMs > 0) {
        if (isLongUpload && !hasReply && probing === undefined && quietTicks % PROBE_TICKS === 0) probe();
        return;
      }
      end();
      // The link may have become slower, so the next attempt gets all the time.
      if (upload.bytes >= MEASURED_BYTES_MIN) this.#uploadBytesPerMs = LOWEST_BYTES_PER_MS;
      if (!hasReply) fail(new NoReply(`no reply within ${Math.round(ticks * tickMs) / 1000}s`));
      else if (quietTicks >= TICKS) fail(new Error(`the reply stopped for ${silenceMs / 1000}s`));
      else fail(new Error(`the reply arrives at less than ${LOWEST_BYTES_PER_MS * 8} kbit/s`));
    }, tickMs);
    this.#credits.add(credit);
    return {
      end,
      received: (bytes) => {
        if (!hasReply) {
          credit.leftMs = silenceMs;
          if (upload.bytes >= MEASURED_BYTES_MIN) this.#measured(upload.bytes / (ticks * tickMs));
        }
        hasReply = true;
        quietTicks = 0;
        this.#carried(bytes);
      },
    };
  }

  #measured(bytesPerMs: number): void {
    this.#uploadBytesPerMs = Math.min(EXPECTED_BYTES_PER_MS_MAX, Math.max(LOWEST_BYTES_PER_MS, bytesPerMs / SLOWDOWN));
  }

  /** The requests share the lowest rate, so the bytes of each earn time for all. A fast start saves none for later. */
  #carried(bytes: number): void {
    this.#count(bytes);
    for (const credit of this.#credits)
      if (credit.leftMs < this.#silenceMs)
        credit.leftMs = Math.min(this.#silenceMs, credit.leftMs + bytes / LOWEST_BYTES_PER_MS);
  }
}

/** Nothing of the reply has arrived in time. */
export class NoReply extends Error {}

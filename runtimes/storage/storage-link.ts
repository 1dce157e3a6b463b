// Decides when a request to an object storage has failed. A fixed timeout would fail a large object on a slow link. So,
// as between agents (src/rpc/DESIGN.md), a request fails only if it is silent for too long, or if data moves at less
// than the lowest rate that is allowed for. The progress of an upload cannot be seen, so during a long one the storage
// is probed with small requests.
import { LOWEST_BYTES_PER_MS } from "../../src/rpc/link/link.ts";
import { ProgressTimeout } from "../../src/rpc/link/progress-timeout.ts";
import { foregroundClock } from "../timeout-clocks.ts";

/** What a request sends. Buffers and proxies hide how much of it has arrived. */
export interface StorageUpload {
  readonly bytes: number;
  /** Resolves if the storage answers something small on another connection. Absent if it cannot be asked. */
  probe?(signal: AbortSignal): Promise<unknown>;
}

/** One request, from its start until `end`. */
export interface StorageTransfer {
  /** Reports bytes of the reply, or 0 for its headers. */
  received(bytes: number): void;
  end(): void;
}

/** A storage is probed after this share of the idle timeout, which leaves it the rest to answer. */
const PROBE_SHARE = 0.3;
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
  /** The requests share the lowest rate, so the bytes of each earn time for all. */
  readonly #rateTimeouts = new Set<ProgressTimeout>();
  #uploadBytesPerMs = LOWEST_BYTES_PER_MS;

  /** @param count hears of all bytes that arrive */
  constructor(silenceMs: number, count: (bytes: number) => void = () => {}) {
    this.#silenceMs = silenceMs;
    this.#count = count;
  }

  /** Watches a request. `fail` is called at most once, and never after `end`. */
  watch(fail: (error: Error) => void, upload: StorageUpload = { bytes: 0 }): StorageTransfer {
    const silenceMs = this.#silenceMs;
    const isMeasured = upload.bytes >= MEASURED_BYTES_MIN;
    const uploadMs = Math.max(silenceMs, upload.bytes / this.#uploadBytesPerMs + silenceMs / 10);
    /** When the last part of the reply came, in `rate.waitedMs`. */
    let heardMs: number | null = null;
    const expire = (timeout: ProgressTimeout): void => {
      end();
      // The link may have become slower, so the next attempt gets all the time.
      if (isMeasured) this.#uploadBytesPerMs = LOWEST_BYTES_PER_MS;
      if (heardMs === null) fail(new NoReply(`no reply within ${Math.round(timeout.waitedMs) / 1000}s`));
      // After a full stop, either timeout may expire first.
      else if (timeout === idle || rate.waitedMs - heardMs > silenceMs - 1)
        fail(new Error(`the reply stopped for ${silenceMs / 1000}s`));
      else fail(new Error(`the reply arrives at less than ${LOWEST_BYTES_PER_MS * 8} kbit/s`));
    };
    const idle: ProgressTimeout = new ProgressTimeout(foregroundClock, silenceMs, () => expire(idle));
    const rate: ProgressTimeout = new ProgressTimeout(foregroundClock, silenceMs, () => expire(rate));
    const stopProbes = uploadMs > silenceMs ? keepProbing(upload, PROBE_SHARE * silenceMs, idle) : null;
    const end = (): void => {
      idle.pause();
      rate.pause();
      stopProbes?.();
      this.#rateTimeouts.delete(rate);
    };
    const received = (bytes: number): void => {
      if (heardMs === null) {
        stopProbes?.();
        rate.reset();
        if (isMeasured) this.#measured(upload.bytes / rate.waitedMs);
      }
      heardMs = rate.waitedMs;
      idle.reset();
      this.#count(bytes);
      for (const each of this.#rateTimeouts) each.moved(bytes);
    };
    rate.reset(uploadMs);
    idle.resume();
    rate.resume();
    this.#rateTimeouts.add(rate);
    return { end, received };
  }

  #measured(bytesPerMs: number): void {
    this.#uploadBytesPerMs = Math.min(EXPECTED_BYTES_PER_MS_MAX, Math.max(LOWEST_BYTES_PER_MS, bytesPerMs / SLOWDOWN));
  }
}

/** Resets `idle` whenever the storage answers a probe, or cannot be asked. Returns a function that ends that. */
function keepProbing(upload: StorageUpload, periodMs: number, idle: ProgressTimeout): () => void {
  let probing: AbortController | undefined;
  const timer = setInterval(async () => {
    if (probing !== undefined) return;
    probing = new AbortController();
    try {
      await upload.probe?.(probing.signal);
      idle.reset();
    } catch {
      // The idle timeout runs on.
    }
    probing = undefined;
  }, periodMs);
  return () => {
    clearInterval(timer);
    probing?.abort();
  };
}

/** Nothing of the reply has arrived in time. */
export class NoReply extends Error {}

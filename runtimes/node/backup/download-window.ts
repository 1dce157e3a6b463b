// Reading an archive over HTTP fetches several objects ahead, each on a connection of its own. On a slow link, large
// ones would crowd each other out, and the one that is needed first would arrive last. So a download starts only when
// those before it have less than a window of bytes left to receive. Small objects still go side by side.
import type { StoreRequest } from "../../storage/request-retries.ts";

/** Makes a request with these members. */
type Fetch<T> = (request: Required<Pick<StoreRequest, "signal" | "arriving">>) => Promise<T>;

interface Download {
  /** Null while nothing is known of it. */
  size: number | null;
  receivedBytes: number;
  /** Null once it has begun. */
  begin: (() => void) | null;
}

/** The window is what the link has carried in about this time. It is above any usual round trip, so it can grow. */
const HORIZON_MS = 2000;
const WINDOW_BYTES_MIN = 64 * 1024;
/** A reply without a length that goes on for this long is taken to be as large as the ones before. */
const TELLING_BYTES = 4 * 1024;
/** If it goes on for this long, and the ones before were much smaller, it is taken to be a full object. */
const SURPRISING_BYTES = 16 * 1024;
const FULL_OBJECT_BYTES = 1024 * 1024;

/** Starts downloads in their order, each when those before it lack less than a window. */
export class DownloadWindow {
  readonly #downloads = new Set<Download>();
  readonly #now: () => number;
  /** The guess for an object of unknown size. It rises at once, and halves with each smaller object. */
  #expectedBytes = 2 * WINDOW_BYTES_MIN;
  #recent = { bytes: 0, atMs: 0 };

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Fetches an object in its turn. If it proves much larger than expected, it is put back once, at its first bytes. */
  async run<T>(signal: AbortSignal, fetch: Fetch<T>): Promise<T> {
    signal.throwIfAborted();
    const download: Download = { size: null, receivedBytes: 0, begin: null };
    let attempt = new AbortController();
    const giveUp = (): void => {
      attempt.abort(signal.reason);
      download.begin?.();
    };
    signal.addEventListener("abort", giveUp);
    this.#downloads.add(download);
    try {
      for (let mayYield = true; ; mayYield = false) {
        await new Promise<void>((resolve) => {
          download.begin = resolve;
          this.#admit();
        });
        signal.throwIfAborted();
        const assumedBytes = this.#expectedBytes;
        const arriving = (receivedBytes: number, length: number | null): void => {
          this.#note(download, receivedBytes, length);
          if (mayYield && this.#isInTheWay(download, assumedBytes)) attempt.abort();
          else this.#admit();
        };
        try {
          const result = await fetch({ signal: attempt.signal, arriving });
          this.#expectedBytes = Math.max(download.receivedBytes, this.#expectedBytes / 2);
          return result;
        } catch (error) {
          if (signal.aborted || !attempt.signal.aborted) throw error;
        }
        attempt = new AbortController();
        download.receivedBytes = 0;
      }
    } finally {
      signal.removeEventListener("abort", giveUp);
      this.#downloads.delete(download);
      this.#admit();
    }
  }

  #note(download: Download, receivedBytes: number, length: number | null): void {
    const bytes = Math.max(0, receivedBytes - download.receivedBytes);
    this.#recent = { bytes: this.#recentBytes() + bytes, atMs: this.#now() };
    download.receivedBytes = receivedBytes;
    if (length !== null) download.size = length;
    else if (receivedBytes > Math.max(SURPRISING_BYTES, 2 * (download.size ?? this.#expectedBytes)))
      download.size = Math.max(FULL_OBJECT_BYTES, receivedBytes);
    else if (receivedBytes > TELLING_BYTES) download.size = Math.max(download.size ?? 0, this.#expectedBytes);
    this.#expectedBytes = Math.max(this.#expectedBytes, download.size ?? 0);
  }

  #isInTheWay(download: Download, assumedBytes: number): boolean {
    const lackingBytes = this.#lackingBytes(download);
    if (download.size === null || download.size <= 2 * assumedBytes) return false;
    if (lackingBytes <= WINDOW_BYTES_MIN || download.receivedBytes > WINDOW_BYTES_MIN) return false;
    let bytesBefore = 0;
    for (const other of this.#downloads) {
      if (other === download) break;
      bytesBefore += this.#lackingBytes(other);
    }
    return bytesBefore >= this.#windowBytes();
  }

  #admit(): void {
    let roomBytes = this.#windowBytes();
    for (const download of this.#downloads) {
      if (roomBytes <= 0) return;
      download.begin?.();
      download.begin = null;
      roomBytes -= this.#lackingBytes(download);
    }
  }

  #lackingBytes({ size, receivedBytes }: Download): number {
    return Math.max(0, (size ?? this.#expectedBytes) - receivedBytes);
  }

  #windowBytes(): number {
    return Math.max(WINDOW_BYTES_MIN, this.#recentBytes());
  }

  #recentBytes(): number {
    return this.#recent.bytes * Math.exp((this.#recent.atMs - this.#now()) / HORIZON_MS);
  }
}

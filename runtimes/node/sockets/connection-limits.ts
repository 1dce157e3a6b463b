// Limits that keep one client from holding too many of a listener's resources.
import type { Socket } from "node:net";
import type { Writable } from "node:stream";

/** Counts open connections by address. All clients of a Unix socket count as one. */
export class ConnectionCounts {
  readonly #open = new Map<string, number>();

  /** Counts a connection until it closes. Returns false if its address already has `max`. 0 means no limit. */
  admit(socket: Socket, max: number): boolean {
    const open = this.#open;
    const address = socket.remoteAddress ?? "";
    const count = (open.get(address) ?? 0) + 1;
    if (max > 0 && count > max) return false;
    open.set(address, count);
    socket.once("close", () => {
      const left = (open.get(address) ?? 1) - 1;
      if (left === 0) open.delete(address);
      else open.set(address, left);
    });
    return true;
  }
}

const SWEEPS_PER_TIMEOUT = 4;
const SWEEP_MS_MAX = 30_000;

/**
 * `http_config.write_timeout`: closes connections and streams whose client does not read what was written to them.
 * It polls, so a reply costs nothing. A blocking query or a quiet stream has nothing to send, and stays open.
 */
export class WriteTimeout {
  readonly #timeoutMs: number;
  /** When each stream was first seen with a backlog, or null if it has drained since. */
  readonly #blockedAtMs = new Map<Writable, number | null>();
  #timer: NodeJS.Timeout | undefined;

  /** @param timeoutMs 0 for no limit */
  constructor(timeoutMs = 0) {
    this.#timeoutMs = timeoutMs;
  }

  /** Watches a stream until it closes. The stream must have an error handler. */
  watch(stream: Writable): void {
    if (this.#timeoutMs <= 0 || stream.destroyed) return;
    this.#blockedAtMs.set(stream, null);
    stream.once("close", () => this.#blockedAtMs.delete(stream));
    const sweepMs = Math.min(SWEEP_MS_MAX, this.#timeoutMs / SWEEPS_PER_TIMEOUT);
    this.#timer ??= setInterval(() => this.#sweep(), sweepMs).unref();
  }

  #sweep(): void {
    const watched = this.#blockedAtMs;
    const nowMs = performance.now();
    for (const [stream, sinceMs] of watched) {
      if (sinceMs !== null) {
        if (nowMs - sinceMs >= this.#timeoutMs) stream.destroy(new Error("write timeout"));
      } else if (stream.writableNeedDrain || (stream.writableEnded && !stream.writableFinished)) {
        watched.set(stream, nowMs);
        stream.once("drain", () => watched.has(stream) && watched.set(stream, null));
      }
    }
    if (watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

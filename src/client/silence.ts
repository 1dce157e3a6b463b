// Ends a request when the agent has been silent for too long. Every sign of progress restarts the timer.
import type { Clock, Sleep } from "./clock.ts";
import { either, firstSetTimeout, startTimer, TimeoutError, timerSleep } from "./clock.ts";
import { SILENCE_PARTS, UPLOAD_BYTES_PER_MS } from "./retries-and-timeouts.ts";

/** The longest delay of `setTimeout`. A timer that is set for longer fires at once. */
export const TIMER_MAX_MS: number = 2 ** 31 - 1;

/** The limit on silence of one request. */
export class SilenceLimit {
  readonly #outer: AbortSignal | undefined;
  readonly #lasts: boolean;
  readonly #isLimited: boolean;
  readonly #sleep: Sleep | undefined;
  #ms: number;
  /** Made when the request is sent, because a long queue would hold one for each call. */
  #inner: AbortController | undefined;
  #signal: AbortSignal | undefined;
  #stopTimer: (() => void) | undefined;
  #reject: ((reason: unknown) => void) | undefined;
  #failure: { reason: unknown } | undefined;

  /** @param lasts whether `outer` must still end the response after `run` has returned it */
  constructor(ms: number, sleep: Sleep | undefined, outer: AbortSignal | undefined, lasts: boolean) {
    this.#ms = ms;
    this.#isLimited = ms <= TIMER_MAX_MS;
    this.#sleep = sleep;
    this.#outer = outer;
    this.#lasts = lasts;
  }

  /** Returns the signal for `fetch`. @throws the reason if the request has failed already */
  signal(): AbortSignal {
    if (this.#failure) throw this.#failure.reason;
    const outer = this.#outer;
    if (outer && !this.#isLimited) return outer;
    const { signal } = (this.#inner ??= new AbortController());
    return (this.#signal ??= this.#lasts && outer ? either(outer, signal) : signal);
  }

  /** Rejects at the limit or on an abort, even if the task ignores the signal. Leaves no timer and no listener. */
  run<T>(task: () => Promise<T>): Promise<T> {
    const outer = this.#outer;
    const abort = (): void => this.#fail(outer?.reason);
    return new Promise<T>((resolve, reject) => {
      this.#reject = reject;
      if (outer?.aborted) return abort();
      outer?.addEventListener("abort", abort);
      task().then(resolve, reject);
    }).finally(() => {
      outer?.removeEventListener("abort", abort);
      this.restart((this.#ms = Infinity));
    });
  }

  /** Restarts the timer, with `extraMs` on top of the limit. */
  restart(extraMs = 0): void {
    this.#stopTimer?.();
    const ms = this.#ms + extraMs;
    if (ms > TIMER_MAX_MS) return;
    // A program's own clock cannot stall, and nor can a test's fake timers.
    const parts = this.#sleep || globalThis.setTimeout !== firstSetTimeout ? 1 : SILENCE_PARTS;
    const wait = (partsLeft: number): void => {
      if (partsLeft) this.#stopTimer = startTimer(this.#sleep, ms / parts, () => wait(partsLeft - 1));
      else this.#fail(new TimeoutError(`no answer within ${Math.round(ms)} ms (silenceMs)`));
    };
    wait(parts);
  }

  #fail(reason: unknown): void {
    this.#failure ??= { reason };
    this.#reject?.(reason);
    this.#inner?.abort(reason);
  }

  /**
   * Starts the time for a request, and returns the body to send. `fetch` does not tell when bytes have left its
   * buffers, so they get the time that a slow line needs.
   */
  send(body: unknown, waitMs: number): unknown {
    // The size of a stream is unknown. If it is not a web stream, so is its progress.
    const isWebStream = this.#isLimited && (body as ReadableStream | undefined)?.getReader;
    let { size = 0, length = size, byteLength: bytes = length } = Object(body);
    if (!isWebStream && Symbol.asyncIterator in Object(body)) bytes = Infinity;
    const sent = (): void => this.restart(waitMs + Math.floor(bytes / UPLOAD_BYTES_PER_MS));
    sent();
    if (!isWebStream) return body;
    const reader = (body as ReadableStream<Uint8Array>).getReader();
    return new ReadableStream({
      pull: async (stream) => {
        // A slow source is not the agent's silence.
        this.restart(Infinity);
        const { done, value } = await reader.read();
        bytes += value?.length ?? 0;
        sent();
        if (done) stream.close();
        else stream.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    });
  }

  /** Reads the whole body. `onProgress` hears of each piece. */
  async text(response: Response, onProgress?: () => void): Promise<string> {
    // Mocks and node-fetch have no web stream, so their progress is unknown.
    const reader = (this.#isLimited || onProgress) && response.body?.getReader?.();
    if (!reader) {
      this.restart(Infinity);
      return response.text();
    }
    const decoder = new TextDecoder();
    for (let text = ""; ;) {
      this.restart();
      const { done, value } = await reader.read();
      text += decoder.decode(value, { stream: !done });
      if (done) return text;
      onProgress?.();
    }
  }
}

/**
 * Returns what times a request on a program's own clock, or undefined for real time. Tests skip pauses with a `sleep`
 * that has no `now`, or that moves `now` by itself. Either would end every request at once, so they get real time.
 */
export function timeoutSleep(clock: Partial<Clock>): Sleep | undefined {
  if (!clock.now || !clock.sleep) return;
  let skips = false;
  return (ms, signal) => {
    if (skips) return timerSleep(ms, signal);
    const dueAt = clock.now!() + ms;
    const slept = clock.sleep!(ms, signal);
    skips = ms > 0 && clock.now!() >= dueAt;
    return skips ? timerSleep(ms, signal) : slept;
  };
}

/** Whether an agent may rightly be silent for minutes, because it works through all data or waits for others. */
export function takesLong(method: string, path: string): boolean {
  return (
    /^(snapshot|operator\/keyring|agent\/(monitor|metrics\/stream|join|(force-)?leave|reload))/.test(path) ||
    (method !== "GET" && /^(operator|history|alerts\/test|connect\/ca)/.test(path))
  );
}

/** The wait of a blocking query, or 0 for any other read. An agent adds up to a sixteenth. */
export function waitMsOf(url: string): number {
  if (!/[?&](index|hash)=(?!0?(&|$))/.test(url)) return 0;
  const wait = new URLSearchParams(url.split("?")[1]).get("wait") ?? "";
  const units: Record<string, number> = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };
  let ms = 0;
  for (const [, count, unit] of wait.matchAll(/([\d.]+)([^\d.]+)/g)) ms += +count! * (units[unit!] ?? 0.001);
  // The default is 5 minutes, but an agent may be set to use its maximum.
  return ms || 600_000;
}

// The platform of an agent in a page, worker or service worker. The agent is a spoke: it makes calls but receives none.
import { atLeast, formatText } from "../../src/agent/telemetry/logger.ts";
import { MemoryLogStore } from "../../src/host/memory-store.ts";
import { TIMER_MS_MAX } from "../../src/util/duration.ts";
import type {
  Blobs,
  CallTracker,
  Cipher,
  LogLevel,
  LogStore,
  Peers,
  Platform,
  ReportEvent,
} from "../../src/platform.ts";
import { readReply } from "../../src/rpc/wire/read-reply.ts";
import { SingleCall } from "../../src/rpc/link/single-call.ts";
import { OperationalError } from "../../src/types/error.ts";
import { webCipher } from "./cipher.ts";

/** Options for `BrowserPlatform`. */
export interface BrowserPlatformOptions {
  blobs: Blobs;
  /** Returns the URL for a call to an agent. It must be one that the page is allowed to fetch. */
  peerUrl(address: string, path: string): string;
  logLevel: LogLevel;
  /** Called when the platform's timer fires. */
  wake(): void;
}

/** Provides clocks, the timer, and calls over `fetch`. */
export class BrowserPlatform implements Platform {
  /** A client agent has no log. */
  readonly log: LogStore = new MemoryLogStore();
  readonly blobs: Blobs;
  readonly cipher: Cipher = webCipher;
  readonly peers: Peers;
  readonly report: (event: ReportEvent) => void;
  readonly #wake: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor({ blobs, peerUrl, logLevel, wake }: BrowserPlatformOptions) {
    this.blobs = blobs;
    this.peers = {
      call: (address, path, body, timeoutMs, _sending, _datacenter, tracker) =>
        call(peerUrl(address, path), address, body, timeoutMs, tracker),
    };
    this.report = (event) => {
      if (event.type === "log" && atLeast(event.level, logLevel)) console.log(formatText(event, Date.now()));
    };
    this.#wake = wake;
  }

  now(): number {
    return performance.now();
  }

  wall(): number {
    return Date.now();
  }

  wakeAt(at: number | null): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (at === null) return;
    const delay = Math.max(0, Math.ceil(at - performance.now()));
    this.#timer = setTimeout(() => this.#wake(), Math.min(delay, TIMER_MS_MAX));
  }

  random(length: number): Uint8Array<ArrayBuffer> {
    return crypto.getRandomValues(new Uint8Array(length));
  }

  fetch(request: Request): Promise<Response> {
    return fetch(request);
  }
}

async function call(
  url: string,
  address: string,
  body: Uint8Array,
  timeoutMs: number,
  tracker: CallTracker | undefined,
): Promise<Uint8Array> {
  const givenUp = new AbortController();
  const signal = tracker === undefined ? AbortSignal.timeout(timeoutMs) : givenUp.signal;
  const progress = new SingleCall(
    () => performance.now(),
    () => givenUp.abort(),
    tracker,
  );
  try {
    const response = await fetch(url, {
      method: "POST",
      body: body as Uint8Array<ArrayBuffer>,
      signal,
    });
    const bytes = await readReply(response, (length) => progress.received(length));
    if (response.ok) return bytes;
    throw new OperationalError("outcome-unknown", `${address}: it answered ${response.status}`);
  } catch (error) {
    if (error instanceof OperationalError) throw error;
    // Browsers do not reveal whether the request was sent.
    const isTimeout = signal.aborted;
    const code = isTimeout ? "timeout" : "outcome-unknown";
    throw new OperationalError(code, `${address}: ${isTimeout ? "no answer in time" : String(error)}`, {
      cause: error,
    });
  }
}

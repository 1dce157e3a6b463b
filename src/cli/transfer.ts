// Watches a large transfer between a command and its agent, such as a snapshot, and shows its progress.
//
// A fixed timeout would not fit, so a transfer may take any time while bytes move. When they stop, the agent may only
// be waiting for a slow link or disk of its own. So it is pinged, and gets much more time if it answers.
import { reason } from "../client/call-fetch.ts";
import { MAY_HAVE_HAPPENED } from "../client/exchange.ts";
import { ClientError, type Transport } from "../client/transport.ts";
import { LOWEST_BYTES_PER_MS, UNSEEN_BYTES_PER_MS } from "../rpc/link/link.ts";
import { CliError } from "./cli-error.ts";
import type { CliIo, Sent } from "./io.ts";
import { type WorkProgress, showProgress, sizeText, timeText } from "./progress.ts";

/** How often a timer "looks" at the transfer, to see whether it has moved or stalled. */
const LOOK_MS = 250;
/** A longer gap between two looks means that this process was suspended, which is not the agent's silence. */
const GAP_MS_MAX = 2000;
/** A silent agent is asked this often whether it lives. */
const PING_MS = 15_000;
/** A stalled transfer fails after this long if the agent answers no ping either. */
const DEAD_MS = 60_000;
/** A stalled transfer fails after this long even if the agent answers pings. */
const STUCK_MS = 15 * 60_000;
/**
 * How much of an upload may still wait in sockets, tunnels and proxies after it has left. Pings may queue behind it, so
 * the time limits grow by the time that it may take.
 */
const HIDDEN_BYTES_MAX = 4 * 1024 * 1024;

/** The requests that move one payload, one after the other. It shows their progress until `end`. */
export class PayloadTransfer {
  readonly #io: CliIo;
  readonly #transport: Transport;
  readonly #label: string;
  readonly #totalBytes: number | undefined;
  readonly #stops: (() => void)[];
  readonly #pings = new AbortController();
  /** What has been received, or sent and answered. */
  #bytes = 0;
  #request = new AbortController();
  #upload: { readonly size: number; readonly look: (() => Promise<Sent>) | undefined; sent: Sent } | null = null;
  #isLooking = false;
  /**
   * Rejects the pending wait for the agent. Null while the command does not wait for the agent, as when a slow reader
   * of its output holds it up.
   */
  #fail: ((error: Error) => void) | null = null;
  #lookedMs: number;
  /** The time since bytes last moved. */
  #stillMs = 0;
  /** The time spent waiting since the agent's last sign of life: bytes that moved, or an answer to a ping. */
  #silentMs = 0;
  /** The time spent waiting since the last ping, or since bytes last moved. */
  #unpingedMs = 0;

  /** @param label says what the command does, such as "Saving the snapshot" */
  constructor(io: CliIo, transport: Transport, label: string, totalBytes?: number) {
    this.#io = io;
    this.#transport = transport;
    this.#label = label;
    this.#totalBytes = totalBytes;
    this.#lookedMs = io.now();
    this.#stops = [showProgress(io, () => this.#progress()), io.every?.(LOOK_MS, () => this.#look()) ?? (() => {})];
  }

  /** Makes a request without a body, with the signal that it is given. @throws CliError if it stalls */
  ask<T>(request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    this.#request = new AbortController();
    return this.#wait(request(this.#request.signal));
  }

  /** The same for a request with a body of `size` bytes. */
  async send<T>(size: number, request: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal } = (this.#request = new AbortController());
    this.#upload = { size, look: await this.#io.followUpload?.(signal), sent: { bytes: 0, isConfirmed: true } };
    try {
      const result = await this.#wait(request(signal));
      this.#bytes += size;
      return result;
    } finally {
      this.#upload = null;
    }
  }

  /** Passes on the body of the last reply, and ends with it. It fails with a CliError that names the agent. */
  receive(body: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
    const reader = body.getReader();
    const pull = async (stream: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const { done, value } = await this.#wait(reader.read()).catch((error: unknown) => {
        this.end();
        throw this.#request.signal.aborted ? error : this.#brokenOff(error);
      });
      if (done) {
        this.end();
        return stream.close();
      }
      this.#bytes += value.length;
      stream.enqueue(value);
    };
    const cancel = (why: unknown): Promise<void> => {
      this.end();
      return reader.cancel(why);
    };
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }

  /** Stops watching, and erases the progress line. It may be called twice. */
  end(): void {
    for (const stop of this.#stops.splice(0)) stop();
    this.#pings.abort();
  }

  get #agent(): string {
    // If -http-addr is a list, `base` has all its addresses. Each may hold a user and a password, so only the hosts are
    // shown.
    const urls = this.#transport.identity({}).base.split(/,(?=https?:\/\/)/);
    return `the agent at ${urls.map((url) => new URL(url).host).join(" or ")}`;
  }

  get #movedBytes(): number {
    return this.#bytes + (this.#upload?.sent.bytes ?? 0);
  }

  #brokenOff(cause: unknown): CliError {
    const why = /^(?:aborted|terminated)$|ECONNRESET/.test(reason(cause))
      ? "the connection was closed or lost"
      : reason(cause);
    return new CliError(
      `${this.#agent} broke off after ${sizeText(this.#bytes)}: ${why}. If it still runs, its log may name a server that has failed`,
      { cause },
    );
  }

  #progress(): WorkProgress | null {
    if (this.#fail === null && this.#stillMs >= GAP_MS_MAX) return null;
    const bytes = this.#movedBytes;
    if (bytes === 0 || bytes === this.#totalBytes) return { label: `${this.#label}: waiting for the agent` };
    const isUpperBound = this.#upload?.sent.isConfirmed === false && this.#bytes === 0;
    return { label: this.#label, bytes, totalBytes: this.#totalBytes, isUpperBound };
  }

  #wait<T>(promise: Promise<T>): Promise<T> {
    this.#moved();
    return new Promise<T>((resolve, reject) => {
      this.#fail = reject;
      promise.then(resolve, reject);
    }).finally(() => (this.#fail = null));
  }

  #moved(): void {
    this.#stillMs = this.#silentMs = this.#unpingedMs = 0;
  }

  #look(): void {
    const nowMs = this.#io.now();
    const passedMs = Math.min(nowMs - this.#lookedMs, GAP_MS_MAX);
    this.#lookedMs = nowMs;
    this.#stillMs += passedMs;
    if (this.#fail === null) return;
    this.#silentMs += passedMs;
    this.#unpingedMs += passedMs;
    void this.#lookAtUpload();
    const fault = this.#fault();
    if (fault !== null) {
      const error = new CliError(fault + (this.#upload === null ? "" : MAY_HAVE_HAPPENED));
      this.#fail(error);
      this.#request.abort(error);
    } else if (this.#unpingedMs >= PING_MS) void this.#ping();
  }

  /** Why the transfer must end, or null. */
  #fault(): string | null {
    const upload = this.#upload;
    const sentBytes = upload === null ? 0 : upload.look === undefined ? upload.size : upload.sent.bytes;
    const hiddenBytes = Math.min(sentBytes, HIDDEN_BYTES_MAX);
    // An agent that has the whole upload may be passing all of it on.
    const heldBytes = sentBytes === upload?.size ? sentBytes : hiddenBytes;
    const isDead = this.#silentMs >= DEAD_MS + hiddenBytes / UNSEEN_BYTES_PER_MS;
    if (!isDead && this.#stillMs < STUCK_MS + heldBytes / LOWEST_BYTES_PER_MS) return null;
    const what = isDead
      ? `has not answered for ${timeText(this.#silentMs)}`
      : `runs, but the transfer has not moved for ${timeText(this.#stillMs)}`;
    return `${this.#agent} ${what}, after ${sizeText(this.#movedBytes)}`;
  }

  async #lookAtUpload(): Promise<void> {
    const upload = this.#upload;
    if (upload?.look === undefined || this.#isLooking || upload.sent.bytes === upload.size) return;
    this.#isLooking = true;
    const sent = await upload.look();
    this.#isLooking = false;
    if (sent.bytes <= upload.sent.bytes) return;
    upload.sent = sent;
    this.#moved();
  }

  /** Any status shows that the agent lives. The route needs no server and no token. */
  async #ping(): Promise<void> {
    this.#unpingedMs = 0;
    try {
      await this.#transport.ask({ method: "GET", path: "agent/version", options: { signal: this.#pings.signal } });
    } catch (error) {
      if (!(error instanceof ClientError) || error.status === 0) return;
    }
    this.#silentMs = 0;
  }
}

/** Runs `work` with a transfer, and ends that. */
export async function during<T>(
  transfer: PayloadTransfer,
  work: (transfer: PayloadTransfer) => Promise<T>,
): Promise<T> {
  try {
    return await work(transfer);
  } finally {
    transfer.end();
  }
}

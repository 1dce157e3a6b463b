// Keeps many large uploads at once from filling the agent's memory. The memory of a large request body is reserved
// before the body is read. Until there is room, the body waits in its socket.
//
// There are two budgets, or shares: `bodies` for those that have a reservation, and `waiting` for what the others hold
// meanwhile. When `waiting` overflows, the oldest uploads are refused. Refusals, and clients that give up, are signs of
// overload. The agent then sheds load: it reads no more bodies at once than it can serve in time.
import type { Timer, Timers } from "../host/timers.ts";
import { SMALL_BODY_BYTES, weightOf } from "../rpc/admission/admission.ts";
import { type Caller, OVERLOAD_MS, shedError } from "../rpc/admission/caller.ts";
import { ConcurrencyLimit, type Started } from "../rpc/admission/concurrency-limit.ts";
import { type Ticket, WaitQueue } from "../rpc/admission/wait-queue.ts";
import { LOWEST_BYTES_PER_MS } from "../rpc/link/link.ts";
import type { Origin } from "../rpc/request.ts";
import { concat } from "../util/bytes.ts";
import { readUpTo } from "../util/chunks.ts";
import { memoryShare } from "../util/memory-budget.ts";
import { pathOf } from "./canonical-path.ts";
import type { HttpRequest } from "./request.ts";

/** The most that a runtime reads from a socket before it is asked to. */
const READ_AHEAD_BYTES = 512 * 1024;
/** A container's limit also counts what the kernel holds of a waiting body. */
const SOCKET_BYTES = 64 * 1024;
/** When an upload's progress is first checked, and how often after that. */
const FIRST_LOOK_MS = 50;
const LOOK_MS = 1000;
/**
 * A client that is still connected this long after its body was read counts as waiting for the reply. If it then hangs
 * up, it has given up.
 */
const STAYED_MS = 250;
/**
 * The agent sees that a client has hung up only after reading its body, and reading every body to find out would leave
 * no time to serve any. So once this many clients have given up, a body that has waited for long is refused.
 */
const HANG_UPS_OF_A_STORM = 3;

/** One HTTP request, as admission control sees it. */
export class HttpCaller implements Caller {
  isAdmitted = false;
  /** Its client may have given it up and sent a later write, so it must not land after that one. */
  isOutOfOrder: boolean;
  hasGivenUp = false;
  /** It releases a lock, so its body is the last to be refused. */
  isUrgent = false;
  bodyBytes = 0;
  /** Frees the memory of its body. The app calls it when the request has its reply. */
  release: (() => void) | null = null;
  readonly request: HttpRequest;

  constructor(request: HttpRequest) {
    this.request = request;
    this.isOutOfOrder = request.isOutOfOrder === true;
  }

  onHangUp(listener: () => void): (() => void) | undefined {
    return this.request.onHangUp?.(listener);
  }
}

/** Who sends a request, and where to. */
export interface BodySender extends Pick<Origin, "token" | "datacenter"> {
  readonly caller: HttpCaller;
}

interface Upload extends BodySender {
  /** Its length, or the most that it may have. */
  bytes: number;
  readonly read: () => Promise<Uint8Array>;
  readonly body: PromiseWithResolvers<Uint8Array>;
  ticket: Ticket<Upload>;
  /** Its part of the share `bodies`. */
  reservedBytes: number;
  /** Its part of the share `waiting`. */
  waitingBytes: number;
  started?: Started | undefined;
  /** Stops listening for a hang-up. */
  forget?: (() => void) | undefined;
  timer: Timer | null;
  /** Its client was still connected `STAYED_MS` after the body was read. */
  hasStayed?: boolean;
  isReleased?: boolean;
}

/** Where a listener counts large headers, from their first bytes until the reply. */
export interface HeaderRoom {
  /** Counts these bytes, or returns false if they do not fit. */
  takeForHeaders(bytes: number): boolean;
  freeHeaders(bytes: number): void;
}

/** The bodies and large headers of one agent's requests. */
export class RequestBodies implements HeaderRoom {
  readonly #timers: Timers;
  readonly #onRefused: () => void;
  readonly #reservedMax: number;
  readonly #waitingMax: number;
  #reservedBytes = 0;
  #waitingBytes = 0;
  /** The part of `#waitingBytes` that is headers. */
  #headerBytes = 0;
  #isDeferred = false;
  /** The clients that have given up since shedding began. */
  #hangUps = 0;
  /** While bodies are shed, no more are read than can be served in time. */
  readonly #limit = new ConcurrencyLimit();
  readonly #queue = new WaitQueue<Upload>();
  /** All that are not released, oldest first. */
  readonly #uploads = new Set<Upload>();
  /** Those that had to wait for their turn, and are not read yet. */
  readonly #delayed = new Set<Upload>();

  constructor(timers: Timers, onRefused: () => void) {
    this.#timers = timers;
    this.#onRefused = onRefused;
    this.#reservedMax = memoryShare(timers, "bodies");
    this.#waitingMax = memoryShare(timers, "waiting");
  }

  /** As `HttpRequest.body`. @throws OperationalError `rate-limited` if the body has no memory even to wait in. */
  read(sender: BodySender, limitBytes: number): Promise<Uint8Array> {
    const { request } = sender.caller;
    const declared = Number(request.header("content-length") ?? Number.NaN);
    const whole = (): Promise<Uint8Array> => request.body(limitBytes);
    if (declared <= SMALL_BODY_BYTES || declared > limitBytes) return whole();
    return declared > 0 ? this.#reserve(sender, declared, whole) : this.#readUnsized(sender, limitBytes);
  }

  /**
   * Reports a write to the record that its path names. Its client may have given up an earlier write to that record,
   * whose body still waits unread, so that the hang-up is not seen yet. That write must not land after this one, so it
   * is marked as out of order.
   * @param isPrefix the write covers all paths that begin with its own
   */
  overtake(sender: BodySender, arrivedMs: number, isPrefix: boolean): void {
    if (this.#delayed.size === 0) return;
    const path = pathOf(sender.caller.request.target);
    for (const upload of this.#delayed) {
      if (upload.ticket.sinceMs > arrivedMs) return;
      if (upload.token !== sender.token || upload.datacenter !== sender.datacenter) continue;
      const earlier = pathOf(upload.caller.request.target);
      if (isPrefix ? earlier.startsWith(path) : earlier === path) upload.caller.isOutOfOrder = true;
    }
  }

  /** Headers cannot be taken back from a running request, so they get only half of the share, and displace no body. */
  takeForHeaders(bytes: number): boolean {
    if (this.#headerBytes + bytes > this.#waitingMax / 2 || this.#waitingBytes + bytes > this.#waitingMax) {
      this.#onRefused();
      return false;
    }
    this.#headerBytes += bytes;
    this.#waitingBytes += bytes;
    return true;
  }

  freeHeaders(bytes: number): void {
    this.#headerBytes -= bytes;
    this.#waitingBytes -= bytes;
  }

  get #hasRoom(): boolean {
    const { now } = this.#timers;
    return this.#reservedBytes < this.#reservedMax && (!this.#limit.isShedding(now) || this.#limit.hasRoom(now));
  }

  /** Reads a body without a `Content-Length`. Most of them are small, and must not wait. */
  async #readUnsized(sender: BodySender, limitBytes: number): Promise<Uint8Array> {
    const { caller } = sender;
    const stream = caller.request.chunks?.(limitBytes);
    if (stream === undefined) return await caller.request.body(limitBytes);
    const start = await readUpTo(() => stream.next(), SMALL_BODY_BYTES);
    if (start.isWhole) return concat(start.chunks);
    const upload = this.#begin(sender, limitBytes, async () => {
      const rest = await readUpTo(() => stream.next(), Infinity);
      return concat([...start.chunks.splice(0), ...rest.chunks]);
    });
    this.#readAhead(upload, stream, start.chunks).catch(upload.body.reject);
    return await upload.body.promise;
  }

  /**
   * Learns the length of a body, which meanwhile counts with what has arrived. It reads no more than a runtime might
   * have done anyway, so a longer body waits as one of the greatest length.
   */
  async #readAhead(upload: Upload, stream: AsyncIterator<Uint8Array>, chunks: Uint8Array[]): Promise<void> {
    this.#queue.remove(upload.ticket);
    let arrived = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    while (arrived <= READ_AHEAD_BYTES) {
      this.#update(upload, 0, arrived);
      const next = await stream.next();
      if (upload.isReleased === true) return;
      if (next.done === true) {
        upload.bytes = arrived;
        break;
      }
      chunks.push(next.value);
      arrived += next.value.length;
    }
    upload.ticket = this.#queue.add(upload, this.#timers.now);
    this.#wait(upload);
  }

  #reserve(sender: BodySender, bytes: number, read: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const upload = this.#begin(sender, bytes, read);
    this.#wait(upload);
    // A body that is here already takes no more steps than a small one, which could otherwise pass it.
    const isHere = upload.started !== undefined && sender.caller.request.bufferedBytes === bytes;
    return isHere ? read() : upload.body.promise;
  }

  #begin({ caller, token, datacenter }: BodySender, bytes: number, read: () => Promise<Uint8Array>): Upload {
    const upload = {
      caller,
      token,
      datacenter,
      bytes,
      read,
      body: Promise.withResolvers(),
      timer: null,
      reservedBytes: 0,
      waitingBytes: 0,
    } as Upload;
    upload.ticket = this.#queue.add(upload, this.#timers.now);
    this.#uploads.add(upload);
    caller.release = () => this.#release(upload);
    upload.forget = caller.onHangUp(() => this.#hungUp(upload));
    return upload;
  }

  #wait(upload: Upload): void {
    const { caller, bytes } = upload;
    this.#update(upload, 0, Math.min(bytes, Math.max(SOCKET_BYTES, caller.request.bufferedBytes ?? READ_AHEAD_BYTES)));
    if (upload.ticket.isWaiting) this.#delayed.add(upload);
  }

  async #read(upload: Upload): Promise<Uint8Array> {
    const timers = this.#timers;
    const { caller, bytes, read } = upload;
    upload.started = this.#limit.start(timers.now, weightOf(bytes));
    this.#account(upload, bytes, 0);
    this.#watch(upload, caller.request.bufferedBytes === undefined ? LOOK_MS : FIRST_LOOK_MS);
    const body = await read();
    this.#later(upload, STAYED_MS, () => (upload.hasStayed = true));
    this.#update(upload, (caller.bodyBytes = body.length), 0);
    caller.isOutOfOrder ||= this.#limit.isShedding(timers.now);
    this.#delayed.delete(upload);
    return body;
  }

  /**
   * Checks an upload's progress after `waitMs`. A stalled one loses its reservation, and counts in `waiting` with only
   * what has arrived. A slow one moves there with its whole length, if that fits.
   */
  #watch(upload: Upload, waitMs: number): void {
    const { caller, bytes } = upload;
    const before = caller.request.bufferedBytes ?? bytes;
    this.#later(upload, waitMs, () => {
      const arrived = caller.request.bufferedBytes ?? bytes;
      const isStalled = arrived - before < waitMs * LOWEST_BYTES_PER_MS;
      const fits = this.#waitingBytes - upload.waitingBytes + bytes <= this.#waitingMax / 2;
      this.#watch(upload, LOOK_MS);
      if (!isStalled && (waitMs < LOOK_MS || !fits)) return this.#update(upload, bytes, 0);
      this.#end(upload, false);
      this.#update(upload, 0, isStalled ? arrived : bytes);
    });
  }

  /** Sets the upload's one timer. The sockets are read before it fires, however long a turn takes. */
  #later(upload: Upload, waitMs: number, fire: () => void): void {
    const timers = this.#timers;
    timers.cancel(upload.timer);
    if (upload.isReleased !== true)
      upload.timer = timers.after(waitMs / 2, () => (upload.timer = timers.after(waitMs / 2, fire)));
  }

  /**
   * Decides whether a hang-up is a sign of overload. A client that left right after sending its body may be a script
   * that never waits, so that alone is no sign.
   */
  #hungUp(upload: Upload): void {
    const { now } = this.#timers;
    // One that breaks off its upload has not waited for this agent.
    if (!upload.ticket.isWaiting && upload.caller.bodyBytes === 0) return;
    const isLate = this.#limit.isShedding(now) && now - upload.ticket.sinceMs >= OVERLOAD_MS;
    if (this.#queue.size === 0 || !(upload.hasStayed === true || isLate)) return;
    this.#lost(upload);
    this.#hangUps += 1;
  }

  /** Notes that an upload was refused or given up, and starts or prolongs the shedding of load. */
  #lost({ ticket }: Upload): void {
    const { now } = this.#timers;
    if (!this.#limit.isShedding(now)) this.#hangUps = 0;
    this.#queue.gaveUp(now - ticket.sinceMs);
    this.#limit.shed(now);
  }

  #end(upload: Upload, isAnswered: boolean): void {
    if (upload.started !== undefined) this.#limit.end(this.#timers.now, upload.started, isAnswered);
    upload.started = undefined;
  }

  #release(upload: Upload): void {
    upload.forget?.();
    this.#uploads.delete(upload);
    this.#timers.cancel(upload.timer);
    this.#delayed.delete(upload);
    this.#queue.remove(upload.ticket);
    this.#end(upload, upload.caller.bodyBytes > 0 && !upload.caller.hasGivenUp);
    upload.isReleased = true;
    this.#account(upload, 0, 0);
    this.#startNext();
  }

  #startNext(): void {
    if (this.#queue.size === 0 || this.#isDeferred || !this.#hasRoom) return;
    const start = (): void => {
      this.#isDeferred = false;
      while (this.#queue.size > 0 && this.#hasRoom) {
        const next = this.#queue.take(this.#timers.now);
        this.#read(next).then(next.body.resolve, next.body.reject);
      }
    };
    this.#isDeferred = this.#limit.isShedding(this.#timers.now);
    // While shedding, new connections are accepted first. Otherwise the queue would move into the port's backlog, where
    // heartbeats wait too.
    if (this.#isDeferred) this.#timers.afterArrivals(start, OVERLOAD_MS);
    else start();
  }

  /** No body takes more than half of a share, so a huge one leaves room for others. */
  #account(upload: Upload, reservedBytes: number, waitingBytes: number): void {
    this.#reservedBytes -= upload.reservedBytes;
    this.#waitingBytes -= upload.waitingBytes;
    this.#reservedBytes += upload.reservedBytes = Math.min(reservedBytes, this.#reservedMax / 2);
    this.#waitingBytes += upload.waitingBytes = Math.min(waitingBytes, this.#waitingMax / 2);
  }

  #update(upload: Upload, reservedBytes: number, waitingBytes: number): void {
    if (upload.isReleased === true) return;
    this.#account(upload, reservedBytes, waitingBytes);
    this.#startNext();
    this.#makeRoom(false);
    this.#makeRoom(true);
    while (this.#isOverdue(this.#queue.oldest)) this.#refuse(this.#queue.oldest!.value);
  }

  /**
   * Refuses uploads until the share `waiting` fits. The oldest go first, since their clients are the most likely to
   * have left.
   */
  #makeRoom(amongUrgent: boolean): void {
    for (const oldest of this.#uploads) {
      if (this.#waitingBytes <= this.#waitingMax) return;
      if (oldest.waitingBytes > 0 && oldest.caller.isUrgent === amongUrgent) this.#refuse(oldest);
    }
  }

  #isOverdue(ticket: Ticket<Upload> | null): boolean {
    if (ticket === null || ticket.value.caller.isUrgent || this.#hangUps < HANG_UPS_OF_A_STORM) return false;
    const { now } = this.#timers;
    return this.#limit.isShedding(now) && now - ticket.sinceMs >= OVERLOAD_MS;
  }

  #refuse(upload: Upload): void {
    this.#lost(upload);
    this.#release(upload);
    this.#onRefused();
    upload.body.reject(noMemory());
  }
}

const noMemory = shedError(
  "The agent has no memory for more large request bodies. The request was not carried out: try again, send fewer at once, or give the agent more memory",
);

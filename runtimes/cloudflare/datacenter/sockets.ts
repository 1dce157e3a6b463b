// WebSockets that stay open while their object sleeps. Cloudflare answers pings itself and wakes the object for other
// messages. A socket's tag selects its handler, and its attachment holds its state.
// https://developers.cloudflare.com/durable-objects/best-practices/websockets/
import { clusterIdOf } from "../../../src/http/cluster-pin.ts";
import { CapacityGate } from "../../../src/http/watch/room.ts";
import type { RunningAgent } from "../../../src/index.ts";
import { CLUSTER_HEADER, CLUSTER_PARAM } from "../../../src/types/cluster-pin.ts";
import { assert } from "../../../src/util/assert.ts";
import { givenToken } from "../acl-mismatch.ts";
import { PING, PONG } from "../object-protocol.ts";
import type { AutoResponse, ObjectSocket, ObjectState } from "../object-state.ts";
import { ClientMemory, type MemoryShare, callerClassOf } from "./client-memory.ts";

// These globals are declared here alone, so that the package's types do not clash with Cloudflare's own.
declare const WebSocketRequestResponsePair: new (request: string, response: string) => AutoResponse;
/** The two ends of a socket: the first goes to the client, and the object accepts the second. */
declare const WebSocketPair: new () => { 0: ObjectSocket; 1: ObjectSocket };

/** Cloudflare limits attachments to 16 KiB. This leaves room for serialization overhead. */
const ATTACHMENT_CHARS_MAX = 15_100;
/** The part of an attachment that is reserved for the socket's `MemoryShare`. */
const SHARE_CHARS = 100;
/** How many clients' sockets may be in the middle of opening at once. */
const OPENING_MAX = 8;
/**
 * A socket that takes longer to open stops counting toward that limit. It waits for something else, such as another
 * datacenter, and must not hold up the rest.
 */
const OPENING_MS = 250;
/** An answer up to this size always fits, because `WATCHER_BYTES` has room for it. */
const SMALL_ANSWER_BYTES = 4096;
const OPEN = 1;

/** The parts of the object that a handler can use. */
export interface SocketContext {
  readonly running: RunningAgent;
  readonly sockets: ObjectSockets;
}

/** The decision to accept a socket. */
export interface SocketAdmission {
  /** Small, plain data that survives the object's sleep. Read it with `attachmentOf`. */
  readonly attachment: unknown;
  /** Extra tags for lookups with `of`: at most nine, of up to 256 characters each. */
  readonly tags?: readonly string[];
}

/**
 * The handler for all sockets of one kind, including those opened before the object slept. Its in-memory state is lost
 * during sleep, like the agent's.
 */
export interface SocketPurpose {
  /** The tag of its sockets. */
  readonly name: string;
  /** What a new socket takes of `ClientMemory`. Absent for the datacenter's own sockets, which are never refused. */
  bytesOf?(request: Request): number;
  /** Whether it handles upgrade requests for this path. */
  serves(path: string, request: Request): boolean;
  /** Accepts an upgrade request, or returns the response that refuses it. */
  admit(request: Request, context: SocketContext): SocketAdmission | Response | Promise<SocketAdmission | Response>;
  /** Called after accepting, with the result of `admit`. Messages sent here arrive first. */
  opened?(socket: ObjectSocket, context: SocketContext, admission: SocketAdmission): void | Promise<void>;
  /** Called when a new instance of the object starts, with the sockets it inherited. */
  woken?(sockets: readonly ObjectSocket[], context: SocketContext): void | Promise<void>;
  message(socket: ObjectSocket, data: string | ArrayBuffer, context: SocketContext): void | Promise<void>;
  /** Called when the peer or an error has closed the socket. */
  closed(socket: ObjectSocket, code: number, reason: string, context: SocketContext): void | Promise<void>;
}

/** The sockets of one object. */
export class ObjectSockets {
  readonly memory: ClientMemory = new ClientMemory();
  /** A watch reads its first message before its size is known, so only a few open at once. */
  readonly #opening = new CapacityGate(OPENING_MAX);
  readonly #state: ObjectState;
  readonly #purposes: ReadonlyMap<string, SocketPurpose>;

  /** Must stay cheap: it runs on every wake-up. */
  constructor(state: ObjectState, purposes: readonly SocketPurpose[]) {
    this.#state = state;
    this.#purposes = new Map(purposes.map((purpose) => [purpose.name, purpose]));
    if (purposes.length > 0) state.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING, PONG));
  }

  /** Handles a WebSocket upgrade. Returns null for other requests, and for paths without a handler. */
  async open(request: Request, path: string, running: RunningAgent): Promise<Response | null> {
    if (request.headers.get("upgrade")?.toLowerCase() !== "websocket") return null;
    const purpose = [...this.#purposes.values()].find((one) => one.serves(path, request));
    if (purpose === undefined) return null;
    const bytes = purpose.bytesOf?.(request);
    if (bytes === undefined) return this.#accept(request, purpose, running, null);
    const share = { standing: await callerClassOf(running.agent, givenToken(request)), bytes };
    const refusal = this.memory.refusal(running.agent, share);
    if (refusal !== null) return refusal;
    this.memory.set(request, share);
    // Other sockets may use up the memory during this wait, so it is checked again afterwards.
    await this.#opening.enter(request, 1);
    const late = setTimeout(() => this.#opening.leave(request), OPENING_MS);
    try {
      return (
        this.memory.refusal(running.agent, { ...share, bytes: 0 }) ??
        (await this.#accept(request, purpose, running, share))
      );
    } finally {
      clearTimeout(late);
      this.#opening.leave(request);
      this.memory.set(request, null);
    }
  }

  /** Counts the size of the answer that a socket's client holds or awaits. */
  resize(socket: ObjectSocket, answerBytes: number): void {
    const { share } = attachmentOf<{ share: MemoryShare }>(socket);
    if (socket.readyState === OPEN) this.memory.set(socket, { ...share, bytes: share.bytes + answerBytes });
  }

  /** Like `resize`, unless there is no room for that answer. */
  reserve(socket: ObjectSocket, answerBytes: number, { agent }: RunningAgent): boolean {
    const { share } = attachmentOf<{ share: MemoryShare }>(socket);
    this.resize(socket, 0);
    const fits = answerBytes <= SMALL_ANSWER_BYTES || this.memory.fits(agent, { ...share, bytes: answerBytes });
    if (fits) this.resize(socket, answerBytes);
    return fits;
  }

  async #accept(
    request: Request,
    purpose: SocketPurpose,
    running: RunningAgent,
    share: MemoryShare | null,
  ): Promise<Response> {
    const context = { running, sockets: this };
    const admission = await purpose.admit(request, context);
    if (admission instanceof Response) return admission;
    const { 0: client, 1: server } = new WebSocketPair();
    attach(server, share === null ? admission.attachment : { ...(admission.attachment as object), share });
    this.#state.acceptWebSocket(server, [purpose.name, ...(admission.tags ?? [])]);
    this.memory.set(server, share);
    await purpose.opened?.(server, context, admission);
    const isAsked = new URL(request.url).searchParams.has(CLUSTER_PARAM);
    const headers = isAsked ? { [CLUSTER_HEADER]: clusterIdOf(running.agent) } : {};
    return new Response(null, { status: 101, headers, webSocket: client } as ResponseInit);
  }

  /** Returns the open sockets with this tag: a purpose's name, or a tag returned by `admit`. */
  of(tag: string): ObjectSocket[] {
    return this.#state.getWebSockets(tag);
  }

  /** When Cloudflare last answered a ping on this socket, in epoch milliseconds; null if never. */
  pingedAt(socket: ObjectSocket): number | null {
    return this.#state.getWebSocketAutoResponseTimestamp(socket)?.getTime() ?? null;
  }

  /** Passes each handler the sockets inherited from an earlier instance. */
  async woken(running: RunningAgent): Promise<void> {
    for (const purpose of this.#purposes.values()) {
      const sockets = purpose.woken === undefined ? [] : this.of(purpose.name);
      if (purpose.bytesOf !== undefined) for (const socket of sockets) this.resize(socket, 0);
      if (sockets.length > 0) await purpose.woken?.(sockets, { running, sockets: this });
    }
  }

  /** Dispatches the object's `webSocketMessage` event. */
  async message(socket: ObjectSocket, data: string | ArrayBuffer, running: RunningAgent): Promise<void> {
    await this.#purposeOf(socket)?.message(socket, data, { running, sockets: this });
  }

  /** Dispatches the object's `webSocketClose` and `webSocketError` events. */
  async closed(socket: ObjectSocket, code: number, reason: string, running: RunningAgent): Promise<void> {
    this.memory.set(socket, null);
    await this.#purposeOf(socket)?.closed(socket, code, reason, { running, sockets: this });
    hangUp(socket, code, reason);
  }

  /** Finds a socket's handler. Closes the socket if a later deployment has removed the handler. */
  #purposeOf(socket: ObjectSocket): SocketPurpose | undefined {
    const purpose = this.#purposes.get(this.#state.getTags(socket)[0] ?? "");
    if (purpose === undefined) hangUp(socket, 1012, "this datacenter no longer serves this kind of socket");
    return purpose;
  }
}

/** Whether `attach` can store this. One wide character makes every character take two bytes. */
export function fitsAttachment(attachment: unknown): boolean {
  const written = JSON.stringify(attachment);
  return written.length * (/[\u0100-\uffff]/.test(written) ? 2 : 1) <= ATTACHMENT_CHARS_MAX - SHARE_CHARS;
}

/** Stores state with a socket, so that it survives the object's sleep. */
export function attach(socket: ObjectSocket, attachment: unknown): void {
  const written = JSON.stringify(attachment);
  assert(written.length <= ATTACHMENT_CHARS_MAX, "socket attachment exceeds Cloudflare's size limit");
  socket.serializeAttachment(written);
}

/** Returns the state last stored by `attach`. */
export function attachmentOf<T>(socket: ObjectSocket): T {
  return JSON.parse(socket.deserializeAttachment() as string) as T;
}

/** Reserved close codes, which must not be sent. */
const UNSAID = new Set([1004, 1005, 1006, 1015]);

/** The longest reason that a close frame can carry (RFC 6455, 5.5). */
const REASON_BYTES_MAX = 123;

/** Cuts a reason to fit, between characters. */
const closeReason = (reason: string): string =>
  reason.slice(0, new TextEncoder().encodeInto(reason, new Uint8Array(REASON_BYTES_MAX)).read);

/** Closes a socket, if it is not closed already. */
export function hangUp(socket: ObjectSocket, code: number, reason: string): void {
  try {
    socket.close(UNSAID.has(code) ? 1000 : code, closeReason(reason));
  } catch {
    // Already closed.
  }
}

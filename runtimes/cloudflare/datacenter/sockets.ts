// WebSockets that outlast the memory of their object (https://developers.cloudflare.com/durable-objects/best-practices/websockets/):
// the platform holds them while the object sleeps, answers their pings without waking it, and wakes it for a message. What each
// is for stands in its tag, and what there is to know about it in its attachment; the handlers are found anew by the tag.
import type { RunningAgent } from "../../../src/index.ts";
import { assert } from "../../../src/util/assert.ts";
import { PING, PONG } from "../object-protocol.ts";
import type { ObjectSocket, ObjectState } from "../object-state.ts";

/** What a platform lets an attachment be: 16 KiB; some are for the structure around it. */
const ATTACHMENT_CHARS_MAX = 15_000;

/** The object as a handler sees it. */
export interface SocketContext {
  readonly running: RunningAgent;
  readonly sockets: ObjectSockets;
}

/** One socket that is to be accepted. */
export interface Admission {
  /** Kept with the socket while the object sleeps: plain data, small. `attachmentOf` gives it back. */
  readonly attachment: unknown;
  /** Tags besides the purpose, by which `of` finds sockets: nine at most, of 256 characters. */
  readonly tags?: readonly string[];
}

/**
 * What sockets are for. One value of it serves all sockets of its purpose, also those that were opened before the object
 * slept: what it keeps in its fields is gone after that, as is the agent.
 */
export interface SocketPurpose {
  /** The tag of its sockets. */
  readonly name: string;
  /** Whether a request to open a WebSocket at this path is for it. */
  serves(path: string): boolean;
  /** Decides on a request to open one: how to keep it, or the answer that refuses it. */
  admit(request: Request, context: SocketContext): Admission | Response | Promise<Admission | Response>;
  /** The socket was accepted; what is sent now comes first. `admission` is what `admit` gave. */
  opened?(socket: ObjectSocket, context: SocketContext, admission: Admission): void | Promise<void>;
  /** An instance of the object has started, and these sockets are from before. */
  woken?(sockets: readonly ObjectSocket[], context: SocketContext): void | Promise<void>;
  message(socket: ObjectSocket, data: string | ArrayBuffer, context: SocketContext): void | Promise<void>;
  /** It is closed, by the other end or by an error. */
  closed(socket: ObjectSocket, code: number, reason: string, context: SocketContext): void | Promise<void>;
}

/** The sockets of one object. */
export class ObjectSockets {
  readonly #state: ObjectState;
  readonly #purposes: ReadonlyMap<string, SocketPurpose>;

  /** Cheap: it runs at each waking. */
  constructor(state: ObjectState, purposes: readonly SocketPurpose[]) {
    this.#state = state;
    this.#purposes = new Map(purposes.map((purpose) => [purpose.name, purpose]));
    if (purposes.length > 0) state.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING, PONG));
  }

  /** Answers a request to open a WebSocket; null when it is none, or no purpose has its path. */
  async open(request: Request, path: string, running: RunningAgent): Promise<Response | null> {
    if (request.headers.get("upgrade")?.toLowerCase() !== "websocket") return null;
    const purpose = [...this.#purposes.values()].find((one) => one.serves(path));
    if (purpose === undefined) return null;
    const context = { running, sockets: this };
    const admission = await purpose.admit(request, context);
    if (admission instanceof Response) return admission;
    const { 0: client, 1: server } = new WebSocketPair();
    attach(server, admission.attachment);
    this.#state.acceptWebSocket(server, [purpose.name, ...(admission.tags ?? [])]);
    await purpose.opened?.(server, context, admission);
    return new Response(null, { status: 101, webSocket: client } as ResponseInit);
  }

  /** The open sockets that have this tag: a purpose, or one of what `admit` gave. */
  of(tag: string): ObjectSocket[] {
    return this.#state.getWebSockets(tag);
  }

  /** When the platform last answered a ping of this socket, in epoch milliseconds; null when it never did. */
  pingedAt(socket: ObjectSocket): number | null {
    return this.#state.getWebSocketAutoResponseTimestamp(socket)?.getTime() ?? null;
  }

  /** Tells each purpose which of its sockets are from before this instance. */
  async woken(running: RunningAgent): Promise<void> {
    for (const purpose of this.#purposes.values()) {
      const sockets = purpose.woken === undefined ? [] : this.of(purpose.name);
      if (sockets.length > 0) await purpose.woken?.(sockets, { running, sockets: this });
    }
  }

  /** Hands on what the platform reports: `webSocketMessage` of the object. */
  async message(socket: ObjectSocket, data: string | ArrayBuffer, running: RunningAgent): Promise<void> {
    await this.#purposeOf(socket)?.message(socket, data, { running, sockets: this });
  }

  /** The same of `webSocketClose` and `webSocketError`. */
  async closed(socket: ObjectSocket, code: number, reason: string, running: RunningAgent): Promise<void> {
    await this.#purposeOf(socket)?.closed(socket, code, reason, { running, sockets: this });
    hangUp(socket, code, reason);
  }

  /** A Worker that was deployed since may have no such purpose any more: its sockets end. */
  #purposeOf(socket: ObjectSocket): SocketPurpose | undefined {
    const purpose = this.#purposes.get(this.#state.getTags(socket)[0] ?? "");
    if (purpose === undefined) hangUp(socket, 1012, "this datacenter does not serve such sockets any more");
    return purpose;
  }
}

/** Sets what is known about a socket after the object has slept. */
export function attach(socket: ObjectSocket, attachment: unknown): void {
  const written = JSON.stringify(attachment);
  assert(written.length <= ATTACHMENT_CHARS_MAX, "an attachment that the platform would refuse");
  socket.serializeAttachment(written);
}

/** What was last set. */
export function attachmentOf<T>(socket: ObjectSocket): T {
  return JSON.parse(socket.deserializeAttachment() as string) as T;
}

/** Codes that no end may send: they stand for a close without one. */
const UNSAID = new Set([1004, 1005, 1006, 1015]);

/** Closes a socket, if it is not closed already. */
export function hangUp(socket: ObjectSocket, code: number, reason: string): void {
  try {
    socket.close(UNSAID.has(code) ? 1000 : code, reason.slice(0, 100));
  } catch {
    // It was closed already.
  }
}

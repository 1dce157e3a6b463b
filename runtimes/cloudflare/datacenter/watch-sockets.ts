// Watches over WebSockets (docs/watching.md). Each frame carries one /v1/watch message and is sent only after the
// client's `next`, so nothing piles up for a slow client. A watch's position is stored with its socket. The object
// sleeps while nothing changes, and watches resume when a write or an alarm wakes it.
import type { WatchFeed } from "../../../src/http/watch/feed.ts";
import { feedOf } from "../../../src/http/watch/sse.ts";
import { toResponse } from "../../../src/http/reply.ts";
import type { RunningAgent } from "../../../src/running-agent.ts";
import { NEXT, WATCH_PATH } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { STATE_COPIES, streamBytes } from "./client-memory.ts";
import { socketData, wantsFrames } from "./framed-streams.ts";
import { clientOf, type SocketClient, SocketRequest } from "./socket-request.ts";
import {
  type SocketAdmission,
  attach,
  attachmentOf,
  hangUp,
  type SocketContext,
  type SocketPurpose,
} from "./sockets.ts";

/** The target must fit in the socket's attachment, along with the other fields. */
const TARGET_CHARS_MAX = 8_000;

/** On wake-up, a client that got a message this recently is not sent a progress event. */
const QUIET_MS = 5 * 60_000;

/** The state of a watch, stored in its socket's attachment. */
interface KeptWatch extends SocketClient {
  readonly target: string;
  /** The position to resume from; "" at the start. */
  readonly id: string;
  /** The client is waiting for a message. */
  readonly isAsked: boolean;
  /** Large messages go out as compressed frames. The Worker asks for that with `PACKED_HEADER`. */
  readonly takesFrames?: boolean;
  /** When the last message was sent, in epoch milliseconds. */
  readonly toldMs: number;
}

/** A watch in this instance of the object. */
interface Session {
  readonly feed: WatchFeed;
  readonly over: AbortController;
  /** The watch is sending its whole answer (a `state` event) in several messages, and has not sent the last yet. */
  isInState?: boolean;
}

/** The watches running in this isolate. */
const sessions = new WeakMap<ObjectSocket, Session>();
const admitted = new WeakMap<SocketAdmission, Session>();

/** Handles the sockets of watches. */
export const watchSockets: SocketPurpose = {
  name: "watch",
  serves: (path) => path.startsWith(WATCH_PATH),
  bytesOf: streamBytes,

  async admit(request, { running }) {
    const url = new URL(request.url);
    const id = url.searchParams.get("since") ?? request.headers.get("last-event-id") ?? "";
    url.searchParams.delete("since");
    const target = url.pathname + url.search;
    if (target.length > TARGET_CHARS_MAX) return new Response("The URL is too long for a watch\n", { status: 414 });
    const kept: KeptWatch = {
      target,
      ...clientOf(request),
      id,
      isAsked: true,
      toldMs: 0,
      takesFrames: wantsFrames(request),
    };
    const session = await begun(running, kept, request.headers);
    if (session instanceof Response) return session;
    const admission = { attachment: kept };
    admitted.set(admission, session);
    return admission;
  },

  opened(socket, context, admission) {
    sessions.set(socket, admitted.get(admission) as Session);
    void pull(socket, context);
  },

  woken(sockets, context) {
    for (const socket of sockets) if (attachmentOf<KeptWatch>(socket).isAsked) void goOn(socket, context);
  },

  message(socket, data, context) {
    if (data !== NEXT) {
      sessions.get(socket)?.over.abort();
      hangUp(socket, 1003, `a watch accepts only "${NEXT}" and "ping"`);
      return;
    }
    const kept = attachmentOf<KeptWatch>(socket);
    // A repeated `next` still yields only one message.
    if (kept.isAsked) return;
    attach(socket, { ...kept, isAsked: true });
    void (sessions.has(socket) ? pull(socket, context) : goOn(socket, context));
  },

  closed(socket) {
    sessions.get(socket)?.over.abort();
    sessions.delete(socket);
  },
};

/** Starts a watch at its stored position, or returns the response that refuses it. */
async function begun(running: RunningAgent, kept: KeptWatch, headers: Headers | null): Promise<Session | Response> {
  const { target, id } = kept;
  const over = new AbortController();
  const since = id === "" ? "" : `${target.includes("?") ? "&" : "?"}since=${encodeURIComponent(id)}`;
  const reply = await running.handle(new SocketRequest(target + since, kept, over.signal, headers));
  const feed = feedOf(reply);
  return feed === null ? toResponse(reply) : { feed, over };
}

/** Resumes a watch after the object has slept. */
async function goOn(socket: ObjectSocket, context: SocketContext): Promise<void> {
  const session = await begun(context.running, attachmentOf<KeptWatch>(socket), null).catch(() => null);
  if (session === null || session instanceof Response) {
    const reason = session === null ? "the watch has failed" : (await session.text()).trim();
    say(socket, JSON.stringify({ Event: "end", ID: "", Reason: reason }));
    hangUp(socket, 1012, reason);
    return;
  }
  sessions.set(socket, session);
  await pull(socket, context, true);
}

/** Waits for the next message and sends it. */
async function pull(socket: ObjectSocket, { sockets }: SocketContext, isResumed = false): Promise<void> {
  const session = sessions.get(socket) as Session;
  try {
    if (!session.isInState) sockets.resize(socket, 0);
    let next = await session.feed.next();
    if (isResumed && next.done !== true && next.value.event === "progress") {
      const kept = attachmentOf<KeptWatch>(socket);
      if (Date.now() - kept.toldMs < QUIET_MS) {
        attach(socket, { ...kept, id: next.value.id || kept.id });
        next = await session.feed.next();
      }
    }
    if (session.over.signal.aborted) return;
    const { takesFrames } = attachmentOf<KeptWatch>(socket);
    if (next.done !== true && say(socket, await socketData(sockets, [next.value.text], takesFrames))) {
      const { event, id, text } = next.value;
      // Until the last part of a state, the watch also holds a page of rows.
      session.isInState = event === "state" && id === "";
      sockets.resize(socket, text.length * (session.isInState ? STATE_COPIES : 1));
      const kept = attachmentOf<KeptWatch>(socket);
      // A partly sent state has no position to resume from, so the watch would start over.
      const place = event === "state" ? id : id || kept.id;
      attach(socket, { ...kept, id: place, isAsked: false, toldMs: Date.now() });
      if (event !== "end") return;
    }
    hangUp(socket, 1012, "the watch has ended");
  } catch (error) {
    hangUp(socket, 1011, String(error));
  }
  session.over.abort();
}

function say(socket: ObjectSocket, data: string | Uint8Array<ArrayBuffer>): boolean {
  try {
    socket.send(data);
    return true;
  } catch {
    return false;
  }
}

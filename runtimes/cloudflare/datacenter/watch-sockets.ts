// Watches over WebSockets (docs/watching.md): the messages of /v1/watch, one a frame, each after the client has said `next`, so that
// nothing piles up for one who is slow. Where a watch is stands with its socket: while nothing changes the object sleeps, and
// whoever wakes it, a write or an alarm, wakes the watches too, which go on from there.
import type { Feed } from "../../../src/http/change-feed.ts";
import { feedOf } from "../../../src/http/event-stream.ts";
import { toResponse } from "../../../src/http/reply.ts";
import type { RunningAgent } from "../../../src/http/running-agent.ts";
import { NEXT, WATCH_PATH } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { addressOf, SocketRequest } from "./socket-request.ts";
import { type Admission, attach, attachmentOf, hangUp, type SocketContext, type SocketPurpose } from "./sockets.ts";

/** Of one target: it is kept with the socket, together with what is around it. */
const TARGET_CHARS_MAX = 8_000;

/** Whoever was told something so lately needs no sign that nothing has changed: the object was woken by something else. */
const QUIET_MS = 5 * 60_000;

/** What is kept of a watch. */
interface KeptWatch {
  readonly target: string;
  readonly from: string;
  /** Where it is; "" at the beginning. */
  readonly id: string;
  /** The client waits for a message. */
  readonly isAsked: boolean;
  /** When it was last told something, in epoch milliseconds. */
  readonly toldMs: number;
}

/** A watch in this instance of the object. */
interface Session {
  readonly feed: Feed;
  readonly over: AbortController;
}

/** Those that this isolate knows. */
const sessions = new WeakMap<ObjectSocket, Session>();
const admitted = new WeakMap<Admission, Session>();

/** The purpose. */
export const watchSockets: SocketPurpose = {
  name: "watch",
  serves: (path) => path.startsWith(WATCH_PATH),

  async admit(request, { running }) {
    const url = new URL(request.url);
    const id = url.searchParams.get("since") ?? request.headers.get("last-event-id") ?? "";
    url.searchParams.delete("since");
    const target = url.pathname + url.search;
    if (target.length > TARGET_CHARS_MAX) return new Response("The URL is too long for a watch\n", { status: 414 });
    const kept: KeptWatch = { target, from: addressOf(request), id, isAsked: true, toldMs: 0 };
    const session = await begun(running, kept, request.headers);
    if (session instanceof Response) return session;
    const admission = { attachment: kept };
    admitted.set(admission, session);
    return admission;
  },

  opened(socket, _context, admission) {
    sessions.set(socket, admitted.get(admission) as Session);
    void pull(socket);
  },

  woken(sockets, { running }) {
    for (const socket of sockets) if (attachmentOf<KeptWatch>(socket).isAsked) void goOn(socket, running);
  },

  message(socket, data, { running }) {
    if (data !== NEXT) {
      sessions.get(socket)?.over.abort();
      hangUp(socket, 1003, `a watch takes "${NEXT}" and "ping" alone`);
      return;
    }
    const kept = attachmentOf<KeptWatch>(socket);
    // Asked for twice, the next one comes once.
    if (kept.isAsked) return;
    attach(socket, { ...kept, isAsked: true });
    void (sessions.has(socket) ? pull(socket) : goOn(socket, running));
  },

  closed(socket) {
    sessions.get(socket)?.over.abort();
    sessions.delete(socket);
  },
};

/** Begins a watch where it is; the answer that refuses it when it cannot. */
async function begun(running: RunningAgent, kept: KeptWatch, headers: Headers | null): Promise<Session | Response> {
  const { target, from, id } = kept;
  const over = new AbortController();
  const since = id === "" ? "" : `${target.includes("?") ? "&" : "?"}since=${encodeURIComponent(id)}`;
  const reply = await running.handle(new SocketRequest(target + since, from, over.signal, headers));
  const feed = feedOf(reply);
  return feed === null ? toResponse(reply) : { feed, over };
}

/** Takes up a watch of before the object slept. */
async function goOn(socket: ObjectSocket, running: SocketContext["running"]): Promise<void> {
  const session = await begun(running, attachmentOf<KeptWatch>(socket), null).catch(() => null);
  if (session === null || session instanceof Response) {
    const reason = session === null ? "the watch has failed" : (await session.text()).trim();
    say(socket, JSON.stringify({ Event: "end", ID: "", Reason: reason }));
    hangUp(socket, 1012, reason);
    return;
  }
  sessions.set(socket, session);
  await pull(socket, true);
}

/** Sends the one message that was asked for, when there is one. */
async function pull(socket: ObjectSocket, isResumed = false): Promise<void> {
  const session = sessions.get(socket) as Session;
  try {
    let next = await session.feed.next();
    if (isResumed && next.done !== true && next.value.event === "progress") {
      const kept = attachmentOf<KeptWatch>(socket);
      if (Date.now() - kept.toldMs < QUIET_MS) {
        attach(socket, { ...kept, id: next.value.id || kept.id });
        next = await session.feed.next();
      }
    }
    if (session.over.signal.aborted) return;
    if (next.done !== true && say(socket, next.value.text)) {
      const { event, id } = next.value;
      const kept = attachmentOf<KeptWatch>(socket);
      // In the middle of a state there is no place to go on from: it would begin anew.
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

function say(socket: ObjectSocket, text: string): boolean {
  try {
    socket.send(text);
    return true;
  } catch {
    return false;
  }
}

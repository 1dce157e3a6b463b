// The object's side of blocking queries held by the Worker (held-watches.ts). The object sends the current answer over
// a socket, may then sleep, and sends another answer when it changes. A query therefore does not keep the object awake,
// and the Worker already has the answer to return on timeout.
import type { Reply, RunningAgent } from "../../../src/index.ts";
import { POLL_PATH, POLL_TARGET_CHARS_MAX, type PollHead, TARGET_HEADER } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { addressOf, SocketRequest } from "./socket-request.ts";
import { attach, attachmentOf, hangUp, type SocketPurpose } from "./sockets.ts";

/** Maximum size of a frame. */
export const FRAME_BYTES: number = 512 * 1024;

/** The state of a query, stored in its socket's attachment. */
interface KeptPoll {
  readonly target: string;
  readonly from: string;
  /** The Worker has received the current answer. */
  readonly isHeld: boolean;
}

const polls = new WeakMap<ObjectSocket, AbortController>();

/** Handles the sockets of blocking queries. */
export const pollSockets: SocketPurpose = {
  name: "poll",
  serves: (path) => path === POLL_PATH,

  admit(request) {
    const target = request.headers.get(TARGET_HEADER) ?? "";
    if (!target.startsWith("/v1/") || target.length > POLL_TARGET_CHARS_MAX) return new Response(null, { status: 400 });
    return { attachment: { target, from: addressOf(request), isHeld: false } satisfies KeptPoll };
  },

  opened: (socket, { running }) => void poll(socket, running),

  woken(sockets, { running }) {
    for (const socket of sockets) void poll(socket, running);
  },

  message: (socket) => hangUp(socket, 1003, "a blocking query's socket accepts no messages"),

  closed(socket) {
    polls.get(socket)?.abort();
    polls.delete(socket);
  },
};

async function poll(socket: ObjectSocket, running: RunningAgent): Promise<void> {
  const over = new AbortController();
  polls.set(socket, over);
  const { target, from, isHeld } = attachmentOf<KeptPoll>(socket);
  try {
    const asked = running.handle(new SocketRequest(target, from, over.signal));
    if (asked instanceof Promise && !isHeld) {
      const answered = { yet: false };
      void asked.then(() => (answered.yet = true));
      const now = await running.handle(new SocketRequest(withoutIndex(target), from, over.signal));
      // Errors are left for the final answer to report.
      if (now.status < 500 && !answered.yet) {
        await send(socket, now, true);
        attach(socket, { target, from, isHeld: true });
      }
    }
    await send(socket, await asked, false);
    hangUp(socket, 1000, "answered");
  } catch (error) {
    hangUp(socket, 1011, String(error));
  }
}

/** Returns the non-blocking form of a query. */
function withoutIndex(target: string): string {
  const url = new URL(target, "http://object");
  url.searchParams.delete("index");
  url.searchParams.delete("wait");
  return url.pathname + url.search;
}

async function send(socket: ObjectSocket, { status, headers, body }: Reply, isHeld: boolean): Promise<void> {
  const bytes = new Uint8Array(await new Response(body).arrayBuffer());
  const head: PollHead = {
    IsHeld: isHeld,
    Status: status,
    Headers: headers,
    Frames: Math.ceil(bytes.length / FRAME_BYTES),
  };
  socket.send(JSON.stringify(head));
  for (const frame of framesOf(bytes)) socket.send(frame);
}

/** Splits a body into socket frames. */
export function* framesOf(bytes: Uint8Array<ArrayBuffer>): Generator<Uint8Array<ArrayBuffer>> {
  for (let at = 0; at < bytes.length; at += FRAME_BYTES) yield bytes.slice(at, at + FRAME_BYTES);
}

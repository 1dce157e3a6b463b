// Blocking queries that the Worker holds (held-watches.ts): it asks over a socket, is told what there is now, lets the object sleep, and is
// told again when that has changed. So whoever polls keeps nothing awake, and what a poll gives when its time is over is with
// the Worker already.
import type { Reply, RunningAgent } from "../../../src/index.ts";
import { POLL_PATH, POLL_TARGET_CHARS_MAX, type PollHead, TARGET_HEADER } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { addressOf, SocketRequest } from "./socket-request.ts";
import { attach, attachmentOf, hangUp, type SocketPurpose } from "./sockets.ts";

/** A frame has at most so much. */
export const FRAME_BYTES: number = 512 * 1024;

/** What is kept of a poll. */
interface KeptPoll {
  readonly target: string;
  readonly from: string;
  /** The Worker knows what there is. */
  readonly isHeld: boolean;
}

const polls = new WeakMap<ObjectSocket, AbortController>();

/** The purpose. */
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

  message: (socket) => hangUp(socket, 1003, "a poll takes no message"),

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
      // What is an error is the answer's to say.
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

/** The same question, without waiting for anything. */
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

/** A body as it goes over a socket, in parts. */
export function* framesOf(bytes: Uint8Array<ArrayBuffer>): Generator<Uint8Array<ArrayBuffer>> {
  for (let at = 0; at < bytes.length; at += FRAME_BYTES) yield bytes.slice(at, at + FRAME_BYTES);
}

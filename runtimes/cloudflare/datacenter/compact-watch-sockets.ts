// Serves compact streams (`?compact`), which may carry many watches, over WebSockets. They work like the watches of
// `watch-sockets.ts`, but the socket's attachment stores a mark for each watch: the position that its client has
// reached. The attachment survives the object's sleep, so after a wake-up only the watches with news send a message.
import { toResponse } from "../../../src/http/reply.ts";
import { compactStreamOf } from "../../../src/http/watch/compact.ts";
import type { Multiplexer } from "../../../src/http/watch/multiplexer.ts";
import { PART_CHARS } from "../../../src/http/watch/feed.ts";
import { LINES_HEADER, NEXT, PROBE, SETTLED, WATCH_PATH } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { STATE_COPIES, streamBytes } from "./client-memory.ts";
import { socketData, wantsFrames } from "./framed-streams.ts";
import { packedCharsMax, packMarks, unpackMarks } from "./packed-marks.ts";
import { clientOf, type SocketClient, SocketRequest } from "./socket-request.ts";
import {
  type SocketAdmission,
  attach,
  attachmentOf,
  fitsAttachment,
  hangUp,
  type SocketContext,
  type SocketPurpose,
} from "./sockets.ts";

/** A wake-up waits at most this long for the watches to resume. */
const RESUME_MS = 2000;
/**
 * A new stream probes the older streams of its address, to find those whose client has left. Only streams with this
 * many watches are probed. Smaller ones take little memory, and one address may have too many of them.
 */
const PROBED_WATCHES_MIN = 16;
const TAG_CHARS_MAX = 256;

/** The state of a stream, stored in its socket's attachment. */
interface KeptStream extends SocketClient {
  readonly target: string;
  /** The position of each watch, encoded by `packMarks`. */
  readonly marks: string;
  /** The client is waiting for a frame. */
  readonly isAsked: boolean;
  /** Large messages go out as compressed frames. The Worker asks for that with `PACKED_HEADER`. */
  readonly takesFrames?: boolean;
  /** The client accepts several messages in one frame, one on each line. It says so with `LINES_HEADER`. */
  readonly takesLines: boolean;
  /** The watches read this object's own store, which cannot change while it sleeps. */
  readonly isLocal: boolean;
}

/** Aborting it ends a socket's stream, even one that is still being opened. */
const endings = new WeakMap<ObjectSocket, AbortController>();
const streams = new WeakMap<ObjectSocket | SocketAdmission, Multiplexer>();

/** Handles the sockets of compact streams. */
export const compactWatchSockets: SocketPurpose = {
  name: "compact-watch",
  serves: (path, request) => path === WATCH_PATH && new URL(request.url).searchParams.has("compact"),
  bytesOf: streamBytes,

  async admit(request, { running, sockets }) {
    const { search, searchParams } = new URL(request.url);
    const datacenter = searchParams.get("datacenter") ?? searchParams.get("dc");
    const kept: KeptStream = {
      target: shortTarget(searchParams),
      ...clientOf(request),
      marks: "",
      isAsked: true,
      takesFrames: wantsFrames(request),
      takesLines: request.headers.has(LINES_HEADER),
      isLocal: !datacenter || datacenter === running.agent.datacenter,
    };
    const marks = "-".repeat(packedCharsMax(searchParams.getAll("of").length));
    if (!fitsAttachment({ ...kept, marks, isAsked: false }))
      return new Response("The URL is too long: use several streams\n", { status: 414 });
    // A client that adds keys replaces its streams. The old ones must not count against it for long.
    const tag = `compact-watch ${kept.from}`.slice(0, TAG_CHARS_MAX);
    sockets.of(tag).forEach(probe);
    const { signal } = new AbortController();
    const reply = await running.handle(new SocketRequest(WATCH_PATH + search, kept, signal, request.headers));
    const stream = compactStreamOf(reply);
    if (stream === undefined) return toResponse(reply);
    const tags = kept.takesLines && stream.marks.length >= PROBED_WATCHES_MIN ? [tag] : [];
    const admission = { attachment: { ...kept, marks: packMarks(stream.marks) }, tags };
    streams.set(admission, stream);
    return admission;
  },

  opened(socket, context, admission) {
    streams.set(socket, streams.get(admission)!);
    void send(socket, context);
  },

  // The event that woke the object comes afterwards. If it reaped tombstones first, every position would be too old.
  async woken(sockets, context) {
    const asked = sockets.filter((socket) => attachmentOf<KeptStream>(socket).isAsked);
    const done = new AbortController();
    void Promise.allSettled(asked.map((socket) => resume(socket, context))).then(() => done.abort());
    await context.running.agent.timers.sleep(RESUME_MS, done.signal);
  },

  message(socket, data, context) {
    if (data !== NEXT) return end(socket, 1003, `a watch accepts only "${NEXT}" and "ping"`);
    if (attachmentOf<KeptStream>(socket).isAsked) return;
    keep(socket, { isAsked: true });
    void (streams.has(socket) ? send(socket, context) : resume(socket, context));
  },

  closed: (socket, code, reason) => end(socket, code, reason),
};

/** The target without `since`, and without the escapes that a query does not need. */
function shortTarget(params: URLSearchParams): string {
  const short = (value: string): string => encodeURIComponent(value).replace(/%(?:2F|3[ADF])/g, decodeURIComponent);
  const kept = [...params].filter(([name]) => name !== "since");
  return `${WATCH_PATH}?${kept.map(([name, value]) => `${encodeURIComponent(name)}=${short(value)}`).join("&")}`;
}

/** Whether a watch has yet to send its whole state. */
const isInState = ({ marks }: Multiplexer): boolean => marks.some(({ told }) => told === "new");

function probe(socket: ObjectSocket): void {
  try {
    if (attachmentOf<KeptStream>(socket).isAsked) socket.send(PROBE);
  } catch {
    // It is closing already.
  }
}

function keep(socket: ObjectSocket, changes: Partial<KeptStream>): void {
  attach(socket, { ...attachmentOf<KeptStream>(socket), ...changes });
}

function end(socket: ObjectSocket, code: number, reason: string): void {
  endings.get(socket)?.abort();
  streams.get(socket)?.close();
  hangUp(socket, code, reason);
}

/** Resumes a stream after the object has slept. Resolves when all watches run again, or one has sent a message. */
async function resume(socket: ObjectSocket, context: SocketContext): Promise<void> {
  const kept = attachmentOf<KeptStream>(socket);
  const over = new AbortController();
  endings.set(socket, over);
  try {
    const reply = await context.running.handle(new SocketRequest(kept.target, kept, over.signal));
    const stream = compactStreamOf(reply);
    if (stream === undefined) {
      const reason = (await toResponse(reply).text()).trim();
      socket.send(JSON.stringify({ Event: "end", ID: "", Reason: reason }));
      return end(socket, 1012, reason);
    }
    stream.marks = unpackMarks(kept.marks);
    streams.set(socket, stream);
    await new Promise<void>((resolve) => {
      stream.onSettled = () => {
        keep(socket, { marks: packMarks(stream.marks) });
        resolve();
      };
      void send(socket, context).then(resolve);
    });
  } catch (error) {
    end(socket, 1011, String(error));
  }
}

/** Waits for messages, and sends one frame. */
async function send(socket: ObjectSocket, { running: { agent }, sockets }: SocketContext): Promise<void> {
  const stream = streams.get(socket)!;
  try {
    const { takesLines, takesFrames, isLocal } = attachmentOf<KeptStream>(socket);
    const lines: string[] = [];
    if (!isInState(stream)) sockets.resize(socket, 0);
    while (lines.length === 0 && (await stream.ready())) {
      // Each frame costs a round trip, so the other watches get a turn to add their messages.
      if (takesLines) await agent.timers.sleep(0);
      for (let room = takesLines ? PART_CHARS : 1, next; room > 0 && (next = stream.take()); room -= next.text.length)
        lines.push(next.text);
    }
    if (lines.length > 0) {
      if (takesLines && isLocal && !isInState(stream)) lines.push(SETTLED);
      socket.send(await socketData(sockets, lines, takesFrames));
      const chars = lines.reduce((sum, line) => sum + line.length, 0);
      sockets.resize(socket, chars * (isInState(stream) ? STATE_COPIES : 1));
      keep(socket, { marks: packMarks(stream.marks), isAsked: false });
    }
    if (stream.isClosed) end(socket, 1012, "the watch has ended");
  } catch (error) {
    end(socket, 1011, String(error));
  }
}

// Holds event streams and blocking queries in the Worker, so that the datacenter object can sleep. Each has one
// WebSocket to the object that stays open during sleep (sockets.ts). Cloudflare answers its pings.
import { EVENT_STREAM, eventOf } from "../../../src/http/watch/sse.ts";
import { CLUSTER_HEADER } from "../../../src/types/cluster-pin.ts";
import type { KeyFields } from "../../../src/types/key-fields.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import {
  LINES_HEADER,
  NEXT,
  PING,
  POLL_PATH,
  POLL_TARGET_CHARS_MAX,
  type PollHead,
  PONG,
  PROBE,
  SETTLED,
  TARGET_HEADER,
  WATCH_PATH,
} from "../object-protocol.ts";
import type { ObjectStub, WorkerSocket } from "../object-state.ts";
import { boundedWait, durationMs } from "../wait-limit.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a lease ends at its answer's first deadline" }>;

/** Keep-alive interval. Proxies and clients drop a stream that stays silent for longer. */
const ALIVE_MS = 25_000;
/** How long a ping may take. */
const PONG_MS = 5_000;
/** Confirms the watches of a compact stream. The idle ones need it even while others send messages. */
const PROGRESS = '{"Event":"progress","ID":"","LastContact":0}';
/** The paths that support blocking queries in Consul. */
const BLOCKING = /^\/v1\/(?:kv|catalog|health|session|coordinate|query|config|event)\//;

/** Returns a fresh stub, since an old one is unusable once the object has been lost. */
type Reach = () => ObjectStub;

/** Serves a watch or a blocking query. Returns null for other requests. `inner` is the request for the object. */
export function heldWatch(request: Request, inner: Request, object: Reach): Promise<Response> | null {
  if (request.method !== "GET" || request.headers.has("upgrade")) return null;
  const { pathname, search, searchParams } = new URL(inner.url);
  if (searchParams.has("at")) return null;
  if (pathname.startsWith(WATCH_PATH))
    return eventsOf(request, inner, object, pathname === WATCH_PATH && searchParams.has("compact"));
  const index = searchParams.get("index") ?? "";
  if (!BLOCKING.test(pathname) || !/[1-9]/.test(index) || search.length > POLL_TARGET_CHARS_MAX) return null;
  return answerOf(inner, object);
}

/** A queue of the messages received on a socket. */
class Messages {
  /** The cluster ID, if the request has asked for it. */
  readonly cluster: string | null;
  readonly #socket: WorkerSocket;
  readonly #come: (string | ArrayBuffer)[] = [];
  #tell: () => void = () => {};
  #isClosed = false;

  constructor(socket: WorkerSocket, cluster: string | null) {
    this.cluster = cluster;
    this.#socket = socket;
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", (event) => {
      this.#come.push((event as MessageEvent<string | ArrayBuffer>).data);
      this.#tell();
    });
    for (const type of ["close", "error"])
      socket.addEventListener(type, () => {
        this.#isClosed = true;
        this.#tell();
      });
    socket.accept();
  }

  /** Returns the next message, null if the socket is closed, or undefined on timeout. */
  async next(timeoutMs: number): Promise<string | ArrayBuffer | null | undefined> {
    if (this.#come.length === 0 && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, timeoutMs);
        this.#tell = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    return this.#come.length > 0 ? this.#come.shift() : this.#isClosed ? null : undefined;
  }

  send(text: string): void {
    this.#socket.send(text);
  }

  close(): void {
    this.#isClosed = true;
    this.#tell();
    try {
      this.#socket.close(1000, "done");
    } catch {
      // Already closed.
    }
  }
}

/** Opens a socket to the object. Returns the object's response if it refuses. */
async function opened(inner: Request, object: Reach): Promise<Messages | Response> {
  const asked = new Request(inner);
  asked.headers.set("Upgrade", "websocket");
  asked.headers.set(LINES_HEADER, "1");
  const response = (await object().fetch(asked)) as Response & { webSocket?: WorkerSocket | null };
  return response.webSocket ? new Messages(response.webSocket, response.headers.get(CLUSTER_HEADER)) : response;
}

async function eventsOf(request: Request, inner: Request, object: Reach, isCompact: boolean): Promise<Response> {
  const messages = await opened(inner, object);
  if (messages instanceof Response) return messages;
  request.signal.addEventListener("abort", () => messages.close());
  let isAsked = true;
  let isPinged = false;
  let alive = isCompact ? "" : ": alive\n\n";
  let pingAtMs = Date.now() + ALIVE_MS;
  const body = new ReadableStream<Uint8Array<ArrayBuffer>>(
    {
      async pull(controller) {
        try {
          if (!isAsked) messages.send(NEXT);
          isAsked = true;
          for (;;) {
            const message = await messages.next(
              isPinged ? PONG_MS : isCompact ? Math.max(0, pingAtMs - Date.now()) : ALIVE_MS,
            );
            if (message === PONG) {
              isPinged = false;
              pingAtMs = Date.now() + ALIVE_MS;
              if (alive === "") continue;
              return controller.enqueue(utf8(alive) as Uint8Array<ArrayBuffer>);
            }
            // A comment without an empty line after it is no event, so it confirms nothing.
            if (message === PROBE) return controller.enqueue(utf8(":\n") as Uint8Array<ArrayBuffer>);
            if (message instanceof ArrayBuffer) {
              isAsked = false;
              const bytes = new Uint8Array(message);
              if (bytes[0]) alive = eventOf(PROGRESS);
              return controller.enqueue(bytes.subarray(1));
            }
            if (typeof message === "string") {
              isAsked = false;
              const lines = message.split("\n");
              if (lines.at(-1) === SETTLED) {
                lines.pop();
                alive = eventOf(PROGRESS);
              }
              // The object is awake, and has confirmed the watches itself.
              if (lines.includes(PROGRESS)) pingAtMs = Date.now() + ALIVE_MS;
              return controller.enqueue(utf8(lines.map(eventOf).join("")) as Uint8Array<ArrayBuffer>);
            }
            // The object is gone or silent. The client will reconnect with its last ID.
            if (message !== undefined || isPinged) break;
            messages.send(PING);
            isPinged = true;
          }
        } catch {
          // The socket was lost meanwhile.
        }
        messages.close();
        controller.close();
      },
      cancel: () => messages.close(),
    },
    { highWaterMark: 0 },
  );
  return new Response(body, {
    headers: {
      "Content-Type": EVENT_STREAM,
      "Cache-Control": "no-cache, no-transform",
      ...(messages.cluster && { [CLUSTER_HEADER]: messages.cluster }),
    },
  });
}

async function answerOf(inner: Request, object: Reach): Promise<Response> {
  const { pathname, search, searchParams, origin } = new URL(inner.url);
  const asked = new Request(origin + POLL_PATH, { headers: inner.headers });
  asked.headers.set(TARGET_HEADER, pathname + search);
  const messages = await opened(asked, object).catch(() => null);
  if (messages instanceof Response && messages.status === 429) return messages;
  // Fall back to an ordinary request if the socket was refused or the object was lost.
  if (messages === null || messages instanceof Response) return object().fetch(inner);
  try {
    // An invalid `wait` is left for the object to report.
    const waitMs = boundedWait(durationMs(searchParams.get("wait")) ?? 0) * (1 + Math.random() / 16);
    const until = Date.now() + waitMs;
    let known: Response | null = null;
    let leaseEndMs = Infinity;
    for (;;) {
      const head = await messages.next(Math.max(0, until - Date.now()));
      if (head === undefined && known !== null && (await isAlive(messages)) && Date.now() < leaseEndMs) return known;
      // The wait ended without a valid answer, or the object was lost. Fetch the current answer.
      if (typeof head !== "string") return await object().fetch(withoutWait(inner));
      if (head === PONG) continue;
      const parsed = JSON.parse(head) as PollHead;
      leaseEndMs = Math.min(parsed.UntilMs ?? Infinity, parsed.ExpiresAtMs ?? Infinity);
      const answer = await answerFrom(parsed, messages);
      if (answer === null) return await object().fetch(withoutWait(inner));
      if (!answer.isHeld) return answer.response;
      known = answer.response;
    }
  } finally {
    messages.close();
  }
}

async function answerFrom(
  { IsHeld, Status, Headers, Frames }: PollHead,
  messages: Messages,
): Promise<{ isHeld: boolean; response: Response } | null> {
  const frames: ArrayBuffer[] = [];
  while (frames.length < Frames) {
    const frame = await messages.next(PONG_MS);
    if (!(frame instanceof ArrayBuffer)) return null;
    frames.push(frame);
  }
  const headers: [string, string][] = [];
  for (let at = 0; at < Headers.length; at += 2) headers.push([Headers[at] as string, Headers[at + 1] as string]);
  const body = frames.length === 0 ? null : new Blob(frames).stream();
  return { isHeld: IsHeld, response: new Response(body, { status: Status, headers }) };
}

/** Whether the object is still connected. Any message other than a pong means that the held answer is outdated. */
async function isAlive(messages: Messages): Promise<boolean> {
  messages.send(PING);
  return (await messages.next(PONG_MS)) === PONG;
}

/** Returns the non-blocking form of a query. */
function withoutWait(inner: Request): Request {
  const url = new URL(inner.url);
  url.searchParams.delete("index");
  return new Request(url.href, inner);
}

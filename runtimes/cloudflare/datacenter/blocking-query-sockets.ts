// The object's side of blocking queries held by the Worker (held-watches.ts). The object sends the current answer over
// a socket, may then sleep, and sends another answer when it changes. A query therefore does not keep the object awake,
// and the Worker already has the answer to return on timeout.
import { bodyLength } from "../../../src/http/reply.ts";
import type { Reply } from "../../../src/index.ts";
import { type Lease, POLL_PATH, POLL_TARGET_CHARS_MAX, type PollHead, TARGET_HEADER } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";
import { WATCHER_BYTES } from "./client-memory.ts";
import { indexOf, isEmptyList, sendAnswer, splitWaitIndex, withDeadline } from "./socket-answers.ts";
import { clientOf, type SocketClient, SocketRequest } from "./socket-request.ts";
import { attach, attachmentOf, hangUp, type SocketContext, type SocketPurpose } from "./sockets.ts";
import { leaseOf, rightsOf, untilRightsExpire } from "./token-rights.ts";
import { untilListChanges } from "./unchanged-list.ts";

/** The state of a query, stored in its socket's attachment. */
interface KeptPoll extends SocketClient {
  readonly target: string;
  /** The Worker has received the current answer. */
  readonly isHeld: boolean;
  readonly answerBytes?: number;
  /** That answer is an empty list of keys. */
  readonly isEmpty?: boolean;
  /** Identifies the rights that this answer was filtered for. */
  readonly fingerprint?: string | undefined;
}

const polls = new WeakMap<ObjectSocket, AbortController>();

/** Handles the sockets of blocking queries. */
export const pollSockets: SocketPurpose = {
  name: "poll",
  serves: (path) => path === POLL_PATH,
  bytesOf: () => WATCHER_BYTES,

  admit(request) {
    const target = request.headers.get(TARGET_HEADER) ?? "";
    if (!target.startsWith("/v1/") || target.length > POLL_TARGET_CHARS_MAX) return new Response(null, { status: 400 });
    return { attachment: { target, ...clientOf(request), isHeld: false } satisfies KeptPoll };
  },

  opened: (socket, context) => void poll(socket, context),

  woken(sockets, context) {
    for (const socket of sockets) void poll(socket, context);
  },

  message: (socket) => hangUp(socket, 1003, "a blocking query's socket accepts no messages"),

  closed(socket) {
    polls.get(socket)?.abort();
    polls.delete(socket);
  },
};

async function poll(socket: ObjectSocket, { running, sockets }: SocketContext): Promise<void> {
  const over = new AbortController();
  polls.set(socket, over);
  const kept = attachmentOf<KeptPoll>(socket);
  const { target, token, isHeld } = kept;
  const { agent } = running;
  sockets.resize(socket, kept.answerBytes ?? 0);
  const ask = (query: string, signal: AbortSignal): Reply | Promise<Reply> =>
    running.handle(new SocketRequest(query, kept, signal));
  const readNow = (): Reply | Promise<Reply> => ask(withoutIndex(target), over.signal);
  // Reserves memory for a reply. If there is none, the reply is not sent. The Worker then asks with a plain request,
  // which can wait for memory.
  const hasRoom = (reply: Reply): boolean =>
    reply.status !== 429 && sockets.reserve(socket, bodyLength(reply), running);
  try {
    const rights = agent.gate.isOn ? await rightsOf(agent, token) : null;
    const fingerprint = rights?.fingerprint;
    let isWaiting = false;
    const asked = untilRightsExpire(rights, over.signal, (signal) => {
      // The rights may have changed while the object slept. That changes no index, so the query would not notice.
      if (isHeld && fingerprint !== kept.fingerprint) return null;
      const changed = isHeld && !kept.isEmpty ? untilListChanges(agent.server, target, rights, signal) : null;
      if (changed !== null) return changed;
      // Some changes raise the index without waking a blocking query. After a sleep the query is asked again with its
      // old index, and `held` keeps such a change from ending it then.
      let reply = ask(isHeld ? `${target}&held` : target, signal);
      // A query that already waits on an empty prefix goes on waiting, although its index has risen.
      if (kept.isEmpty && !(reply instanceof Promise) && isEmptyList(agent.server.state, target, reply))
        reply = ask(target.replace(/([?&]index=)\d+/, `$1${indexOf(reply)}`), signal);
      if (!(reply instanceof Promise)) return reply;
      isWaiting = true;
      return reply.finally(() => (isWaiting = false));
    });
    if (isWaiting && !isHeld) {
      const now = await readNow();
      // Errors are left for the final answer to report.
      if (now.status < 500 && isWaiting && hasRoom(now)) {
        const isEmpty = isEmptyList(agent.server.state, target, now);
        await send(socket, target, now, leaseOf(agent, rights));
        attach(socket, {
          ...kept,
          isHeld: true,
          isEmpty,
          fingerprint,
          answerBytes: bodyLength(now),
        } satisfies KeptPoll);
      }
    }
    const reply = await asked;
    if (over.signal.aborted) return;
    const last = reply ?? (await readNow());
    if (hasRoom(last)) await send(socket, target, last, null);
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

/**
 * @param lease says how long the Worker may hold this answer, such as until the token expires. Null for the final
 * answer.
 */
async function send(socket: ObjectSocket, target: string, reply: Reply, lease: Lease | null): Promise<void> {
  const { status, body } = reply;
  const { headers } = splitWaitIndex(reply);
  // A socket cannot be paced. Without an answer from here, the Worker fetches the current one as a stream.
  if (body instanceof ReadableStream) return await body.cancel();
  const bytes = new Uint8Array(await new Response(body).arrayBuffer());
  const terms = lease && withDeadline(lease, target, reply, bytes);
  sendAnswer<PollHead>(socket, { ...terms, IsHeld: lease !== null, Status: status, Headers: headers }, bytes);
}

// Timers and requests that keep no process alive. `fetch` has no option for that, so this finds a request's socket
// through the runtime. Where it cannot, the request is an ordinary one, and holds the process until its watch is idle.
import type { Sleep } from "./clock.ts";
import { isEdgeRuntime, timerSleep } from "./clock.ts";
import { callFetch } from "./call-fetch.ts";
import { getByNodeHttp, needsNodeHttp } from "./unref-http.ts";
import { UNREF } from "./unref-key.ts";

interface Socket {
  readonly alpnProtocol?: string;
  unref?(): void;
}
type OnSent = (sent: { request: { path: string }; socket: Socket }) => void;
type Channels = Record<"subscribe" | "unsubscribe", (name: string, listener: OnSent) => void>;
interface Runtime {
  process?: { getBuiltinModule?(name: string): unknown };
  Deno?: { unrefTimer?(timer: unknown): void };
}

const SENT = "undici:client:sendHeaders";
const runtime = globalThis as unknown as Runtime;

/** Like the system's `sleep`. */
export const unrefSleep: Sleep = (ms, signal) =>
  timerSleep(ms, signal, (timer) =>
    typeof timer === "number" ? runtime.Deno?.unrefTimer?.(timer) : (timer as Socket).unref?.(),
  );

/** Keeps the process alive for somebody who waits on such work, until the result is called. */
export function keepAlive(): () => void {
  const timer = setInterval(() => {}, 2 ** 30);
  return () => clearInterval(timer);
}

/** Like `callFetch`, for a GET. */
export const unrefFetch: typeof callFetch = async (fetch, url, init) => {
  const { process } = runtime;
  if (!process?.getBuiltinModule || isEdgeRuntime()) return callFetch(fetch, url, init);
  // After a failure, `fetch` follows redirects, may trust other CAs, and gives the errors that callers know.
  if (!fetch && needsNodeHttp(url)) return getByNodeHttp(url, init).catch(() => callFetch(fetch, url, init));
  const { pathname, search } = new URL(url);
  const channels = process.getBuiltinModule("diagnostics_channel") as Channels;
  const onSent: OnSent = ({ request, socket }) => {
    // With HTTP/2, other requests share the socket. Otherwise undici references it again for the next one.
    if (request.path.endsWith(pathname + search) && socket.alpnProtocol !== "h2") socket.unref?.();
  };
  channels.subscribe(SENT, onSent);
  return callFetch(fetch, url, Object.assign(init, { [UNREF]: true })).finally(() =>
    channels.unsubscribe(SENT, onSent),
  );
};

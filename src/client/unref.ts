// Timers and requests that keep no process alive. `fetch` has no option for that, so this finds a request's socket
// through the runtime. Where it cannot, the request is an ordinary one, and `lifetimes.ts` lets the process exit.
import type { Sleep } from "./clock.ts";
import { isEdgeRuntime, timerSleep, unrefTimer } from "./clock.ts";
import { callFetch, LOOPBACK, UNREF } from "./call-fetch.ts";
import { avoidingIdle } from "./idle-connections.ts";
import { getByNodeHttp, needsNodeHttp } from "./unref-http.ts";

interface Socket {
  readonly alpnProtocol?: string;
  unref?(): void;
}
type OnSent = (sent: { request: { path: string }; socket: Socket }) => void;
type Channels = Record<"subscribe" | "unsubscribe", (name: string, listener: OnSent) => void>;
interface Runtime {
  process?: { getBuiltinModule?(name: string): unknown };
}

const SENT = "undici:client:sendHeaders";
const runtime = globalThis as unknown as Runtime;

/** Like the system's `sleep`, but its timer keeps no process alive. */
export const unrefSleep: Sleep = (ms, signal) => timerSleep(ms, signal, unrefTimer);

/** Keeps the process alive for somebody who waits on such work, until the result is called. */
export function keepAlive(): () => void {
  const timer = setInterval(() => {}, 2 ** 30);
  return () => clearInterval(timer);
}

/**
 * Returns a `callFetch` for GETs.
 * @param note is told for each stream or blocking query whether it keeps the process alive after all
 */
export const unrefFetch =
  (note: (holds: boolean) => void): typeof callFetch =>
  async (fetch, url, init) => {
    const { process } = runtime;
    const holds = /\/v1\/watch|[?&]index=/.test(url) ? note : undefined;
    const plainly = (): Promise<Response> => {
      holds?.(true);
      return avoidingIdle(fetch, url, init);
    };
    if (!process?.getBuiltinModule || isEdgeRuntime()) return process ? plainly() : callFetch(fetch, url, init);
    const headers = init.headers as Headers;
    // On one machine, compression saves nothing, and `fetch` needs the thread pool to undo it.
    if (!fetch && LOOPBACK.test(url) && !headers.has("accept-encoding")) headers.set("accept-encoding", "identity");
    if (!fetch && needsNodeHttp(url, !!holds)) {
      holds?.(false);
      // After a failure, `fetch` shows a redirect, may trust other CAs, and gives the errors that callers know.
      return getByNodeHttp(url, init).catch((error: unknown) =>
        init.signal?.aborted ? Promise.reject(error) : plainly(),
      );
    }
    const { pathname, search } = new URL(url);
    const channels = process.getBuiltinModule("diagnostics_channel") as Channels;
    const unref = (socket: Socket): void => {
      socket.unref?.();
      holds?.(false);
    };
    const onSent: OnSent = ({ request, socket }) => {
      // With HTTP/2, other requests share the socket. Otherwise undici references it again for the next one.
      if (request.path.endsWith(pathname + search) && socket.alpnProtocol !== "h2") unref(socket);
    };
    channels.subscribe(SENT, onSent);
    Object.assign(init, { [UNREF]: unref });
    return plainly().finally(() => channels.unsubscribe(SENT, onSent));
  };

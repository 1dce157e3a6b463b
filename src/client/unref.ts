// Timers and requests that keep no process alive. `fetch` has no option for that, so this finds a request's socket
// through the runtime. Where it cannot, the request is an ordinary one, and holds the process until its watch is idle.
import type { Sleep } from "./clock.ts";
import { isEdgeRuntime, timerSleep } from "./clock.ts";
import { callFetch } from "./transport.ts";

interface Socket {
  readonly alpnProtocol?: string;
  unref?(): void;
}
interface IncomingMessage extends AsyncIterable<Uint8Array> {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
}
interface ClientRequest {
  on(event: "socket", listener: (socket: Socket) => void): this;
  on(event: "response", listener: (message: IncomingMessage) => void): this;
  on(event: "error", listener: (error: Error) => void): this;
  destroy(): void;
}
interface Http {
  get(url: string, options: object): ClientRequest;
}
type OnSent = (sent: { request: { path: string }; socket: Socket }) => void;
type Channels = Record<"subscribe" | "unsubscribe", (name: string, listener: OnSent) => void>;
interface Runtime {
  process?: { getBuiltinModule?(name: string): unknown; versions?: { undici?: string } };
  Bun?: object;
  Deno?: { unrefTimer?(timer: unknown): void };
  [dispatcher: symbol]: object | undefined;
}

const SENT = "undici:client:sendHeaders";
const runtime = globalThis as unknown as Runtime;
const firstFetch = globalThis.fetch;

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
  const { protocol, pathname, search } = new URL(url);
  const isSecure = protocol === "https:";
  if (!fetch && needsNodeHttp(isSecure)) {
    const http = process.getBuiltinModule(isSecure ? "https" : "http") as Http;
    // `fetch` follows redirects, may trust other authorities, and gives the errors that callers know.
    return get(http, url, init).catch(() => callFetch(fetch, url, init));
  }
  const channels = process.getBuiltinModule("diagnostics_channel") as Channels;
  const onSent: OnSent = ({ request, socket }) => {
    // With HTTP/2, other requests share the socket. Otherwise undici references it again for the next one.
    if (request.path.endsWith(pathname + search) && socket.alpnProtocol !== "h2") socket.unref?.();
  };
  channels.subscribe(SENT, onSent);
  return callFetch(fetch, url, init).finally(() => channels.unsubscribe(SENT, onSent));
};

/** True if the runtime's `fetch` gives a request no socket of its own, and the program has not changed that `fetch`. */
function needsNodeHttp(isSecure: boolean): boolean {
  if (globalThis.fetch !== firstFetch || firstFetch.name !== "fetch") return false;
  if (runtime.Bun || runtime.Deno) return true;
  const dispatcher = runtime[Symbol.for("undici.globalDispatcher.2")];
  const prefersHttp2 = parseInt(runtime.process?.versions?.undici ?? "") >= 8;
  return isSecure && prefersHttp2 && (!dispatcher || dispatcher.constructor.name === "Agent");
}

/** @throws if there is no response, or a redirect */
async function get(http: Http, url: string, { headers, signal }: RequestInit): Promise<Response> {
  signal?.throwIfAborted();
  // Some firewalls refuse a request without a user agent.
  const request = http.get(url, { headers: { "user-agent": "Proconsul", ...Object.fromEntries(headers as Headers) } });
  const cancel = (): void => void request.destroy();
  // The signal is this request's own, so its listeners need no removal.
  signal?.addEventListener("abort", cancel);
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    request
      .on("socket", (socket) => socket.unref?.())
      .on("response", resolve)
      .on("error", reject);
  });
  const status = message.statusCode;
  if (status > 200 && status < 400) {
    cancel();
    throw new Error(`unexpected status ${status}`);
  }
  const chunks = message[Symbol.asyncIterator]();
  const pull = async (body: ReadableStreamDefaultController): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done) body.close();
    else body.enqueue(value);
  };
  return new Response(new ReadableStream({ pull, cancel }), { status, headers: message.headers });
}

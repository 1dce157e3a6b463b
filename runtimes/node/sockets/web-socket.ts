// WebSockets with custom request headers. Node, Bun and Deno all accept them in the constructor's second argument,
// although that is not standard.
import { isIP } from "node:net";
import type { Socket, SocketListener } from "../../../src/platform.ts";
import { proxyFor } from "../checks/proxy-environment.ts";
import { connectToUrl, inTime } from "../tls/outside-connections.ts";
import { relayedClient, type Trust } from "../tls/deno-relay.ts";
import { machineRoots } from "../tls/machine-authorities.ts";
import { lookUp } from "../lookup/look-up.ts";
import { WEB_SOCKET_HAS_OWN_TLS_OPTIONS, WEB_SOCKET_TAKES_NO_CONNECTION } from "../workarounds.ts";

type RequestHeaders = Readonly<Record<string, string>>;
interface NativeOptions {
  headers: RequestHeaders;
  /** Deno's HTTP client. */
  client?: unknown;
  /** Node's. */
  dispatcher?: unknown;
  /** Bun's. */
  tls?: object;
  proxy?: string;
}
type WebSocketWithOptions = new (url: string, options: NativeOptions) => WebSocket;

const LOST = 1006;
/** How long a relay stays open for the closing handshake. */
const CLOSING_MS = 1000;

/** Opens a WebSocket and reports its events to `listener`. */
export function openWebSocket(url: string, headers: RequestHeaders, listener: SocketListener): Socket {
  if (!/^(?:wss|https):/i.test(url)) return openResolved(url, { headers }, listener);
  if (WEB_SOCKET_TAKES_NO_CONNECTION) return openRelayed(url, headers, listener, { environment: process.env });
  const server = new URL(url.replace(/^\w+/, "https"));
  if (WEB_SOCKET_HAS_OWN_TLS_OPTIONS) return openResolved(url, { headers, ...trustOnBun(server) }, listener);
  return openNative(url, { headers, ...trustOnNode(server) }, listener);
}

/** The runtime's own lookup cannot be replaced. So it gets a name only once that is known to resolve. */
function openResolved(url: string, options: NativeOptions, listener: SocketListener): Socket {
  const host = new URL(url).hostname.replace(/[[\]]/g, "");
  // A proxy may know names that this machine does not.
  const mayUseProxy = Object.keys(process.env).some((name) => /^(?:https?|all)_proxy$/i.test(name));
  if (mayUseProxy || isIP(host) !== 0) return openNative(url, options, listener);
  let socket: Socket | undefined;
  let isClosed = false;
  lookUp(host)
    .then(() => {
      if (!isClosed) socket = openNative(url, options, listener);
    })
    .catch((error: Error) => isClosed || listener.closed(LOST, error.message));
  return {
    send: (text) => socket?.send(text),
    close(code, reason) {
      isClosed = true;
      socket?.close(code, reason);
    },
  };
}

function trustOnBun(server: URL): Partial<NativeOptions> {
  const tls = { ca: machineRoots().map(String), allowPartialTrustChain: true };
  const proxy = proxyFor(server, process.env);
  return proxy === null ? { tls } : { tls, proxy: proxy.href };
}

/**
 * Node's WebSocket takes a connection only from an Agent of undici, a class that Node does not export. The default
 * dispatcher is one, unless the program has set another, which then stays in charge.
 */
function trustOnNode(server: URL): Partial<NativeOptions> {
  // The first use of this global creates the default dispatcher.
  void WebSocket;
  const globals = globalThis as unknown as Record<symbol, object | undefined>;
  const usual = globals[Symbol.for("undici.globalDispatcher.2")];
  if (usual?.constructor.name !== "Agent") return {};
  const connect = (_to: unknown, done: (error: Error | null, socket?: unknown) => void): void =>
    void inTime((late) => connectToUrl(server, {}, process.env, late)).then((socket) => done(null, socket), done);
  return { dispatcher: new (usual.constructor as new (options: object) => unknown)({ connect }) };
}

/** Opens a secure WebSocket on Deno. Nothing is sent before the server's chain is verified. */
export function openRelayed(url: string, headers: RequestHeaders, listener: SocketListener, trust: Trust): Socket {
  const relay = new AbortController();
  let socket: Socket | undefined;
  const closed = (code: number, reason: string): void => {
    if (relay.signal.aborted) return;
    relay.abort();
    listener.closed(code, reason);
  };
  const events: SocketListener = { opened: () => listener.opened(), message: (text) => listener.message(text), closed };
  relayedClient(new URL(url.replace(/^\w+/, "https")), trust, relay.signal)
    .then((client) => {
      if (!relay.signal.aborted) socket = openNative(url.replace(/^\w+/, "ws"), { headers, client }, events);
    })
    .catch((error: Error) => closed(LOST, error.message));
  return {
    send: (text) => socket?.send(text),
    close(code, reason) {
      if (socket === undefined) return relay.abort();
      socket.close(code, reason);
      setTimeout(() => relay.abort(), CLOSING_MS).unref();
    },
  };
}

function openNative(url: string, options: NativeOptions, listener: SocketListener): Socket {
  const socket = new (WebSocket as unknown as WebSocketWithOptions)(url, options);
  let why = "";
  let isClosed = false;
  const closed = (code: number, reason: string): void => {
    if (isClosed) return;
    isClosed = true;
    listener.closed(code, reason);
  };
  socket.addEventListener("open", () => listener.opened());
  socket.addEventListener("message", ({ data }: MessageEvent<unknown>) => {
    if (typeof data === "string") listener.message(data);
  });
  socket.addEventListener("error", (event) => {
    why = (event as Event & { message?: string }).message ?? "";
  });
  socket.addEventListener("close", ({ code, reason }) =>
    closed(code === 0 ? LOST : code, reason === "" ? why : reason),
  );
  return {
    send(text) {
      if (socket.readyState === WebSocket.OPEN) socket.send(text);
    },
    close(code, reason) {
      isClosed = true;
      // A client may only send close code 1000, or 3000 and above.
      socket.close(code >= 3000 ? code : 1000, reason);
    },
  };
}

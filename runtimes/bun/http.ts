// The HTTP listener on Bun. It is Node's, whose fast path is up to twice as fast as `Bun.serve` and can pipeline.
// Before Bun 1.4, node:http cannot take over a socket, so those versions use `Bun.serve`.
import http from "node:http";
import { plainAddress } from "../../src/util/ip-address.ts";
import { listenWithHeldLimit } from "../held-requests.ts";
import type { Handle, HttpListener, HttpListenerOptions } from "../node/http.ts";
import { HEADERS_BYTES_MAX, IDLE_MS, listenHttpOnSockets, needsSockets } from "../node/http.ts";
import { ifAvailable } from "../node/host/system-answers.ts";
import { listenError } from "../node/sockets/open-port.ts";
import { WebAnswers } from "../web-listener.ts";
import { addCompressionStreams } from "./compression.ts";
import { WebDrain } from "../web-drain.ts";

interface BunServer {
  readonly port: number;
  stop(closeActive: boolean): Promise<void>;
  requestIP(request: Request): { address: string } | null;
  /** Sets the idle timeout of the request's connection; 0 disables it. */
  timeout(request: Request, seconds: number): void;
}
/** The part of `Bun` that the listeners use. */
export interface BunGlobal {
  serve(options: {
    hostname: string;
    port: number;
    idleTimeout: number;
    maxRequestBodySize: number;
    fetch(request: Request, server: BunServer): Response | Promise<Response>;
  }): BunServer;
}
declare const Bun: BunGlobal;

/** The maximum that Bun accepts. */
const IDLE_SECONDS_MAX = 255;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  // An agent that is assembled from its parts comes this way too.
  await addCompressionStreams();
  if (needsSockets(options)) return listenHttpOnSockets(handle, options);
  if (http.createServer().listenerCount("connection") === 0) return listenNative(handle, options);
  // Clients may open any number of connections here: Bun's own `fetch` opens 256.
  return listenWithHeldLimit(handle, options);
}

/** Listens with `Bun.serve`. It closes a connection whose headers are incomplete after about ten seconds. */
export function listenNative(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  // 0 disables the idle timeout, as in node:http.
  const idleSeconds = Math.min(IDLE_SECONDS_MAX, Math.ceil((options.idleTimeoutMs ?? IDLE_MS) / 1000));
  const facts = {
    address: (request: Request, server: BunServer) => plainAddress(server.requestIP(request)?.address ?? ""),
    held: (request: Request, server: BunServer, held: boolean) => {
      // A blocking query may stay silent while it is held, but a stalled upload must time out.
      if (request.method === "GET") server.timeout(request, held ? 0 : idleSeconds);
    },
  };
  const drain = new WebDrain();
  const answers = new WebAnswers<BunServer>(drain.guard(handle), options.connectionsPerClientMax, facts, options);
  allowHeaders(options.headersMaxBytes ?? HEADERS_BYTES_MAX);
  const serve = (hostname: string): BunServer =>
    Bun.serve({
      hostname,
      port: options.port,
      idleTimeout: idleSeconds,
      // Each route enforces its own limit. Snapshots are the largest bodies.
      maxRequestBodySize: Number.MAX_SAFE_INTEGER,
      fetch: (request, self) => answers.answer(request, targetOf(request.url), self),
    });
  try {
    const server = (options.address === "0.0.0.0" ? ifAvailable(() => serve("::")) : null) ?? serve(options.address);
    return Promise.resolve({
      port: server.port,
      close: () => server.stop(true),
      limit: (max) => answers.limit(max),
      drain: async () => drain.begin(),
      isDrained: () => drain.isDone(),
    });
  } catch (error) {
    return Promise.reject(listenError(error as NodeJS.ErrnoException, options.address, options.port));
  }
}

/** Bun has one header size limit per process, set through node:http. */
function allowHeaders(bytes: number): void {
  (http as { maxHeaderSize: number }).maxHeaderSize = bytes;
}

/** Extracts the request target from Bun's URL. If Host and target form no valid URL, Bun passes the bare target. */
function targetOf(url: string): string {
  if (!url.startsWith("http")) return url;
  const slash = url.indexOf("/", url.indexOf("//") + 2);
  return slash < 0 ? "/" : url.slice(slash);
}

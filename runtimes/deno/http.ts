// The HTTP listener on Deno. Loopback addresses use `Deno.serve`, which is about twice as fast as Deno's node:http. But
// `Deno.serve` has no timeouts and no connection limit, so all other addresses use node:http, which has both.
import type { Handle, HttpListener, HttpListenerOptions } from "../node/http.ts";
import { listenHttpOnSockets, listenNodeHttp, needsSockets } from "../node/http.ts";
import { listenError } from "../node/open-port.ts";
import { toResponse, textReply } from "../../src/http/reply.ts";
import { WebAnswers } from "../web-listener.ts";
import { serveOn } from "../deno-serve.ts";

interface RequestInfo {
  readonly remoteAddr: { readonly hostname?: string };
}

const LOOPBACK = /^(?:127\.\d+\.\d+\.\d+|::1|localhost)$/;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  if (needsSockets(options)) return listenHttpOnSockets(handle, options);
  const { address, port, connectionsPerClientMax, room } = options;
  // Only node:http can refuse connections, so also use it if one client could exhaust the descriptors.
  const isTight = room !== undefined && room.complaint(connectionsPerClientMax) !== null;
  if (isTight || !LOOPBACK.test(address)) return listenNodeHttp(handle, options);
  const answers = new WebAnswers<RequestInfo>(
    handle,
    connectionsPerClientMax,
    { address: (_request, info) => info.remoteAddr.hostname ?? "" },
    room,
  );
  try {
    const serving = serveOn<RequestInfo>({ address, port, interrupted: () => room?.refused() }, (request, info) => {
      const target = targetOf(request);
      return target === null
        ? toResponse(textReply(400, "Bad Request: malformed Host header"))
        : answers.answer(request, target, info);
    });
    return { port: serving.port, limit: (max) => answers.limit(max), close: () => serving.close() };
  } catch (error) {
    throw listenError(error as NodeJS.ErrnoException, address, port);
  }
}

/**
 * Extracts the request target. Deno joins Host and target into a URL without validating them, so this returns null if
 * the Host header would alter the target.
 */
function targetOf({ url, headers }: Request): string | null {
  if (headers.get("host")?.includes("/")) return null;
  const slash = url.indexOf("/", url.indexOf("//") + 2);
  return slash < 0 ? "/" : url.slice(slash);
}

// Keeps `Deno.serve` listening. If it runs out of file descriptors while accepting a connection, it stops listening
// permanently and serves only the existing connections.
interface DenoServer {
  readonly addr: { port: number };
  readonly finished: Promise<void>;
}
interface DenoGlobal {
  serve<Info>(
    options: { hostname: string; port: number; signal: AbortSignal; onListen(): void },
    handler: (request: Request, info: Info) => Response | Promise<Response>,
  ): DenoServer;
}
declare const Deno: DenoGlobal;

/** The delay before the listener is reopened. */
const AGAIN_MS = 250;

/** A running listener. */
export interface Serving {
  readonly port: number;
  close(): Promise<void>;
}

/**
 * Listens and serves.
 * @param interrupted called each time the listener has to be reopened
 * @throws Deno's error, with a Node-style `code`, if the address cannot be bound.
 */
export function serveOn<Info>(
  { address, port, interrupted }: { address: string; port: number; interrupted?: () => void },
  handler: (request: Request, info: Info) => Response | Promise<Response>,
): Serving {
  const abort = new AbortController();
  const open = (at: number): number => {
    const server = Deno.serve({ hostname: address, port: at, signal: abort.signal, onListen: () => {} }, handler);
    server.finished.catch(() => again(server.addr.port));
    return server.addr.port;
  };
  const again = (at: number): void => {
    if (abort.signal.aborted) return;
    interrupted?.();
    setTimeout(() => {
      if (abort.signal.aborted) return;
      try {
        open(at);
      } catch {
        again(at);
      }
    }, AGAIN_MS);
  };
  const close = (): Promise<void> => {
    abort.abort();
    return Promise.resolve();
  };
  try {
    return { port: open(port), close };
  } catch (error) {
    const denoError = error as NodeJS.ErrnoException;
    const code = CODES[denoError.name];
    if (code !== undefined) denoError.code = code;
    throw denoError;
  }
}

const CODES: Readonly<Record<string, string>> = {
  AddrInUse: "EADDRINUSE",
  AddrNotAvailable: "EADDRNOTAVAIL",
  PermissionDenied: "EACCES",
};

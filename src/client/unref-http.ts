// A GET that keeps no process alive, for runtimes whose `fetch` gives a request no socket of its own.
import { isRuntimeFetch, LOOPBACK } from "./call-fetch.ts";
import { agentOptions, globalDispatcher } from "./dispatcher.ts";
import { isProxied } from "./unproxied.ts";

interface IncomingMessage extends AsyncIterable<Uint8Array> {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
}
interface ClientRequest {
  on(event: "socket", listener: (socket: { unref?(): void }) => void): this;
  on(event: "response", listener: (message: IncomingMessage) => void): this;
  on(event: "error", listener: (error: Error) => void): this;
  destroy(): void;
}
interface Runtime {
  process: {
    getBuiltinModule(name: "http" | "https"): {
      get(url: URL, options: object): ClientRequest;
      Agent: new (options: object) => object;
    };
    getBuiltinModule(name: "stream"): {
      Duplex: { fromWeb(pair: object): object };
      pipeline(from: object, to: object, done: () => void): AsyncIterable<Uint8Array>;
    };
    getBuiltinModule(name: "zlib"): { createGunzip(): object };
    readonly versions: { bun?: string };
  };
  Deno?: {
    connectTls(to: { hostname: string; port: number }): Promise<{ unref(): void }>;
  };
}

const runtime = globalThis as unknown as Runtime;

/** How long the default pool keeps an idle connection. */
const POOL_MS = 5000;
let plainPool: object | undefined;

/** True if such a request is needed, and would go where the program's `fetch` goes. */
export function needsNodeHttp(url: string, isLasting: boolean): boolean {
  const { process, Deno } = runtime;
  const isSecure = /^https/i.test(url);
  if (!isRuntimeFetch()) return false;
  if (process.versions.bun) return isDirect(url);
  // Only a lasting request is worth a handshake of its own.
  if (Deno) return (!isSecure || isLasting) && isDirect(url);
  // Node's `fetch` prefers HTTP/2.
  return isSecure && isPlain();
}

/** False if the `fetch` of Bun or Deno may use a proxy for this URL. */
const isDirect = (url: string): boolean => LOOPBACK.test(url) || isProxied(url) === false;

/** False for a dispatcher with a proxy, a mock, or its own certificates. */
function isPlain(): boolean {
  const dispatcher = globalDispatcher();
  const options = dispatcher ? agentOptions(dispatcher) : {};
  return !!options && !options.connect;
}

/** Deno's `node:https` accepts forged certificates (`deno-chain.ts`). Its own TLS checks them as `fetch` does. */
async function overDenoTls({ hostname, port }: URL): Promise<object> {
  const connection = await runtime.Deno!.connectTls({ hostname, port: +port || 443 });
  const socket = runtime.process.getBuiltinModule("stream").Duplex.fromWeb(connection);
  connection.unref();
  return { protocol: "http:", createConnection: () => socket };
}

/** Unlike `fetch`, `node:http` leaves a body compressed. An error reaches whoever reads the result. */
function decoded(message: IncomingMessage): AsyncIterable<Uint8Array> {
  if (message.headers["content-encoding"] !== "gzip") return message;
  const { process } = runtime;
  return process
    .getBuiltinModule("stream")
    .pipeline(message, process.getBuiltinModule("zlib").createGunzip(), () => {});
}

/** @throws if there is no response, or a redirect */
export async function getByNodeHttp(address: string, init: RequestInit): Promise<Response> {
  const url = new URL(address);
  const { signal } = init;
  // Some firewalls refuse a request without a user agent.
  const headers = {
    host: url.host,
    "user-agent": "Proconsul",
    "accept-encoding": "gzip",
    ...Object.fromEntries(init.headers as Headers),
  };
  const isSecure = url.protocol === "https:";
  const tunnel = isSecure && runtime.Deno ? await overDenoTls(url) : undefined;
  const http = runtime.process.getBuiltinModule(isSecure && !tunnel ? "https" : "http");
  // The default pool may use the environment's proxy.
  const agent = isSecure
    ? undefined
    : (plainPool ??= new http.Agent({ keepAlive: true, timeout: POOL_MS, proxyEnv: {} }));
  const request = http.get(url, { headers, agent, ...tunnel });
  const cancel = (): void => request.destroy();
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    request
      .on("socket", (socket) => socket.unref?.())
      .on("response", resolve)
      .on("error", reject);
    // The signal is this request's own, so the listener needs no removal.
    signal?.addEventListener("abort", cancel);
    if (signal?.aborted) cancel();
  });
  const status = message.statusCode;
  if (status > 200 && status < 400) {
    cancel();
    throw new Error(`unexpected status ${status}`);
  }
  const chunks = decoded(message)[Symbol.asyncIterator]();
  const pull = async (body: ReadableStreamDefaultController): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done) body.close();
    else body.enqueue(value);
  };
  return new Response(new ReadableStream({ pull, cancel }), { status, headers: message.headers });
}

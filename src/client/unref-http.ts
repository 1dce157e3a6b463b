// A GET that keeps no process alive, for runtimes whose `fetch` gives a request no socket of its own.
import { isRuntimeFetch, LOOPBACK, OLD_BUN } from "./call-fetch.ts";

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
    getBuiltinModule(name: "http" | "https"): { get(url: URL, options: object): ClientRequest };
    getBuiltinModule(name: "stream"): {
      Duplex: { fromWeb(pair: object): object };
      pipeline(from: object, to: object, done: () => void): AsyncIterable<Uint8Array>;
    };
    getBuiltinModule(name: "zlib"): { createGunzip(): object };
    readonly versions: { undici?: string; bun?: string };
    readonly env: Record<string, string | undefined>;
  };
  Deno?: {
    readonly permissions: { querySync?(right: { name: string }): { state: string; partial?: boolean } };
    connectTls(to: { hostname: string; port: number }): Promise<{ unref(): void }>;
  };
  [dispatcher: symbol]: object | undefined;
}

const runtime = globalThis as unknown as Runtime;

/** True if such a request is needed, and would go where the program's `fetch` goes. */
export function needsNodeHttp(url: string, isLasting: boolean): boolean {
  const { process, Deno } = runtime;
  const { bun, undici = "" } = process.versions;
  const isSecure = /^https/i.test(url);
  if (!isRuntimeFetch()) return false;
  // Before Bun 1.4, `node:http` is built on `fetch`.
  if (bun) return !OLD_BUN.test(bun) && isDirect(url);
  // Only a lasting request is worth a handshake of its own.
  if (Deno) return (!isSecure || isLasting) && isDirect(url);
  // From version 8, undici prefers HTTP/2.
  return isSecure && parseInt(undici) >= 8 && isPlain(runtime[Symbol.for("undici.globalDispatcher.2")]);
}

/** False if the `fetch` of Bun or Deno may use a proxy for this URL. */
function isDirect(url: string): boolean {
  const { protocol, hostname, host, href } = new URL(url);
  const { process, Deno } = runtime;
  // Looking for a proxy must not prompt for a permission.
  const { state, partial } = Deno?.permissions.querySync?.({ name: "env" }) ?? {};
  if (Deno && (state !== "granted" || partial)) return LOOPBACK.test(href);
  const setting = (name: string): string => process.env[name] || process.env[name.toUpperCase()] || "";
  if (!setting(`${protocol.slice(0, -1)}_proxy`) && !setting("all_proxy")) return true;
  return setting("no_proxy")
    .split(/\s*,\s*/)
    .some((each) => ["*", hostname, host].includes(each));
}

/** False for a dispatcher with a proxy, a mock, or its own certificates. */
function isPlain(dispatcher: object | undefined): boolean {
  if (!dispatcher) return true;
  const options = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === "options");
  return dispatcher.constructor.name === "Agent" && !!options && !Reflect.get(dispatcher, options).connect;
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
  const request = runtime.process
    .getBuiltinModule(isSecure && !tunnel ? "https" : "http")
    .get(url, { headers, ...tunnel });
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

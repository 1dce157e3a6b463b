// The server behind `proconsul ui` and `backup open`. It serves the web UI, and proxies the agent's API through the
// command's own connection, so the token and certificates stay in this process. The browser exchanges a one-time code
// for a secret (the pass) and sends that with each request. A program sends it as its token. This keeps other local
// users and other web pages from using the port.
import type { AgentConnection } from "../../../cli/agent-address-and-token.ts";
import { CliError } from "../../../cli/cli-error.ts";
import type { CliIo } from "../../../cli/io.ts";
import { rawRequest } from "../../../cli/raw-request.ts";
import { toResponse } from "../../../http/reply.ts";
import { pageFile } from "../built-in-files.ts";

const PASS_HEADER = "x-proconsul-pass";
const NO_PASS = "This link or token is not valid. Run the command that serves this port again for a new one.";

/** Returns the agent for a request. */
type FindAgent = () => Promise<AgentConnection>;

/** A running proxy. */
export interface ServedPage {
  readonly address: string;
  /** It signs in one browser, once. */
  readonly link: string;
  readonly pass: string;
  close(): void;
}

/** Serves the page and the agent's API on 127.0.0.1. @param portFlag is named in the error. @throws CliError */
export async function servePage(io: CliIo, agent: FindAgent, port: number, portFlag: string): Promise<ServedPage> {
  if (io.serve === undefined) throw new CliError("This runtime cannot listen on a port");
  const { datacenter = "" } = await agent();
  const code = io.random(24).toHex();
  const pass = io.random(24).toHex();
  const server = await io.serve(port, pageProxy(agent, code, pass)).catch((error: Error) => {
    throw new CliError(`Cannot listen on port ${port}: ${error.message}. Choose another with -${portFlag}.`);
  });
  const address = `http://127.0.0.1:${server.port}`;
  const link = `${address}/ui/${encodeURIComponent(datacenter)}#code=${code}`;
  return { address, link, pass, close: () => server.close() };
}

/** Returns the request handler. `code` and `pass` must be unguessable. */
export function pageProxy(agent: FindAgent, code: string, pass: string): (request: Request) => Promise<Response> {
  let isUsed = false;
  return async (request) => {
    const { pathname, search } = new URL(request.url);
    const given = request.headers.get(PASS_HEADER);
    if (pathname === "/ui/pass" && request.method === "POST") {
      if (isUsed || given !== code) return new Response(NO_PASS, { status: 401 });
      isUsed = true;
      return new Response(pass);
    }
    if (!pathname.startsWith("/v1/"))
      return toResponse(await pageFile("/ui/", pathname, request.headers.get("if-none-match")));
    const token = request.headers.get("x-consul-token");
    if (given !== pass && token !== pass) return new Response(NO_PASS, { status: 401 });
    return agent()
      .then((found) => forward(token && token !== pass ? { ...found, token } : found, request, pathname + search))
      .catch((error: Error) => new Response(`The agent does not answer: ${error.message}`, { status: 502 }));
  };
}

async function forward(agent: AgentConnection, request: Request, target: string): Promise<Response> {
  const { method, signal } = request;
  const key = request.headers.get("idempotency-key");
  const headers = key ? { "Idempotency-Key": key } : undefined;
  const body = request.body === null ? undefined : new Uint8Array(await request.arrayBuffer());
  const response = await rawRequest(agent, target, { method, headers, body, signal });
  // `Date` tells the page the agent's time, by which keys expire.
  const kept = [...response.headers].filter(([name]) => /^(?:content-type$|date$|x-(?:pro)?consul-)/.test(name));
  return new Response(response.body, { status: response.status, headers: kept });
}

// The server behind `proconsul ui`. It serves the web UI, and proxies the agent's API through the command's own
// connection, so the token and certificates stay in this process. The browser exchanges a one-time code for a secret
// (the pass) and sends that with each request. This keeps other local users and other web pages from using the port.
import type { Fetch } from "../../../cli/io.ts";
import type { ClientOptions } from "../../../client/app-client.ts";
import { toResponse } from "../../../http/reply.ts";
import { pageFile } from "../built-in-files.ts";

const PASS_HEADER = "x-proconsul-pass";
const NO_PASS = "This link has expired. Run `proconsul ui` again for a new one.";

/** Returns the request handler. `code` and `pass` must be unguessable. */
export function pageProxy(agent: ClientOptions, code: string, pass: string): (request: Request) => Promise<Response> {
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
    if (given !== pass) return new Response(NO_PASS, { status: 401 });
    return forward(agent, request, pathname + search).catch(
      (error: Error) => new Response(`The agent does not answer: ${error.message}`, { status: 502 }),
    );
  };
}

async function forward(agent: ClientOptions, request: Request, target: string): Promise<Response> {
  const { method, signal } = request;
  const headers = new Headers(agent.headers);
  const token = request.headers.get("x-consul-token") || agent.token;
  if (token) headers.set("X-Consul-Token", token);
  const body = request.body === null ? undefined : new Uint8Array(await request.arrayBuffer());
  const response = await (agent.fetch as Fetch)(`${agent.address?.replace(/\/+$/, "")}${target}`, {
    method,
    headers,
    body,
    signal,
  });
  // `Date` tells the page the agent's time, by which keys expire.
  const kept = [...response.headers].filter(([name]) => /^(?:content-type$|date$|x-consul-)/.test(name));
  return new Response(response.body, { status: response.status, headers: kept });
}

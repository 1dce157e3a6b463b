// HTTP checks by `node:http`, which Node, Bun and Deno have: unlike `fetch` it sends the Host header it is told to, a body
// with any method, to any port, over a connection of its own, and can be told about TLS.
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { Readable } from "node:stream";
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest } from "../../../src/platform.ts";
import { checkLookup } from "./check-lookup.ts";
import { checkTlsOptions } from "./check-tls.ts";
import { requestByProxy, requestByTunnel } from "./http-proxy.ts";
import { type Environment, proxyFor } from "./proxy-environment.ts";

/** HTTP as checks want it, through the proxies that the environment names. */
export const httpProbeBy = (environment: Environment): HttpProbe => ({
  request: (asked) => followRedirects(asked, (next) => answered(next, environment)),
});

/** The same with this process's own environment. */
export const httpProbe: HttpProbe = httpProbeBy(process.env);

async function answered(asked: HttpProbeRequest, environment: Environment): Promise<Redirectable> {
  const answer = await send(asked, environment);
  const { statusCode = 0, statusMessage = "", headers } = answer;
  const body = Readable.toWeb(answer) as ReadableStream<Uint8Array>;
  return { status: statusCode, reason: statusMessage, body, location: headers.location ?? null };
}

async function send(asked: HttpProbeRequest, environment: Environment): Promise<IncomingMessage> {
  const url = new URL(asked.url);
  const isSecure = url.protocol === "https:";
  if (!isSecure && url.protocol !== "http:")
    throw new Error(`unsupported protocol scheme "${url.protocol.slice(0, -1)}"`);
  const options: RequestOptions = {
    method: asked.method,
    headers: headersOf(asked),
    // A connection of its own, closed afterwards.
    agent: false,
    // What is odd in an answer is dangerous only where others come after it.
    insecureHTTPParser: true,
    lookup: checkLookup,
    signal: asked.signal,
  };
  const tls = isSecure ? checkTlsOptions(asked, url.hostname) : {};
  const proxy = proxyFor(url, environment);
  if (proxy === null) return answerTo((isSecure ? httpsRequest : httpRequest)(url, { ...options, ...tls }), asked.body);
  const sent = isSecure ? await requestByTunnel(proxy, url, tls, options) : requestByProxy(proxy, url, options);
  return answerTo(sent, asked.body);
}

function answerTo(sent: ClientRequest, body: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    sent.once("response", (answer) => {
      // One that breaks off says so to whoever reads it.
      answer.on("error", () => {});
      resolve(answer);
    });
    // There may be more than one, the later ones after the answer's head.
    sent.on("error", reject);
    sent.end(body === "" ? undefined : body);
  });
}

function headersOf({ headers, body }: HttpProbeRequest): Record<string, string | string[]> {
  const byName = new Map<string, string[]>();
  for (const [name, value] of headers) byName.set(name, [...(byName.get(name) ?? []), value]);
  if (body !== "") byName.set("Content-Length", [String(Buffer.byteLength(body))]);
  return Object.fromEntries(
    Array.from(byName, ([name, values]) => [name, values.length === 1 ? (values[0] as string) : values]),
  );
}

// HTTP checks using `node:http`, on Node, Bun and Deno. Unlike `fetch`, it allows a custom Host header, a body with any
// method, any port, a dedicated connection and TLS options.
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { Readable } from "node:stream";
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest } from "../../../src/platform.ts";
import { trustedPool } from "../tls/connections.ts";
import { checkLookup } from "./check-lookup.ts";
import { type CheckTlsOptions, checkTlsOptions } from "./check-tls.ts";
import { requestByProxy, requestByTunnel } from "./http-proxy.ts";
import { type Environment, proxyFor } from "./proxy-environment.ts";

/** Creates an HTTP probe that uses the proxies named in `environment`. */
export const httpProbeBy = (environment: Environment, tlsOptions: CheckTlsOptions = checkTlsOptions): HttpProbe => ({
  takesCaCert: true,
  request: (asked) =>
    followRedirects(asked, (next) => answered(next, environment, asked.withoutAgentTls ? checkTlsOptions : tlsOptions)),
});

async function answered(
  asked: HttpProbeRequest,
  environment: Environment,
  tlsOptions: CheckTlsOptions,
): Promise<Redirectable> {
  const answer = await send(asked, environment, tlsOptions);
  const { statusCode = 0, statusMessage = "", headers } = answer;
  const body = Readable.toWeb(answer) as ReadableStream<Uint8Array>;
  return {
    status: statusCode,
    reason: statusMessage,
    body,
    location: headers.location ?? null,
    retryAfter: headers["retry-after"],
  };
}

async function send(
  asked: HttpProbeRequest,
  environment: Environment,
  tlsOptions: CheckTlsOptions,
): Promise<IncomingMessage> {
  const url = new URL(asked.url);
  const isSecure = url.protocol === "https:";
  if (!isSecure && url.protocol !== "http:")
    throw new Error(`unsupported protocol scheme "${url.protocol.slice(0, -1)}"`);
  const options: RequestOptions = {
    method: asked.method,
    headers: headersOf(asked),
    // Use a dedicated connection and close it afterwards.
    agent: false,
    // Lenient parsing is only dangerous on connections that are reused.
    insecureHTTPParser: true,
    lookup: checkLookup,
    signal: asked.signal,
  };
  const trusted = asked.caCert === undefined ? {} : { ca: asked.caCert };
  const tls = isSecure ? { ...tlsOptions(asked, url.hostname), ...trusted } : {};
  const proxy = proxyFor(url, environment);
  if (proxy === null && !isSecure) return answerTo(httpRequest(url, options), asked.body);
  if (proxy === null)
    return answerTo(httpsRequest(url, { ...options, ...tls, agent: trustedPool(tls, {}, asked.signal) }), asked.body);
  const sent = isSecure ? await requestByTunnel(proxy, url, tls, options) : requestByProxy(proxy, url, options);
  return answerTo(sent, asked.body);
}

function answerTo(sent: ClientRequest, body: string): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    sent.once("response", (answer) => {
      // The body's reader gets the error if the response is cut short.
      answer.on("error", () => {});
      resolve(answer);
    });
    // There may be several errors, some after the response headers.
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

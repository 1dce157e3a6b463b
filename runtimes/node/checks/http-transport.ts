// HTTP checks using `node:http`, on Node, Bun and Deno. Unlike `fetch`, it allows a custom Host header, a body with any
// method, any port, a dedicated connection and TLS options.
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest } from "../../../src/platform.ts";
import { httpCall } from "../http-client.ts";
import { checkLookup } from "./check-lookup.ts";
import { type CheckTlsOptions, checkTlsOptions } from "./check-tls.ts";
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
  const trusted = asked.caCert === undefined ? {} : { ca: asked.caCert };
  return httpCall({
    url,
    method: asked.method,
    headers: headersOf(asked),
    body: asked.body === "" ? undefined : asked.body,
    proxy: proxyFor(url, environment),
    tls: isSecure ? { ...tlsOptions(asked, url.hostname), ...trusted } : {},
    // Use a dedicated connection and close it afterwards.
    agent: false,
    // Lenient parsing is only dangerous on connections that are reused.
    insecureHTTPParser: true,
    lookup: checkLookup,
    signal: asked.signal,
  });
}

function headersOf({ headers }: HttpProbeRequest): Record<string, string | string[]> {
  const byName = new Map<string, string[]>();
  for (const [name, value] of headers) byName.set(name, [...(byName.get(name) ?? []), value]);
  return Object.fromEntries(
    Array.from(byName, ([name, values]) => [name, values.length === 1 ? (values[0] as string) : values]),
  );
}

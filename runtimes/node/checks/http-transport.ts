// HTTP checks on Node, Bun and Deno. What Go's client takes, they take. Unlike `fetch`, they allow a custom Host
// header, a body with any method, any port, a dedicated connection and TLS options.
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeAnswer, HttpProbeRequest } from "../../../src/platform.ts";
import { type CheckTlsOptions, checkTlsOptions, withGoCompatibility } from "./check-tls.ts";
import { connectFor, type Incoming, type OutgoingRequest, outgoing, sendHttp1 } from "./http1-request.ts";
import { sendHttp2 } from "./http2-request.ts";
import { ProbeReply } from "./probe-reply.ts";
import { type EnvironmentVariables, proxyFor } from "./proxy-environment.ts";
import { originOf, type RequestTarget, spellingsOf, tidiedTarget, writtenTarget } from "./request-target.ts";

/** The statuses with which servers of HTTP/2 turn down HTTP/1.1. */
const WRONG_PROTOCOL = new Set([400, 403, 421, 426, 505]);

type Send = (asked: HttpProbeRequest, target: RequestTarget | null) => Promise<Redirectable>;

/** Creates an HTTP probe that uses the proxies named in `environment`. */
export function httpProbeBy(
  environment: EnvironmentVariables,
  tlsOptions: CheckTlsOptions = checkTlsOptions,
): HttpProbe {
  const send: Send = async (asked, target) => {
    if (target === null) throw new Error("Invalid URL: write it like http://localhost:8080/health");
    const request = outgoing(asked, target, proxyFor(originOf(target), environment));
    const trusted = asked.caCert === undefined ? {} : { ca: asked.caCert };
    const optionsOf = asked.withoutAgentTls ? checkTlsOptions : tlsOptions;
    const tls = target.isSecure ? { ...optionsOf(asked, target.host), ...trusted } : {};
    if (target.isSecure && asked.isCheck)
      return new ProbeReply(await inEitherProtocol(request, withGoCompatibility(tls)), request);
    return new ProbeReply(await sendHttp1(await connectFor(request, tls), request), request);
  };
  return {
    takesCaCert: true,
    request: (asked) => (asked.isCheck ? inEitherSpelling(asked, send) : inTidySpelling(asked, send)),
  };
}

const inTidySpelling = (asked: HttpProbeRequest, send: Send): Promise<HttpProbeAnswer> =>
  followRedirects(asked, async (next) => send(next, tidiedTarget(next.url) ?? writtenTarget(next.url)));

/** Sends the URL as Go does. If that fails and `URL` spells it differently, a server may depend on that spelling. */
function inEitherSpelling(asked: HttpProbeRequest, send: Send): Promise<HttpProbeAnswer> {
  let differs = false;
  const first = followRedirects(
    asked,
    async (next) => {
      const { first: target, hasOther } = spellingsOf(next.url);
      differs ||= hasOther;
      return send(next, target);
    },
    true,
  );
  return better(
    first,
    (answer) => (differs && !isHealthy(answer?.status ?? 0) ? inTidySpelling(asked, send) : null),
    (answer) => void answer.body?.cancel().catch(() => {}),
  );
}

/**
 * Go prefers HTTP/2 over TLS. Here it is the second choice, because the runtimes' HTTP/2 has lower limits, and costs
 * more for one request.
 */
function inEitherProtocol(request: OutgoingRequest, tls: ConnectionOptions): Promise<Incoming> {
  let isConnected = false;
  const first = connectFor(request, tls).then((socket) => {
    isConnected = true;
    return sendHttp1(socket, request);
  });
  const second = async (): Promise<Incoming> => {
    const socket = await connectFor(request, { ...tls, ALPNProtocols: ["h2", "http/1.1"] });
    if ((socket as TLSSocket).alpnProtocol === "h2") return sendHttp2(socket, request);
    if (!isConnected) return sendHttp1(socket, request);
    socket.destroy();
    throw new Error("the server has no HTTP/2");
  };
  const mayHelp = (reply: Incoming | null, error: unknown): boolean =>
    reply === null
      ? isConnected || /alert|ECONNRESET|closed|disconnected/i.test(`${(error as NodeJS.ErrnoException).code} ${error}`)
      : WRONG_PROTOCOL.has(reply.status);
  return better(
    first,
    (reply, error) => (mayHelp(reply, error) ? second() : null),
    (reply) => reply.close(),
  );
}

const isHealthy = (status: number): boolean => status >= 200 && status < 300;

/** The outcome of `first`, unless `again` starts a second attempt that gets further. The other reply is dropped. */
async function better<T extends { status: number }>(
  first: Promise<T>,
  again: (reply: T | null, error: unknown) => Promise<T> | null,
  drop: (reply: T) => void,
): Promise<T> {
  let error: unknown;
  const reply = await first.catch((thrown: unknown) => ((error = thrown), null));
  const other = (await again(reply, error)?.catch(() => null)) ?? null;
  if (other === null || reply === null) return other ?? first;
  const isBetter = other.status < 400 || other.status === 429;
  drop(isBetter ? reply : other);
  return isBetter ? other : reply;
}

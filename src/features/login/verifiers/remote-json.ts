// Requests JSON from an identity provider or from Kubernetes, within a time limit and a size limit.
import { inTime, unlessAborted } from "../../../host/unless-aborted.ts";
import type { HttpProbeAnswer } from "../../../platform.ts";
import { refused } from "../../../types/error.ts";
import { concat, text } from "../../../util/bytes.ts";
import { readUpTo } from "../../../util/chunks.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { statusWithCause } from "../../../util/unsent-status.ts";
import { isHttpUrl, type RemoteAddress } from "../config-and-algorithms.ts";
import type { LoginHost } from "./verifier.ts";

const TIMEOUT_MS = 5000;
/** As in Go's client. */
const REDIRECTS_MAX = 9;
const BODY_BYTES_MAX = 1024 * 1024;

/** A GET, or a POST if it has a body. */
export interface JsonRequest extends RemoteAddress {
  readonly bearer?: string;
  readonly body?: object;
}

/** Refuses a CA certificate that this runtime would have to ignore. @throws OperationalError `refused` */
export function requireCaSupport({ platform }: LoginHost, { caCert }: RemoteAddress): void {
  if (caCert === "" || platform.http?.takesCaCert === true) return;
  throw refused(
    "this runtime cannot use the auth method's CA certificate. " +
      "Run the servers on Node, Bun or Deno, or use a jwt method with static keys or a publicly trusted URL",
  );
}

/**
 * Returns the parsed body of a successful reply.
 * @param purpose completes "cannot ..." in the error.
 * @throws OperationalError `refused`
 */
export async function requestJson(host: LoginHost, purpose: string, request: JsonRequest): Promise<unknown> {
  requireCaSupport(host, request);
  try {
    host.signal?.throwIfAborted();
    return await inTime(host.timers, TIMEOUT_MS, host.signal ?? new AbortController().signal, async (signal) =>
      readJson(await unlessAborted(send(host, request, signal), signal), signal),
    );
  } catch (error) {
    // Hide the message of a SyntaxError, because it quotes the reply.
    throw refused(`cannot ${purpose}: ${error instanceof SyntaxError ? "the reply is not JSON" : reasonOf(error)}`);
  }
}

type Reply = Pick<HttpProbeAnswer, "status" | "body" | "location">;

/** Follows redirects only without a bearer, which they could send to another host. */
async function send(host: LoginHost, request: JsonRequest, signal: AbortSignal): Promise<Reply> {
  for (let { url } = request, left = REDIRECTS_MAX; ; left--) {
    const reply = await sendOnce(host, { ...request, url }, signal);
    if (reply.status < 300 || reply.status >= 400 || !reply.location || request.bearer !== undefined || left === 0)
      return reply;
    void reply.body?.cancel().catch(() => {});
    const next = new URL(reply.location, url).href;
    if (!isHttpUrl(next) || dropsTls(url, next)) throw new Error("the reply redirects to an unsafe URL");
    url = next;
  }
}

/** True if a URL that came over TLS leads to one without it. */
export const dropsTls = (from: string, to: string): boolean => /^https:/i.test(from) && !/^https:/i.test(to);

async function sendOnce({ platform }: LoginHost, request: JsonRequest, signal: AbortSignal): Promise<Reply> {
  const { url, caCert, bearer } = request;
  const body = request.body === undefined ? "" : JSON.stringify(request.body);
  const method = body === "" ? "GET" : "POST";
  const headers: [string, string][] = [
    // Kubernetes offers its keys only as the second type.
    ["Accept", "application/json, application/jwk-set+json, */*"],
    ["User-Agent", "Proconsul"],
  ];
  if (body !== "") headers.push(["Content-Type", "application/json"]);
  if (bearer !== undefined) headers.push(["Authorization", `Bearer ${bearer}`]);
  if (platform.http === undefined) {
    const reply = await platform.fetch(
      new Request(url, { method, headers, body: body || null, redirect: "manual", signal }),
    );
    return { status: reply.status, body: reply.body, location: reply.headers.get("location") };
  }
  const tls = { tlsServerName: "", tlsSkipVerify: false, withoutAgentTls: true, ...(caCert !== "" && { caCert }) };
  return platform.http.request({ url, method, headers, body, followRedirects: false, signal, ...tls });
}

async function readJson({ status, body }: Reply, signal: AbortSignal): Promise<unknown> {
  const reader = body?.getReader();
  try {
    if (status >= 300 && status < 400) throw new Error("the reply is a redirect: configure the final URL instead");
    if (status < 200 || status >= 400 || reader === undefined)
      throw new Error(`the reply has status ${statusWithCause(status)}`);
    const { chunks, isWhole } = await readUpTo(() => unlessAborted(reader.read(), signal), BODY_BYTES_MAX);
    if (isWhole) return JSON.parse(text(concat(chunks)));
    throw new Error(`the reply is larger than ${BODY_BYTES_MAX} bytes`);
  } finally {
    void reader?.cancel().catch(() => {});
  }
}

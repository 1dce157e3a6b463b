// Follows redirects for HTTP checks as Go's client does, over any transport: at most nine redirects, and sensitive
// headers are not sent to a different host.
import type { HttpProbeAnswer, HttpProbeRequest } from "../../platform.ts";

/** The request fails on the tenth redirect. */
const REDIRECTS_MAX = 10;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const SECRET = /^(host|authorization|cookie|www-authenticate)$/i;

/** A reply with its Location header. */
export interface Redirectable extends HttpProbeAnswer {
  location: string | null;
}

/**
 * Sends a request and follows redirects if they are enabled.
 * @throws Error on too many redirects; any error from `send`.
 */
export async function followRedirects(
  asked: HttpProbeRequest,
  send: (asked: HttpProbeRequest) => Promise<Redirectable>,
): Promise<HttpProbeAnswer> {
  let next = asked;
  for (let left = REDIRECTS_MAX - 1; ; left--) {
    const answer = await send(next);
    const { location } = answer;
    if (!asked.followRedirects || location === null || !REDIRECTS.has(answer.status)) return answer;
    // Do not wait for the connection to close.
    void answer.body?.cancel().catch(() => {});
    if (left === 0) throw new Error(`stopped after ${REDIRECTS_MAX} redirects`);
    next = redirected(next, location, answer.status);
  }
}

/** Builds the request that follows a redirect. 301, 302 and 303 turn it into a GET without a body. */
function redirected(asked: HttpProbeRequest, location: string, status: number): HttpProbeRequest {
  const from = new URL(asked.url);
  const url = new URL(location, from);
  const keeps = status === 307 || status === 308 || /^(get|head)$/i.test(asked.method);
  return {
    ...asked,
    url: url.href,
    method: keeps ? asked.method : "GET",
    body: keeps ? asked.body : "",
    headers: url.host === from.host ? asked.headers : asked.headers.filter(([name]) => !SECRET.test(name)),
  };
}

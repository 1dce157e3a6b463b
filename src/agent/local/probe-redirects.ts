// Redirects of HTTP checks as Go's client follows them, whatever sends the requests: not more than nine, and what was said to one
// host in confidence is not said to another.
import type { HttpProbeAnswer, HttpProbeRequest } from "../../platform.ts";

/** The tenth redirect is one too many. */
const REDIRECTS_MAX = 10;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const SECRET = /^(host|authorization|cookie|www-authenticate)$/i;

/** An answer, and where it points. */
export interface Redirectable extends HttpProbeAnswer {
  location: string | null;
}

/** Sends a request and, if it wants that, those that the answers ask for. @throws what `send` throws, and Error for too many. */
export async function followRedirects(
  asked: HttpProbeRequest,
  send: (asked: HttpProbeRequest) => Promise<Redirectable>,
): Promise<HttpProbeAnswer> {
  let next = asked;
  for (let left = REDIRECTS_MAX - 1; ; left--) {
    const { location, ...answer } = await send(next);
    if (!asked.followRedirects || location === null || !REDIRECTS.has(answer.status)) return answer;
    // Nobody waits for a connection to be given up.
    void answer.body?.cancel().catch(() => {});
    if (left === 0) throw new Error(`stopped after ${REDIRECTS_MAX} redirects`);
    next = redirected(next, location, answer.status);
  }
}

/** The request that a redirect asks for: 301, 302 and 303 turn into a GET without the body. */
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

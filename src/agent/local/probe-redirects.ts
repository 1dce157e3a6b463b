// Follows redirects for HTTP checks as Go's client does, over any transport: at most nine redirects, and sensitive
// headers are not sent to a different host.
import type { HttpProbeAnswer, HttpProbeRequest } from "../../platform.ts";

/** The request fails on the tenth redirect. */
const REDIRECTS_MAX = 10;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
/** The sensitive headers: those that Go treats so, and the likes of X-Consul-Token and X-Api-Key. */
const SECRET = /^(cookie2?|(proxy-)?authorization|(www|proxy)-authenticate)$|(token|secret|password|api-?key)$/i;
const OF_BODY = /^content-(type|encoding|language|location)$/i;
/** A URL's scheme with its login, and its host with its port. */
const ORIGIN = /^((?:https?:)?\/\/(?:[^/?#]*@)?)([^/?#]*)/i;

/** The sign-in page of Cloudflare Access. Only Cloudflare's edge redirects there, whether or not the service is up. */
const ACCESS_LOGIN = /^https?:\/\/[^/?#]*\/cdn-cgi\/access\/login\b/i;

/** A reply with its Location header. */
export interface Redirectable extends HttpProbeAnswer {
  location: string | null;
}

/**
 * Sends a request and follows redirects if they are enabled.
 * @param trustsDomain sends sensitive headers also to other ports and to subdomains of the first host, as Go does.
 * @throws Error on too many redirects, or if a check is sent to Cloudflare Access; any error from `send`.
 */
export async function followRedirects(
  asked: HttpProbeRequest,
  send: (asked: HttpProbeRequest) => Promise<Redirectable>,
  trustsDomain: boolean = false,
): Promise<HttpProbeAnswer> {
  let next = asked;
  for (let left = REDIRECTS_MAX - 1; ; left--) {
    const answer = await send(next);
    const { location } = answer;
    if (!asked.followRedirects || !location || !REDIRECTS.has(answer.status)) return answer;
    // Do not wait for the connection to close.
    void answer.body?.cancel().catch(() => {});
    if (left === 0) throw new Error(`stopped after ${REDIRECTS_MAX} redirects`);
    next = redirected(asked, next, location, answer.status, trustsDomain);
    if (asked.isCheck && ACCESS_LOGIN.test(next.url)) throw signInError(next.url);
  }
}

/** The error of a check that a sign-in page would answer in the place of its service. */
export const signInError = (url: string): Error =>
  new Error(
    `redirected to the sign-in page at ${ORIGIN.exec(url)?.[2]}: send credentials in the check's Header, or check a URL that needs none`,
  );

/** Builds the request that follows a redirect. 301, 302 and 303 turn it into a GET without a body. */
function redirected(
  first: HttpProbeRequest,
  asked: HttpProbeRequest,
  location: string,
  status: number,
  trustsDomain: boolean,
): HttpProbeRequest {
  // A raw host is set only if `URL` cannot parse it. A relative location inherits it.
  const [from, rawFromHost] = parsed(asked.url);
  const [to, rawLocationHost] = parsed(location, from);
  const rawToHost = rawLocationHost ?? (ORIGIN.test(location) ? undefined : rawFromHost);
  const keeps = status === 307 || status === 308 || /^(get|head)$/i.test(asked.method);
  const isSameHost = to.host === from.host && rawToHost === rawFromHost;
  const [origin, rawFirstHost] = parsed(first.url);
  const isInDomain = rawToHost === rawFirstHost && `.${to.hostname}`.endsWith(`.${origin.hostname}`);
  const isReferer = (name: string): boolean => /^referer$/i.test(name);
  const hasOwnReferer = first.headers.some(([name]) => isReferer(name));
  const headers = asked.headers.filter(([name]) => {
    if (/^host$/i.test(name)) return isSameHost;
    if (SECRET.test(name)) return isSameHost || (trustsDomain && isInDomain);
    return isReferer(name) ? hasOwnReferer : keeps || !OF_BODY.test(name);
  });
  // Only checks send a Referer, because a watch handler's URL may itself be a secret. A check's query may be one too,
  // so only the same host sees it.
  const query = isSameHost ? from.search : "";
  if (first.isCheck && !hasOwnReferer && (from.protocol === "http:" || to.protocol === "https:"))
    headers.push(["Referer", `${from.protocol}//${rawFromHost ?? from.host}${from.pathname}${query}`]);
  const url = rawToHost === undefined ? to.href : to.href.replace(ORIGIN, (_all, start: string) => start + rawToHost);
  return { ...asked, url, method: keeps ? asked.method : "GET", body: keeps ? asked.body : "", headers };
}

/** Parses a URL. A host that only Go takes, such as ":8080", is returned beside a URL with a stand-in. */
function parsed(url: string, base?: URL): [url: URL, rawHost?: string] {
  const rawHost = ORIGIN.exec(url)?.[2];
  try {
    return [new URL(url, base)];
  } catch (error) {
    if (!rawHost) throw error;
    return [new URL(url.replace(ORIGIN, "$1host.invalid"), base), rawHost];
  }
}

// A client may have a `network`, such as a Workers VPC tunnel, for its calls to instances at private addresses. This
// decides which addresses it may carry. Whoever may register an instance chooses its address, and could point it at the
// loopback or the cloud metadata service of the tunnel's own machine. So those are forbidden.
import type { callFetch } from "../call-fetch.ts";
import { following } from "../redirects.ts";

// These match the hostname of a parsed URL, in which each address has one spelling.
/** RFC 1918, the shared addresses of RFC 6598, and the unique local addresses of RFC 4193. */
const PRIVATE =
  /^(10\.\d+|172\.(1[6-9]|2\d|3[01])|192\.168|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.\d+\.\d+$|^\[f[cd]\w\w:/;
/** Loopback, unspecified and link-local addresses. */
const LOCAL = /^((127|0)\.\d+|169\.254)\.\d+\.\d+$|^\[(::1?]|fe[89ab]\w:)|(^|\.)localhost\.*$/;
/** The metadata services of Alibaba Cloud, AWS and Google Cloud that have private addresses. */
const METADATA = /^(100\.100\.100\.200$|\[fd00:ec2:|\[fd20:ce::254])/;
/** An IPv4 address in an IPv6 one, as `[::ffff:7f00:1]`. */
const MAPPED = /^\[::(?:ffff:)?(\w+):(\w+)]$/;

/** Where a URL leads. A name is never private, because the client cannot see what it resolves to. */
export function reachOf(url: string): "private" | "public" | "forbidden" {
  if (!URL.canParse(url)) return "forbidden";
  const { protocol, hostname, username, password } = new URL(url);
  const host = hostname.replace(MAPPED, (_, high: string, low: string) =>
    [high, low].flatMap((group) => [parseInt(group, 16) >> 8, parseInt(group, 16) & 255]).join("."),
  );
  if (!/^https?:$/.test(protocol) || LOCAL.test(host) || METADATA.test(host)) return "forbidden";
  if (!PRIVATE.test(host)) return "public";
  return username || password ? "forbidden" : "private";
}

/** Like `send`, but it follows redirects only within the instance's origin, and returns any other. */
export const sendPrivately = (
  send: typeof callFetch,
  ...[network, url, init]: Parameters<typeof callFetch>
): Promise<Response> => {
  // The other end may parse URLs in another way, so it gets the spelling that was judged.
  const { href } = new URL(url);
  const step = async (at: string, own: RequestInit): Promise<Response> => {
    const response = await send(network, at, own);
    // A wrapper around a binding may lose the URL, which a proxy needs to recognize the instance in a `Location`.
    return response.url ? response : Object.defineProperty(response, "url", { value: at, configurable: true });
  };
  if ((init.redirect ?? "follow") !== "follow") return step(href, init);
  return following(step, href, { ...init, redirect: "manual" }, (from, to) => to.href.startsWith(`${from.origin}/`));
};

// HTTP and TCP checks in a Worker, using `fetch` and workerd's sockets. Unsupported checks are refused at registration
// (check-refusal.ts), so that they do not stay critical forever.
import { followRedirects, type Redirectable, signInError } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest } from "../../../src/platform.ts";

/** Creates an HTTP client. @param send the `fetch` to use. Each redirect is another call of it. */
export function httpProbe(send: (request: Request) => Promise<Response>): HttpProbe {
  return {
    request: (asked) =>
      followRedirects(asked, async (each) => {
        if (asked.isCheck && each !== asked && isSignIn(new URL(each.url), new URL(asked.url)))
          throw signInError(each.url);
        return sent(each, send);
      }),
  };
}

/**
 * True for another host's sign-in page: by its name, or as a request of OAuth (RFC 6749, 4.1.1) or SAML. A Worker
 * reaches services only at their public names, where a proxy may redirect there although the service is down.
 */
function isSignIn({ hostname, pathname, searchParams: query }: URL, checked: URL): boolean {
  if (hostname === checked.hostname || pathname === checked.pathname) return false;
  return query.has("client_id") || query.has("SAMLRequest") || /\/((log|sign)[-_]?in|sso(-api)?)\/?$/i.test(pathname);
}

/**
 * Bypasses Cloudflare's cache, which would answer for a service that is down. With a compatibility date before
 * 2024-11-11 the option does not exist, and `Request` throws if it is passed.
 */
const UNCACHED: RequestInit = "cache" in Request.prototype ? { cache: "no-store" } : {};

async function sent(
  { url, method, headers, body, signal }: HttpProbeRequest,
  send: (request: Request) => Promise<Response>,
): Promise<Redirectable> {
  const asked = new Request(url, {
    method,
    headers,
    ...(body === "" ? null : { body }),
    redirect: "manual",
    signal,
    ...UNCACHED,
  });
  const answer = await send(asked);
  const { status, statusText: reason } = answer;
  const retryAfter = answer.headers.get("retry-after") ?? undefined;
  return { status, reason, body: answer.body, location: answer.headers.get("location"), retryAfter };
}

/** Opens a connection and closes it. `signal` closes it early. Settles when the attempt to connect has ended. */
export async function openSocket(host: string, port: number, signal: AbortSignal): Promise<void> {
  // Imported lazily because only workerd has this module.
  const { connect } = await import("cloudflare:sockets");
  signal.throwIfAborted();
  const socket = connect({ hostname: host, port });
  const close = (): void => void socket.close().catch(() => {});
  signal.addEventListener("abort", close, { once: true });
  try {
    await socket.opened;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

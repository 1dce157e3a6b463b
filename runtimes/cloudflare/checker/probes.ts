// HTTP and TCP checks as a Worker can do them: by `fetch` and by the sockets of workerd. What they cannot do is refused when a
// check is registered (check-refusal.ts), rather than found critical for ever.
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest, TcpProbe } from "../../../src/platform.ts";

/** An alarm, as any other event, may send so many requests, redirects among them: 50 on Cloudflare's free plan. */
const SPENT = /too many subrequests/i;
const SPENT_REASON =
  "not run: Cloudflare allows no more requests in this alarm (50 on its free plan): with CHECKER_REGIONS checkers share them out";

/**
 * Both means of checks.
 * @param send the `fetch` that is used
 * @param spent is called when Cloudflare lets this event send nothing more: the check has then not run
 */
export function probes(
  send: (request: Request) => Promise<Response>,
  spent: () => void = () => {},
): { http: HttpProbe; tcp: TcpProbe } {
  const explained = <T>(run: Promise<T>): Promise<T> =>
    run.catch((error: unknown) => {
      if (!SPENT.test(String(error))) throw error;
      spent();
      throw new Error(SPENT_REASON);
    });
  return {
    http: { request: (asked) => followRedirects(asked, (each) => explained(sent(each, send))) },
    tcp: { connect: (...given) => explained(tcp.connect(...given)) },
  };
}

/**
 * Past Cloudflare's cache, which would answer for a service that is down. A Worker that is deployed with a compatibility date
 * before 2024-11-11 has no such option, and `Request` throws when it is given.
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
  return { status, reason, body: answer.body, location: answer.headers.get("location") };
}

const tcp: TcpProbe = {
  async connect(host, port) {
    // Loaded when it is needed: only workerd has it.
    const { connect } = await import("cloudflare:sockets");
    const socket = connect({ hostname: host, port });
    try {
      await socket.opened;
    } finally {
      void socket.close().catch(() => {});
    }
  },
};

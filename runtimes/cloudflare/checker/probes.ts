// HTTP and TCP checks in a Worker, using `fetch` and workerd's sockets. Unsupported checks are refused at registration
// (check-refusal.ts), so that they do not stay critical forever.
import { followRedirects, type Redirectable } from "../../../src/agent/local/probe-redirects.ts";
import type { HttpProbe, HttpProbeRequest, TcpProbe } from "../../../src/platform.ts";

/** Each event, including an alarm, has a subrequest limit: 50 on Cloudflare's free plan. Redirects count too. */
const SPENT = /too many subrequests/i;
const SPENT_REASON =
  "not run: Cloudflare allows no more requests in this alarm (50 on its free plan): set CHECKER_REGIONS to spread the checks over several objects";

/**
 * Creates the HTTP and TCP probes.
 * @param send the `fetch` to use
 * @param spent called when a check could not run because this event has reached its subrequest limit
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
  return { status, reason, body: answer.body, location: answer.headers.get("location") };
}

const tcp: TcpProbe = {
  async connect(host, port) {
    // Imported lazily because only workerd has this module.
    const { connect } = await import("cloudflare:sockets");
    const socket = connect({ hostname: host, port });
    try {
      await socket.opened;
    } finally {
      void socket.close().catch(() => {});
    }
  },
};

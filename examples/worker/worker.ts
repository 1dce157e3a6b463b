// A Cloudflare Worker that forwards each request to a healthy instance of "web". Nothing runs between requests, so
// requests refresh the instance list in the background.
//
// A deployed Worker cannot fetch from IP addresses, so instances need DNS names. Register the name as the service's
// address or, if other clients need an IP address there, as a tagged address:
// "TaggedAddresses": { "wan": { "Address": "web.example.com", "Port": 443 } }
import { type Client, createClient, NoInstanceError } from "proconsul/client";

interface Env {
  /** The datacenter's URL, such as "https://consul.example.com". */
  CONSUL_HTTP_ADDR: string;
  /** A secret: `wrangler secret put CONSUL_HTTP_TOKEN`. */
  CONSUL_HTTP_TOKEN?: string;
  /** The service to call. Default: "web". */
  SERVICE?: string;
}
interface Context {
  waitUntil(promise: Promise<unknown>): void;
}

// All requests in this isolate share one client, and therefore its cache.
let consul: Client | undefined;

export default {
  async fetch(request: Request, env: Env, context: Context): Promise<Response> {
    consul ??= createClient({ address: env.CONSUL_HTTP_ADDR, token: env.CONSUL_HTTP_TOKEN });
    const service = consul.discover(env.SERVICE ?? "web", { addressTag: "wan" });
    const { pathname, search } = new URL(request.url);
    try {
      return await service.fetch(pathname + search, {
        method: request.method,
        headers: request.headers,
        body: request.body,
        waitUntil: (promise) => context.waitUntil(promise),
      });
    } catch (error) {
      const status = error instanceof NoInstanceError ? 503 : 502;
      return new Response(`${String(error)}\n`, { status });
    }
  },
};

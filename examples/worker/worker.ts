// An app on Workers. It reaches its datacenter over the service binding CONSUL.
import { env, waitUntil } from "cloudflare:workers";
import { createClient, json, NoInstanceError } from "proconsul/client";

// All requests share this client and its cache. `waitUntil` lets it refresh the cache after a reply,
// and release a lock after a visitor has disconnected. With `addresses`, it retries calls that a
// deployment interrupts. The host is only a placeholder.
const consul = createClient({ fetch: env.CONSUL, addresses: ["localhost"], token: env.CONSUL_TOKEN, waitUntil });

export default {
  async fetch(request: Request): Promise<Response> {
    const { pathname, search } = new URL(request.url);

    if (pathname === "/register") {
      // The datacenter checks the URL from now on. Once is enough.
      await consul.registerUrl("api", env.API_URL, { checkPath: "/health" });
      return new Response("registered\n");
    }

    if (pathname === "/checkout") {
      const { value } = await consul.kv.follow("flags/new-checkout", json()).ready();
      return new Response(value === true ? "new checkout\n" : "old checkout\n");
    }

    if (pathname === "/report") {
      await using lock = await consul.lock("locks/report", { tryForMs: 1000 });
      if (lock === null) return new Response("somebody else is making the report\n", { status: 409 });
      const count = await consul.kv.entry("reports", json<number>()).update((before) => (before ?? 0) + 1);
      return new Response(`made report ${count}\n`);
    }

    try {
      // The visitor's cookies and credentials are for this app, so they are not passed on.
      const headers = [...request.headers].filter(([name]) => /^(accept|content-(type|encoding))$/.test(name));
      const { method, body } = request;
      return await consul.discover("api").fetch(pathname + search, { method, headers, body });
    } catch (error) {
      return new Response(`${String(error)}\n`, { status: error instanceof NoInstanceError ? 503 : 502 });
    }
  },
};

// The shop's front door, on Workers. It reads a flag, counts sales, and forwards the rest to the services.
import { Hono } from "hono";
import { json } from "proconsul/client";
import { createClient } from "proconsul/client/routing";
import { consul, proxy } from "proconsul/hono";

interface Env {
  CONSUL_HTTP_ADDR: string;
  CONSUL_HTTP_TOKEN?: string;
}

interface Sales {
  count: number;
  /** The number of the last sale that was counted, for each till. */
  last: Record<string, number>;
}

const app = new Hono();
app.use(consul((env: Env) => createClient({ address: env.CONSUL_HTTP_ADDR, token: env.CONSUL_HTTP_TOKEN })));

// These answer from memory, so they keep working while the datacenter is away.
app.all("/api/*", proxy("api", { prefix: "/api" }));
app.all("/jobs/*", proxy("jobs", { prefix: "/jobs" }));
app.get("/checkout", async (c) => {
  const { value } = await c.var.consul.kv.follow("shop/new-checkout", json<boolean>()).ready();
  return c.json({ checkout: value === true ? "new" : "old" });
});

// A write whose reply is lost may have been applied. So each till numbers its sales, and sends one again until it
// gets a 200. A number that was counted already changes nothing.
app.put("/tills/:till{[0-9]{1,3}}/sales/:number{[0-9]{1,15}}", async (c) => {
  const till = c.req.param("till");
  const number = Number(c.req.param("number"));
  const add = (before: Sales | null): Sales => {
    const { count, last } = before ?? { count: 0, last: {} };
    return number > (last[till] ?? 0) ? { count: count + 1, last: { ...last, [till]: number } } : { count, last };
  };
  try {
    const sales = c.var.consul.kv.entry("shop/sales", json<Sales>());
    const after = await sales.update(add, { signal: AbortSignal.timeout(10_000) });
    return c.json({ count: after?.count });
  } catch (error) {
    console.error(`sale ${number} of till ${till}: ${String(error)}`);
    return c.json({ error: "the sale may not be counted yet: send it again" }, 503);
  }
});

export default app;

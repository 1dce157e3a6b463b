// A Hono app on Workers, with a flag and a limited login. It calls a service whose machines have no public port.
import { type Context, Hono } from "hono";
import { hc } from "hono/client";
import { getSignedCookie, setSignedCookie } from "hono/cookie";
import { timingSafeEqual } from "hono/utils/buffer";
import { json, NoInstanceError } from "proconsul/client";
import { addressKey, consul, rateLimit } from "proconsul/hono";
import type { Api } from "./api.ts";

interface Env {
  /** The datacenter's Worker. */
  CONSUL: { fetch: typeof fetch };
  /** The private network. */
  MACHINES: { fetch: typeof fetch };
  CONSUL_TOKEN: string;
  PASSWORD: string;
  COOKIE_SECRET: string;
}

const app = new Hono<{ Bindings: Env }>();
app.use(
  consul((env: Env) => ({
    fetch: env.CONSUL,
    addresses: ["localhost"],
    token: env.CONSUL_TOKEN,
    network: env.MACHINES,
  })),
);

// The host is only a placeholder: each call goes to a healthy instance.
const api = (c: Context) => hc<Api>("http://api", { fetch: c.var.consul.discover("api").fetch });

app.get("/products", async (c) => {
  const { value: isOnSale } = await c.var.consul.kv.follow("shop/sale", json<boolean>()).ready();
  const reply = await api(c).products.$get();
  if (!reply.ok) throw new Error(`api answered ${reply.status}`);
  return c.json({ ...(await reply.json()), sale: isOnSale === true });
});

app.post(
  "/login",
  rateLimit({
    prefix: "shop/limits/login/",
    limit: 5,
    windowMs: 60_000,
    key: (c) => addressKey(c.req.header("CF-Connecting-IP")),
  }),
  async (c) => {
    const { password } = await c.req.parseBody();
    if (typeof password !== "string" || !(await timingSafeEqual(password, c.env.PASSWORD)))
      return c.text("wrong password\n", 401);
    const endsAt = String(Date.now() + 3_600_000);
    await setSignedCookie(c, "session", endsAt, c.env.COOKIE_SECRET, { httpOnly: true, secure: true, sameSite: "Lax" });
    return c.text("welcome\n");
  },
);

// An order passes over an instance that refuses the connection. One that may have arrived is never sent again.
app.post("/orders/:id{[\\w-]{1,64}}", async (c) => {
  const endsAt = Number(await getSignedCookie(c, c.env.COOKIE_SECRET, "session"));
  if (!(endsAt > Date.now())) return c.text("log in first\n", 401);
  const reply = await api(c).orders[":id"].$post({ param: { id: c.req.param("id") } });
  if (!reply.ok) throw new Error(`api answered ${reply.status}`);
  return c.json(await reply.json(), 201);
});

// The error may name a private address, so only the log gets it.
app.onError((error, c) => {
  console.error(`${c.req.method} ${c.req.path}: ${String(error)}`);
  return c.text("the shop has a problem\n", error instanceof NoInstanceError ? 503 : 502);
});

export default app;

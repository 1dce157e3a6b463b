// Somebody's Hono app with a datacenter inside: mounted under a path, and reached from the app's own code.
import { Hono } from "hono";
import { secureHeaders } from "hono/secure-headers";
import { api, type Bindings, datacenterFetch, serveDatacenter } from "../../../runtimes/cloudflare/library.ts";
import { consul } from "../../../runtimes/hono/index.ts";
import { createClient, text } from "../../../src/client/index.ts";

export { CheckerObject, DatacenterObject, ReplicaObject, WitnessObject } from "./harness.ts";

const app = new Hono<{ Bindings: Bindings }>();
app.onError((error, c) => c.text(error.message, 500));
// It changes the headers of every reply.
app.use(secureHeaders());
app.route("/ops/consul", api());
app.all("/plain/*", (c) => serveDatacenter(c.req.raw, c.env, "/plain/"));
// Its middleware reads the body, and hides the visitor's address as a service binding does.
app.use("/teams/*", async (c, next) => {
  c.req.raw = new Request(c.req.raw);
  c.req.raw.headers.delete("cf-connecting-ip");
  await c.req.text();
  c.header("X-Before", "1");
  await next();
});
app.basePath("/teams/:team").route("/consul", api({ guardedByApp: true }));
app.all("/misplaced/*", (c) => serveDatacenter(c.req.raw, c.env, "/mis"));
app.post("/own/:key", async (c) => {
  const { kv } = createClient({ fetch: datacenterFetch(c.env), token: c.req.query("as") });
  await kv.put(c.req.param("key"), "from the app");
  return c.text(new TextDecoder().decode((await kv.get(c.req.param("key"))).value?.Value ?? undefined));
});
app.get("/own-path", (c) => datacenterFetch(c.env)(`http://datacenter${c.req.query("path")}`));
// One client for all requests. Its clock is the last `?now=`.
let nowMs = 0;
const followers = consul<Bindings>((env) => ({ fetch: datacenterFetch(env), clock: { now: () => nowMs } }));
app.get("/followed", followers, async (c) => {
  nowMs = Number(c.req.query("now"));
  const values = [];
  for (const key of "xyz") values.push((await c.var.consul.kv.follow(key, text).ready()).value);
  return c.json([...values, (await c.var.consul.discover("consul").ready()).value.length]);
});
// A mistake: the app passes on its visitors' requests.
app.all("/v1/*", (c) => datacenterFetch(c.env)(c.req.raw));

export default app;

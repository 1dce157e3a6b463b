// The part of bench/hono.ts that runs in workerd, with the datacenter inside the app. One request runs one slice.
import { Hono } from "hono";
import { api, type Bindings, datacenterFetch, serveDatacenter } from "../../runtimes/cloudflare/library.ts";
import { createClient } from "../../src/client/index.ts";
import { type Load, loadOf, type Side } from "./sides.ts";

export { CheckerObject, DatacenterObject, ReplicaObject, WitnessObject } from "../../runtimes/cloudflare/library.ts";

let load: Load | undefined;

const app: Hono<{ Bindings: Bindings }> = new Hono();
app.onError((error, c) => c.text(error.message, 500));
app.get("/", async (c) => {
  const { env } = c;
  load ??= await loadOf(
    createClient({ fetch: datacenterFetch(env) }),
    api(),
    new Hono().all("/consul/*", ({ req }) => serveDatacenter(req.raw, env, "/consul")),
    env,
  );
  await load(c.req.query("side") as Side, Number(c.req.query("count")));
  return c.body(null);
});

export default app;

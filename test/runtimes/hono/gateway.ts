// The Hono app under test. The same app runs in memory, behind each runtime's own server and in workerd.
import { Hono } from "hono";
import { consul, proxy } from "../../../runtimes/hono/index.ts";
import { text } from "../../../src/client/index.ts";

/** It reads the agent's address from `env.CONSUL_HTTP_ADDR`, unless it is given one. */
export function gateway(address?: string): Hono {
  const app = new Hono();
  const errors: string[] = [];
  const onError = (error: unknown) => void errors.push(String(error));
  app.use(consul((env) => ({ address: address ?? env.CONSUL_HTTP_ADDR })));
  app.use((c, next) => {
    c.header("x-middleware", "kept");
    return next();
  });
  app.get("/errors", (c) => c.json(errors.splice(0)));
  app.get("/flag", (c) => c.text(c.var.consul.kv.follow("flag", text, { freshMs: 10 }).lookup().value ?? "unknown"));
  app.all("/api/*", proxy("based", { prefix: "/api", onError }));
  app.all("/whole/*", proxy("plain", { onError }));
  app.all("/slow/*", proxy("slow", { prefix: "/slow", timeoutMs: 100, retries: 0, onError }));
  app.all("/unknown/*", proxy("plain", { discover: { datacenter: "nowhere", background: false }, onError }));
  app.all("/to/:service/*", (c, next) =>
    proxy(c.req.param("service"), { prefix: "/to/:service", discover: { zone: "near" }, onError })(c, next),
  );
  app.post("/read/:as/*", async (c, next) => {
    await c.req[c.req.param("as") as "json" | "formData"]();
    await next();
  });
  const sign = (headers: Headers) => headers.set("authorization", "the gateway");
  app.post("/read/*", proxy("plain", { prefix: "/read/:as", headers: sign, onError }));
  return app;
}

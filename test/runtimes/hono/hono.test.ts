// The app runs in memory here. test/system/package/app-entries.ts runs suite.ts behind each runtime's real server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { consul, proxy } from "../../../runtimes/hono/index.ts";
import { mayClimb, publicLocation, splitPath } from "../../../runtimes/hono/paths.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { text } from "../../../src/client/index.ts";

test("the Hono middleware passes background refreshes to each request's own waitUntil", async () => {
  await using agent = await startTestAgent();
  const options = { background: false, freshMs: 0 };
  const app = new Hono().use(consul(agent.client)).get("/:key", (c) => {
    const key = c.req.param("key");
    c.var.consul.kv.follow(key, text, options).lookup();
    c.var.consul.kv.followTree(key, text, options).lookup();
    c.var.consul.discover(key, options).lookup();
    return c.text("ok");
  });
  for (const path of ["/a", "/b"]) {
    const context = {
      kept: [] as Promise<unknown>[],
      waitUntil(promise: Promise<unknown>) {
        this.kept.push(promise);
      },
    };
    await app.request(path, {}, {}, context as never);
    assert.equal((await Promise.all(context.kept)).length, 3);
  }
  assert.equal((await app.request("/c")).status, 200);
});

test("the Hono middleware builds its options from the environment only once", async () => {
  await using agent = await startTestAgent();
  let calls = 0;
  const app = new Hono()
    .use(consul((env: { CONSUL: typeof agent }) => ((calls += 1), { fetch: env.CONSUL })))
    .get("/", async (c) => c.json(await c.var.consul.kv.put("a", "1")));
  for (let count = 0; count < 2; count += 1)
    assert.equal(await (await app.request("/", {}, { CONSUL: agent })).json(), true);
  assert.equal(calls, 1);
});

test("the Hono proxy calls a service through a binding, and passes a compressed body through unchanged", async () => {
  await using agent = await startTestAgent();
  await agent.client.agent.registerService({ Name: "api", Address: "api.invalid", Port: 443 });
  const fetch = async (url: string, init: RequestInit) =>
    new Response(`${url} ${await new Response(init.body).text()}`, { headers: { "content-encoding": "gzip" } });
  const app = new Hono().use(consul(agent.client)).all("*", proxy("api", { prefix: "/api", discover: { fetch } }));
  const response = await app.request("/api/a?b", { method: "POST", body: "text" });
  assert.equal(response.headers.get("content-encoding"), "gzip");
  assert.equal(await response.text(), "https://api.invalid:443/a?b text");
  assert.equal((await app.request("/api@other.invalid/")).status, 404);
});

test("the Hono proxy reports an error if the consul middleware is missing", async () => {
  const app = new Hono().all("*", proxy("api")).onError((error, c) => c.text(error.message, 500));
  assert.match(await (await app.request("/")).text(), /app\.use\(consul\(\)\)/);
});

test("the Hono proxy detects a .. path segment in any encoding", () => {
  for (const path of ["/..", "/a/%2E./b", "/..%2fa", "/a%5c..%5cb", "/..;x/a", "/%25%32%65%252e/", "/..%20/", "/..?a"])
    assert.equal(mayClimb(`http://host${path}`), true, path);
  for (const path of ["/", "/a..b", "/..a", "/.../a", "/./a", "/a?b=/../", "/100%25", "/%zz"])
    assert.equal(mayClimb(`http://host${path}`), false, path);
});

test("the Hono proxy's prefix matches whole path segments in any encoding", () => {
  assert.deepEqual(splitPath("/%61pi/a%2Fb", "/api/"), { prefix: "/%61pi", rest: "/a%2Fb" });
  assert.deepEqual(splitPath("/shops/7", "/shops/:shop"), { prefix: "/shops/7", rest: "/" });
  assert.equal(splitPath("/shops", "/shops/:shop"), null);
  assert.equal(splitPath("/apis", "/api"), null);
});

test("the Hono proxy never rewrites a redirect to point at another host", () => {
  const location = publicLocation("http://service//other.invalid/", "http://service/a", { prefix: "", rest: "/a" });
  assert.equal(new URL(location, "https://shop.example/a").host, "shop.example");
});

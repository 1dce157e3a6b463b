// The rate limiter as middleware, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Context, type Handler, Hono } from "hono";
import { cors } from "hono/cors";
import { HTTPException } from "hono/http-exception";
import { languageDetector } from "hono/language";
import { consul, rateLimit } from "../../../runtimes/hono/index.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { FakeClock } from "../../client/fake-clock.ts";

const LIMITS = { limit: 5, windowMs: 600_000, timeoutMs: 20_000 };
/** Its clock stands still, so a window that it has begun stays whole. */
const limited = (prefix: string, limit: number, more = {}) =>
  rateLimit({ ...LIMITS, prefix, limit, key: (c) => c.req.query("user"), clock: new FakeClock(Date.now()), ...more });
const quotaOf = ({ status, headers }: Response) => `${status} ${headers.get("RateLimit")}`;
const ok: Handler = (c) => c.text("ok");

test("the middleware sends the standard headers with any reply, and fails without a name or a client", async () => {
  await using agent = await startTestAgent();
  const app = new Hono()
    .onError((error, c) => c.text(error.message, 500))
    .get("/early", limited("a/", 1))
    .use(consul(agent.client))
    .get("/own", limited("b/", 1, { refuse: () => Response.redirect("https://example.com/", 303) }), ok)
    .get("/json", limited("f/", 1, { refuse: (c: Context) => c.json({ error: "slow down" }) }), ok)
    .get("/thrown", limited("e/", 1, { refuse: () => Promise.reject(new Error("no")) }), ok)
    .get("/", limited("c/", 9), limited("d/", 1), () => Response.redirect("https://example.com/"));

  const passed = await app.request("/?user=ada");
  assert.equal(passed.headers.get("RateLimit-Policy"), '"c/";q=9;w=600, "d/";q=1;w=600');
  assert.equal(quotaOf(passed), '302 "c/";r=8;t=600;a=8;w=600, "d/";r=0;t=600;a=0;w=600');
  assert.equal(passed.headers.get("Retry-After"), null);
  for (const path of ["/own", "/json", "/thrown"]) await app.request(`${path}?user=ada`);
  for (const [path, status] of Object.entries({ "/": 429, "/own": 303, "/json": 429, "/thrown": 500 })) {
    const refused = await app.request(`${path}?user=ada`);
    assert.match(quotaOf(refused), new RegExp(`^${status} .*;r=0;t=600;a=0;w=600$`));
    assert.equal(refused.headers.get("Retry-After"), "600");
  }
  assert.match(await (await app.request("/")).text(), /gave no name/);
  assert.match(await (await app.request("/early?user=ada")).text(), /needs a client/);
});

test("it only adds its headers, whatever comes before and after it", async () => {
  await using agent = await startTestAgent();
  const cookies = ["session=1", "other=2"].map((each): [string, string] => ["Set-Cookie", each]);
  const signedIn = () => new Response("in", { headers: [...cookies, ["Cache-Control", "no-store"]] });
  const constant = new Response(null, { status: 204 });
  const handlers: Record<string, Handler> = {
    signedIn,
    json: (c) => c.json({}, 201, { "Cache-Control": "no-store", "Set-Cookie": "session=1" }),
    redirect: () => Response.redirect("https://example.com/"),
    fetched: () => fetch("data:text/csv,a"),
    blob: () => new Response(new Blob(["a"], { type: "text/csv" })),
    constant: () => constant,
    error: () => Promise.reject(new Error("broken")),
    exception: () => Promise.reject(new HTTPException(401, { res: signedIn() })),
    missing: (c) => c.notFound(),
  };
  const languages = languageDetector({ supportedLanguages: ["en", "de"], fallbackLanguage: "en" });
  const cached: Handler = (c, next) => (c.header("Cache-Control", "public"), next());
  for (const before of [[], [languages, cached], [cors()]])
    for (const [name, handler] of Object.entries(handlers)) {
      const replyWith = async (limiters: Handler[]) => {
        const app = new Hono().onError((error, c) =>
          error instanceof HTTPException ? error.getResponse() : c.text(error.message, 500),
        );
        for (const each of [consul(agent.client), ...before, ...limiters]) app.use(each);
        const reply = await app.get("/", handler).request("/?user=ada&lang=de");
        const headers = [...reply.headers].filter(([header]) => !header.startsWith("ratelimit"));
        const policies = reply.headers.get("RateLimit-Policy");
        return { status: reply.status, headers, body: await reply.text(), policies };
      };
      const policies = '"a/";q=99;w=600, "b/";q=99;w=600';
      const limitedReply = await replyWith([limited("a/", 99), limited("b/", 99)]);
      assert.deepEqual(limitedReply, { ...(await replyWith([])), policies }, name);
    }
});

test("the reply that opens a WebSocket is left as it is", async () => {
  await using agent = await startTestAgent();
  // Only a server can make a real one.
  const upgrade = Object.defineProperty(new Response(), "status", { value: 101 });
  const app = new Hono().use(consul(agent.client)).get("/", limited("a/", 1), () => upgrade);
  assert.equal(await app.request("/?user=ada"), upgrade);
  assert.equal((await app.request("/?user=ada")).status, 429);
});

test("each limiter has its own policy, which stands in a header once", async () => {
  await using agent = await startTestAgent();
  const twice = limited("twice/", 5);
  const all = [twice, limited('ü"/', 5), limited("c/", 5, { policy: 'a "b"' }), twice];
  const app = new Hono().use(consul(agent.client), ...all).get("/", ok);
  const { headers } = await app.request("/?user=ada");
  assert.equal(headers.get("RateLimit-Policy"), '"twice/";q=5;w=600, "%C3%BC%22/";q=5;w=600, "a \\"b\\"";q=5;w=600');
  assert.match(headers.get("RateLimit")!, /^"twice\/";r=3;t=600;a=3;w=600;c=2, /);
  for (const policy of ["", "ü", "a\n", 1]) assert.throws(() => limited("a/", 1, { policy }), /policy/);
  for (const cost of [-1, 0.5, "1"]) assert.throws(() => limited("a/", 1, { cost }), /cost/);
});

test("a request brings its own cost and limit", async () => {
  await using agent = await startTestAgent();
  const plans = { free: 5, paid: 20 };
  const given = { limit: async (c) => plans[c.req.query("plan")], cost: (c) => Number(c.req.query("cost")) };
  const app = new Hono()
    .onError((error, c) => c.text(error.message, 500))
    .use(consul(agent.client))
    .get("/", limited("a/", 1, given), ok);
  const send = async (plan: string, cost: unknown) => app.request(`/?user=ada&plan=${plan}&cost=${cost}`);
  assert.equal(quotaOf(await send("free", 3)), '200 "a/";r=2;t=600;a=2;w=600;c=3');
  assert.equal(quotaOf(await send("free", 3)), '429 "a/";r=2;t=600;a=2;w=600;c=3');
  const paid = await send("paid", 3);
  assert.equal(quotaOf(paid), '200 "a/";r=14;t=600;a=14;w=600;c=3');
  assert.equal(paid.headers.get("RateLimit-Policy"), '"a/";q=20;w=600');
  assert.match(await (await send("gold", 1)).text(), /limit .* gave no number/);
  assert.match(await (await send("free", "x")).text(), /cost must be a whole number/);
});

test("a handler resets, peeks and hits, and the headers say what is left afterwards", async () => {
  await using agent = await startTestAgent();
  const logins = limited("a/", 3);
  const app = new Hono()
    .use(consul(agent.client))
    .get("/wrong", logins, (c) => c.text("no", 401))
    .get("/right", logins, async (c) => c.json(await logins.reset(c)))
    .get("/more", logins, async (c) => c.json((await logins.hit(c, { cost: 2 })).allowed))
    .get("/left", async (c) => c.json((await logins.peek(c)).remaining))
    .get("/unlock", logins, async (c) => c.json(await logins.reset(c, { name: "ada" })));
  const send = async (path: string, user = "ada") => app.request(`${path}?user=${user}`);
  await send("/wrong");
  assert.equal(quotaOf(await send("/wrong")), '401 "a/";r=1;t=600;a=1;w=600');
  assert.equal(await (await send("/left")).json(), 1);
  assert.equal(quotaOf(await send("/right")), '200 "a/";r=3;t=600;a=3;w=600');
  assert.equal(quotaOf(await send("/more")), '200 "a/";r=0;t=600;a=0;w=600;c=3');
  assert.equal((await send("/right")).status, 429);
  assert.equal(quotaOf(await send("/unlock", "admin")), '200 "a/";r=2;t=600;a=2;w=600');
  assert.equal(await (await send("/left")).json(), 3);
});

test("after a deployment with other settings, the headers agree with the stored counter", async () => {
  await using agent = await startTestAgent();
  const appWith = (limiter: Handler) => new Hono().use(consul(agent.client)).get("/", limiter, ok);
  await appWith(limited("a/", 1, { windowMs: 86_400_000 })).request("/?user=ada");
  const refused = await appWith(limited("a/", 1)).request("/?user=ada");
  assert.equal(quotaOf(refused), '429 "a/";r=0;t=600;a=0;w=600');
  const [counter] = (await agent.client.kv.list("a/")).value;
  assert.ok(Date.parse(counter!.ExpiresAt!) <= Date.now() + 600_000);
  assert.match(quotaOf(await appWith(limited("a/", 3)).request("/?user=ada")), /^200 "a\/";r=1;/);
});

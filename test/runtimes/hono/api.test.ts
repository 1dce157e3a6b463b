// An embedded agent's API, mounted in a Hono app.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { Hono } from "hono";
import { compress } from "hono/compress";
import { setCookie } from "hono/cookie";
import { api } from "../../../runtimes/hono/index.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { serve } from "./serve.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { startAgent } = (await import(
  `../../../runtimes/${runtime}/index.ts`
)) as typeof import("../../../runtimes/node/index.ts");

const dir = temporaryDir();
after(() => dir.remove());

const ROOT = "0b7d1c52-52c5-4f0e-9d0b-3a1f6c1e7a01";
const DENYING = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };
const GUARDED = { guardedByApp: true };
let agents = 0;
const start = (config: Record<string, unknown> = {}, flags: string[] = []) =>
  startAgent({ dataDir: join(dir.path, String(++agents)), config: { log_level: "error", ...config }, flags });
const said = async (asked: Response | Promise<Response>) => `${(await asked).status} ${await (await asked).text()}`;
const put = (body: BodyInit, headers: Record<string, string> = {}) =>
  ({ method: "PUT", body, headers, duplex: "half" }) as RequestInit;
/** What Deno's server would pass for a visitor. */
const from = (hostname: string) => ({ remoteAddr: { hostname } });

test("api refuses an agent that would let every visitor in, unless the app guards it", async () => {
  for (const acl of [{}, { ...DENYING, default_policy: "allow" }, { ...DENYING, down_policy: "allow" }]) {
    await using agent = await start({ acl });
    assert.throws(() => api(agent), /default_policy = "deny".*guardedByApp: true/);
    assert.throws(() => api(agent, { guardedByApp: "false" as never }), /guardedByApp/);
    assert.equal(await said(api(agent, GUARDED).request("/v1/catalog/datacenters")), '200 ["dc1"]');
  }
  assert.throws(() => api(Promise.resolve() as never), /await startAgent/);
});

test("what middleware sets before and after a reply reaches the visitor, once", async () => {
  await using agent = await start();
  for (const readsReply of [false, true]) {
    const app = new Hono()
      .use(async (c, next) => {
        if (readsReply) void c.res;
        setCookie(c, "before", "1");
        c.header("X-Before", "1");
        await next();
        setCookie(c, "after", "2");
      })
      .route("/consul", api(agent, GUARDED));
    for (const init of [put("1"), {}, {}]) {
      const { headers } = await app.request("/consul/v1/kv/a", init);
      assert.deepEqual(headers.getSetCookie(), ["before=1; Path=/", "after=2; Path=/"]);
      assert.deepEqual([headers.get("X-Before"), headers.get("Content-Type")], ["1", "application/json"]);
    }
  }
});

test("compress does not hold back the lines of an endless reply", async () => {
  await using agent = await start();
  const app = new Hono().use(compress()).route("/", api(agent, GUARDED));
  const { headers, body } = await app.request("/v1/agent/monitor", { headers: { "Accept-Encoding": "gzip" } });
  await body!.cancel();
  assert.equal(headers.get("Content-Encoding"), null);
});

test("a reload neither opens a mounted agent nor lends its new default token", async () => {
  const file = join(dir.path, "reloaded.json");
  writeFileSync(file, JSON.stringify({ acl: DENYING }));
  await using agent = await start({}, [`-config-file=${file}`]);
  const app = api(agent);
  writeFileSync(file, JSON.stringify({ acl: { ...DENYING, default_policy: "allow", tokens: { default: ROOT } } }));
  await agent.fetch("/v1/agent/reload", put("", { "x-consul-token": ROOT }));
  assert.equal(await said(agent.fetch("/v1/kv/a", put("1"))), "200 true");
  assert.match(await said(app.request("/v1/kv/a")), /^403 /);
});

test("a visitor has only its own token, also in a cached read, a transaction and a stream", async () => {
  await using agent = await start({ acl: { ...DENYING, tokens: { initial_management: ROOT, default: ROOT } } });
  const app = new Hono().route("/consul", api(agent));
  await agent.client.kv.put("a", "secret");
  assert.equal(await said(agent.fetch("/v1/kv/a?raw")), "200 secret");
  const ask = (path: string, init?: RequestInit) => said(app.request(`/consul/v1/${path}`, init));
  for (const headers of [{}, { "x-consul-token": "" }, { authorization: "Basic YTpi" }, { authorization: "Bearer " }])
    for (const path of ["kv/a?raw", "kv/a?raw&token=", "watch/kv/a"])
      assert.match(await ask(path, { headers }), /^403 /, path);
  assert.match(await ask("txn", put('[{"KV":{"Verb":"set","Key":"a"}}]')), /Permission denied/);
  assert.equal(await ask(`kv/a?raw&token=${ROOT}`), "200 secret");
  for (const headers of [{ "x-consul-token": ROOT }, { authorization: `Bearer ${ROOT}` }])
    assert.equal(await ask("kv/a?raw", { headers }), "200 secret");
});

test("a visitor's address comes from its connection, and an unknown one is not trusted", async () => {
  await using agent = await start({ http_config: { allow_write_http_from: ["127.0.0.0/8"] } });
  const app = api(agent, GUARDED);
  await using server = await serve(app);
  assert.equal(await said(fetch(`${server.base}/v1/kv/a`, put("1", { "x-forwarded-for": "192.0.2.1" }))), "200 true");
  assert.equal(await said(app.request("/v1/kv/a", put("1"), { server: from("::ffff:127.0.0.1") })), "200 true");
  const forged = { "x-forwarded-for": "127.0.0.1", "x-real-ip": "127.0.0.1", "cf-connecting-ip": "127.0.0.1" };
  for (const env of [undefined, {}, from("192.0.2.1"), { requestIP: () => null }])
    assert.equal(await said(app.request("/v1/kv/a", put("1", forged), env)), "403 Access is restricted");
  // It may be a browser on this machine, whose page has pointed its own name at loopback.
  const page = (host: string, env?: object) =>
    said(app.request(`http://${host}/v1/kv/a?raw`, { headers: { "sec-fetch-site": "same-origin" } }, env));
  assert.match(await page("shop.example"), /^403 Host header refused/);
  assert.deepEqual([await page("localhost"), await page("shop.example", from("192.0.2.1"))], ["200 1", "200 1"]);
});

test("each address may hold only so many requests, and unknown visitors share their places", async () => {
  await using agent = await start({ limits: { http_max_conns_per_client: 1 } });
  const app = api(agent, GUARDED);
  const held = await app.request("/v1/watch/kv/a");
  const status = async (env?: object) => (await app.request("/v1/kv/b", {}, env)).status;
  assert.deepEqual([await status(), await status(from("192.0.2.1"))], [429, 404]);
  await held.body?.cancel();
  assert.equal(await status(), 404);
});

test("redirects and the web UI keep the prefix, whatever it consists of", async () => {
  await using agent = await start({ ui_config: { enabled: true } });
  const mounted = api(agent, GUARDED);
  const apps: [string, Pick<Hono, "fetch">][] = [
    ["", mounted],
    ["/consul", new Hono().route("/consul", mounted)],
    ["/v1", new Hono({ strict: false }).route("/v1/", mounted)],
    ["/%63onsul", new Hono().route("/consul", mounted)],
    ["/teams/%C3%A4%2Fb/ui", new Hono().basePath("/teams/:team").route("/ui", mounted)],
    ["/a/7/c", new Hono().route("/a", new Hono().route("/:id{[0-9]+}/c", mounted))],
  ];
  for (const [prefix, app] of apps) {
    await using server = await serve(app);
    const base = server.base + prefix;
    const written = await fetch(`${base}/v1/kv//a%20%25%2Fb/?flags=1`, put(base));
    assert.deepEqual([written.url, await written.text()], [`${base}/v1/kv/a%20%25%2Fb/?flags=1`, "true"]);
    assert.equal(await said(agent.fetch("/v1/kv/a%20%25/b/?raw")), `200 ${base}`);
    for (const path of ["", "/", "/ui"]) {
      const page = await fetch(base + path);
      assert.equal(page.url, `${base}/ui/`);
      const script = new URL(/src="([^"]+)"/.exec(await page.text())?.[1] ?? "", page.url);
      assert.ok(script.href.startsWith(`${base}/ui/page-`));
      assert.match(await said(fetch(script)), /^200 /);
    }
    for (const path of ["/v1/kv/%ff", "/v1/kv/a%0Ab"]) assert.match(await said(fetch(base + path)), /^400 Invalid URL/);
  }
  const anywhere = new Hono().route("/:any{.+}/consul", mounted);
  assert.equal((await anywhere.request("http://localhost//other.invalid/consul")).headers.get("location"), null);
});

test("middleware may read the body first, and add headers that only its own visitor gets", async () => {
  await using agent = await start({ http_config: { response_headers: { Vary: "Cookie" } } });
  const app = new Hono()
    .onError((error, c) => c.text(error.message, 500))
    .use(async (c, next) => {
      const how = c.req.header("x-read");
      if (how !== undefined) await (how === "raw" ? c.req.raw.text() : c.req[how as "json"]());
      await next();
      if (how !== undefined) c.res.headers.append("set-cookie", `read=${how}`);
    })
    .route("/consul", api(agent, GUARDED));
  await using server = await serve(app);
  const url = `${server.base}/consul/v1/kv/a`;
  const type = { json: "application/json", formData: "application/x-www-form-urlencoded" };
  for (const how of ["json", "text", "formData", "arrayBuffer"]) {
    const body = `{ "ä":  "${how}" }`;
    const response = await fetch(
      url,
      put(body, { "x-read": how, "content-type": type[how as "json"] ?? "text/plain" }),
    );
    assert.deepEqual([await response.text(), response.headers.getSetCookie()], ["true", [`read=${how}`]]);
    assert.equal(response.headers.get("vary"), "Accept-Encoding, Cookie");
    assert.equal(await said(fetch(`${url}?raw`)), `200 ${body}`);
  }
  for (const how of ["raw", "text"]) {
    const headers = { "x-read": how, "content-type": "text/plain" };
    assert.match(await said(fetch(url, put(Uint8Array.of(255), headers))), /^500 .*c\.req\.arrayBuffer\(\)/);
  }
});

test("a body over the limit is refused, with or without a length, read or unread", async () => {
  await using agent = await start({ limits: { kv_max_value_size: 100 } });
  const app = new Hono()
    .use("/read/*", (c, next) => c.req.arrayBuffer().then(next))
    .route("/:how", api(agent, GUARDED));
  await using server = await serve(app);
  for (const how of ["read", "unread"])
    for (const [length, status] of [[100, /^200/] as const, [101, /^413/] as const])
      for (const body of [
        "x".repeat(length),
        new Blob(["x".repeat(length)]).stream().pipeThrough(new TransformStream()),
      ])
        assert.match(await said(fetch(`${server.base}/${how}/v1/kv/a`, put(body))), status);
  assert.match(await said(app.request("/unread/v1/kv/a", put("x".repeat(101), { "content-length": "1" }))), /^413/);
});

/** An app whose middleware counts the requests that have no reply yet. */
function counting(mounted: Hono): { app: Hono; open: () => number } {
  let open = 0;
  const app = new Hono().use(async (_, next) => {
    open += 1;
    await next();
    open -= 1;
  });
  return { app: app.route("/", mounted), open: () => open };
}

test("a blocking query and a stream get a change, and give their places back when the visitor leaves", async () => {
  await using agent = await start({ limits: { http_max_conns_per_client: 2 } });
  const { app, open } = counting(api(agent, GUARDED));
  await using server = await serve(app);
  const ask = (path: string, signal?: AbortSignal) => fetch(`${server.base}/v1/${path}`, { signal: signal ?? null });
  const next = async () => `kv/a?raw&index=${(await agent.client.kv.get("a")).index}`;
  await agent.client.kv.put("a", "first");
  const leaving = new AbortController();
  const { body } = await ask("watch/kv/a", leaving.signal);
  const blocked = said(ask(await next()));
  await eventually("the query waits", () => open() === 1);
  await agent.client.kv.put("a", "second");
  assert.equal(await blocked, "200 second");
  let streamed = "";
  for await (const chunk of body!.values({ preventCancel: true }))
    if ((streamed += new TextDecoder().decode(chunk)).includes(btoa("second"))) break;
  assert.ok(streamed.includes(btoa("second")));

  const abandoned = assert.rejects(ask(await next(), leaving.signal));
  await eventually("the query waits", () => open() === 1);
  assert.match(await said(ask("kv/a")), /^429/);
  leaving.abort();
  await abandoned;
  await eventually("the middleware goes on", () => open() === 0);
  await eventually("both places are free", async () => {
    const both = await Promise.all([1, 2].map(async () => said(ask(`${await next()}&wait=200ms`))));
    return both.every((each) => each === "200 second");
  });
});

test("Bun's idle timeout is lifted for a request that waits, and for no other", async () => {
  await using agent = await start();
  const app = api(agent, GUARDED);
  const lifted: string[] = [];
  const env = { requestIP: () => null, timeout: ({ url }: Request) => lifted.push(new URL(url).pathname) };
  await app.request("/v1/kv/written", put("1"), env);
  await app.request(`/v1/kv/blocked?index=${(await agent.client.kv.get("blocked")).index}&wait=1ms`, {}, env);
  await (await app.request("/v1/watch/kv/a", {}, env)).body?.cancel();
  assert.deepEqual([...new Set(lifted)], ["/v1/kv/blocked", "/v1/watch/kv/a"]);
});

test("closing the agent ends blocking queries and streams, and finishes a write that has begun", async () => {
  const agent = await start();
  const { app, open } = counting(api(agent, GUARDED));
  const stream = await app.request("/v1/watch/kv/a");
  const blocked = said(app.request(`/v1/kv/a?index=${(await agent.client.kv.get("a")).index}`));
  const upload = new TransformStream();
  const written = said(app.request("/v1/kv/b", put(upload.readable)));
  await eventually("both have begun", () => open() === 2);
  const closing = agent.close();
  assert.match(await blocked, /^503 .*shutting down/);
  await stream.text();
  assert.match(await said(app.request("/v1/kv/a")), /^503 /);
  await upload.writable.close();
  assert.equal(await written, "200 true");
  await closing;
});

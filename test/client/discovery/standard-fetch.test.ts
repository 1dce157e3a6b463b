// A service's `fetch` with each form of input.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { hc } from "hono/client";
import { consul, proxy } from "../../../runtimes/hono/index.ts";
import { isStream } from "../../../src/client/call-fetch.ts";
import { createClient } from "../../../src/client/index.ts";
import { CLIENTS, recorded } from "./recorded.ts";

const encoded = (text: string): Uint8Array => new TextEncoder().encode(text);
const post = (body: BodyInit, init: RequestInit = {}): Request =>
  new Request("http://api/orders", { method: "POST", body, duplex: "half", ...init } as RequestInit);
const refusal = (): Promise<never> => Promise.reject(new Error("ProxyError: connection_refused"));

for (const [kind, create] of CLIENTS) {
  test(`${kind} client: an unbound fetch takes the path and query of a string, a URL or a Request`, async () => {
    await using it = await recorded(create);
    const { fetch } = await it.service("http://10.0.0.1:8080/v2");
    const url = "https://other.example:9/a%20b?c=d#e";
    const rows: [string | URL | Request, string][] = [
      [url, "/a%20b?c=d"],
      [new URL(url), "/a%20b?c=d"],
      [new Request(url), "/a%20b?c=d"],
      ["HTTP://api", "/"],
      ["http://api//x", "//x"],
      ["//x/y", "//x/y"],
      ["/http://x/y", "/http://x/y"],
      ["users:search?next=http://x", "/users:search?next=http://x"],
    ];
    for (const [input, path] of rows) {
      await fetch(input);
      assert.deepEqual(it.taken(), [`network http://10.0.0.1:8080/v2${path}`]);
    }
    for (const input of [undefined, null, 7, {}, "http://"])
      await assert.rejects(fetch(input as never), /needs a path, a valid URL or a Request/);
  });

  test(`${kind} client: a Request may stand for the options`, async () => {
    await using it = await recorded(create);
    const { fetch } = await it.service("10.0.0.1");
    for (const input of ["/x", new URL("http://api/x"), new Request("http://api/x")]) {
      await fetch(input, post(encoded("abc") as BodyInit, { headers: { cookie: "z=1" } }));
      const { url, init, body } = it.calls.pop()!;
      const cookie = new Headers(init.headers).get("cookie");
      assert.deepEqual([url, init.method, cookie, body], ["http://10.0.0.1:8080/x", "POST", "z=1", "abc"]);
    }
  });

  test(`${kind} client: a Request gives its method, headers, body and signal, and options override them`, async () => {
    await using it = await recorded(create);
    const { fetch } = await it.service("10.0.0.1");
    const seen = async (request: Request, given?: RequestInit): Promise<unknown[]> => {
      await fetch(request, given);
      const { init, body } = it.calls.pop()!;
      return [init.method, Object.fromEntries(new Headers(init.headers)), body];
    };
    const headers = { a: "1", "content-type": "text/csv" };
    const received = () => post("one", { headers: { ...headers, host: "shop.example", "content-length": "3" } });
    assert.deepEqual(await seen(received()), ["POST", headers, "one"]);
    assert.deepEqual(await seen(received(), { method: undefined, body: null }), ["POST", headers, "one"]);
    assert.deepEqual(await seen(received(), { body: "longer" }), ["POST", headers, "longer"]);
    assert.deepEqual(await seen(received(), { method: "PUT", headers: { b: "2" } }), ["PUT", { b: "2" }, "one"]);

    const used = received();
    await used.text();
    await assert.rejects(fetch(used), /has been read: pass a clone/);

    const leaving = new AbortController();
    const request = new Request("http://api/", { signal: leaving.signal });
    it.answer = () => (leaving.abort(new Error("left")), new Promise(() => {}));
    await assert.rejects(fetch(request), /left/);
    it.answer = ({ url }) => new Response(null, url.endsWith("/") ? { status: 302, headers: { location: "/b" } } : {});
    assert.equal((await fetch(request, { signal: null })).status, 200);
    assert.equal((await fetch(new Request("http://api/", { redirect: "manual" }))).status, 302);
  });

  test(`${kind} client: a Request's body of up to 64 KiB goes to the next instance too`, async () => {
    await using it = await recorded(create);
    it.answer = ({ body }) => (it.calls.length === 1 ? refusal() : new Response(body));
    const call = async (request: Request): Promise<string> => {
      it.calls.length = 0;
      return (await (await it.service("10.0.0.1", "10.0.0.2")).fetch(request)).text();
    };
    const full = "x".repeat(64 * 1024);
    assert.equal(await call(post(full)), full);
    assert.equal(await call(post(full, { headers: { "content-length": `${full.length}` } })), full);
    assert.equal(await call(post(new Blob(["a", "b"]))), "ab");
    assert.equal(await call(post("")), "");
    const form = new FormData();
    form.set("name", "value");
    assert.match(await call(post(form)), /name="name"\r\n\r\nvalue/);
    assert.match(new Headers(it.calls[1]!.init.headers).get("content-type")!, /^multipart\/form-data; boundary=/);

    for (const headers of [{}, { "content-length": `${full.length + 1}` }] as Record<string, string>[]) {
      await assert.rejects(call(post(`${full}y`, { headers })), /connection_refused/);
      assert.deepEqual(
        it.calls.map(({ init, body }) => [isStream(init.body), body]),
        [[true, `${full}y`]],
      );
    }
  });

  test(`${kind} client: Hono's hc calls a service, with its types`, async () => {
    await using it = await recorded(create);
    const app = new Hono().post("/users/:id", (c) => c.json({ id: c.req.param("id"), by: c.req.header("by") }));
    it.answer = ({ url, init }) => app.request(url, init);
    const api = hc<typeof app>("http://api", { fetch: (await it.service("10.0.0.1")).fetch });
    const response = await api.users[":id"].$post({ param: { id: "7" } }, { headers: { by: "me" } });
    const user: { id: string } = await response.json();
    assert.deepEqual(user, { id: "7", by: "me" });
    assert.deepEqual(it.taken(), ["network http://10.0.0.1:8080/users/7"]);
  });
}

test("a Request's body that is still being written is streamed, and loses no piece", async () => {
  await using it = await recorded(createClient);
  it.readsBodies = false;
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  void writer.write(encoded("a"));
  void writer.write(encoded("b"));
  it.answer = ({ init }) => {
    void writer.write(encoded("c"));
    void writer.write(encoded("d"));
    void writer.close();
    return new Response(init.body);
  };
  assert.equal(await (await (await it.service("10.0.0.1")).fetch(post(readable))).text(), "abcd");
});

test("a Request's body that never comes, or breaks off, fails the call before any instance is tried", async () => {
  await using it = await recorded(createClient);
  const { fetch } = await it.service("10.0.0.1");
  await assert.rejects(fetch(post(new ReadableStream()), { timeoutMs: 1 }), { name: "TimeoutError" });
  const leaving = new AbortController();
  const waiting = fetch(post(new ReadableStream(), { signal: leaving.signal }));
  leaving.abort(new Error("left"));
  await assert.rejects(waiting, /left/);
  const broken = new ReadableStream({
    start: (controller) => controller.enqueue(encoded("half")),
    pull: (controller) => controller.error(new Error("cut off")),
  });
  await assert.rejects(fetch(post(broken)), /cut off/);
  assert.deepEqual(it.taken(), []);
});

test("middleware can still read a small body after the proxy has sent it", async () => {
  await using it = await recorded(createClient);
  const app = new Hono()
    .use(consul(it.client), async (c, next) => {
      await next();
      c.header("sent", await c.req.text());
    })
    .all("*", proxy((await it.service("10.0.0.1")).name));
  const response = await app.request(post("one", { headers: { "content-length": "3" } }));
  assert.equal(response.headers.get("sent"), "one");
});

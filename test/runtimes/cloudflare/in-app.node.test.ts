// Tests a datacenter inside a Hono app (hono-app.ts), in workerd.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { bundle, LocalWorker, type WorkerCode } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

const SECRET = "the secret";
const BASE = "/ops/consul";
/** Cloudflare's edge adds these headers to every visitor's request. */
const VISITOR = { "cf-ray": "1", "x-forwarded-proto": "https" };
let code: WorkerCode;
before(async () => {
  code = await bundle("test/runtimes/cloudflare/hono-app.ts");
});

function appWith(bindings: Record<string, string>): () => LocalWorker {
  let worker: LocalWorker;
  before(async () => {
    worker = await LocalWorker.start({ code, bindings });
  });
  after(() => worker?.stop());
  return () => worker;
}

describe("over plain HTTP", () => {
  const app = appWith({ PROCONSUL_TOKEN: SECRET });
  const edge = { ...VISITOR, "x-forwarded-proto": "http" };
  const ask = async (path: string, headers: Record<string, string>, method = "GET"): Promise<string> => {
    const response = await fetch(app().base + BASE + path, { method, headers });
    return `${response.status} ${await response.text()}`;
  };

  test("a request from the internet is refused, and told to replace a secret that came with it", async () => {
    const exposed = /^403 .*https:\/\/.*\n.*Replace it/;
    assert.match(await ask("/v1/kv/a", { ...edge, "x-consul-token": SECRET }, "PUT"), exposed);
    assert.match(await ask("/v1/kv/a", { ...edge, authorization: `Bearer ${SECRET}` }), exposed);
    assert.match(await ask(`/v1/kv/a?token=${SECRET}`, edge), exposed);
    assert.match(await ask("/v1/acl/login", edge, "POST"), exposed);
    // The web UI would ask for the secret.
    assert.match(await ask("/ui/", edge), /^403 .*https:\/\/.*\n$/);
    assert.equal(await ask("/livez", edge), "200 ok\n");
  });

  test("a local request is served, and so is one that a binding or a tunnel passes on from HTTPS", async () => {
    for (const headers of [{}, VISITOR])
      assert.equal(await ask("/v1/kv/a", { ...headers, "x-consul-token": SECRET }), "404 ");
  });
});

describe("in an app without a secret", () => {
  const app = appWith({ CONFIG: "the app's own", PROCONSUL_CONFIG: "", CORS_ORIGIN: "*", PROCONSUL_CORS_ORIGIN: "" });

  test("an app serves a mounted datacenter's API under the mount path, through the app's middleware", async () => {
    const put = await app().put(`${BASE}/v1/kv/a%20b/c?flags=3`, "one");
    assert.deepEqual([await put.text(), put.headers.get("x-frame-options")], ["true", "SAMEORIGIN"]);
    const [entry] = await app().json<{ Key: string; Flags: number }[]>(`${BASE}/v1/kv/a%20b/c`);
    assert.deepEqual([entry?.Key, entry?.Flags], ["a b/c", 3]);
    assert.match(await app().text(`${BASE}/dns-query?name=consul.service.consul&type=A`), /"127.0.0.1"/);
  });

  test("concurrent requests of an app refresh all that they follow with one call to the object", async () => {
    const followed = (nowMs: number): Promise<unknown> => app().json(`/followed?now=${nowMs}`);
    await app().put(`${BASE}/v1/kv/x`, "1");
    assert.deepEqual(await followed(0), ["1", null, null, 1]);
    await app().put(`${BASE}/v1/kv/z`, "2");
    await app().resetUsage();
    // The refresh outlives the request that began it.
    const isNew = (values: unknown): boolean => String(values) === "1,,2,1";
    const crowd = () => Promise.all(Array.from({ length: 10 }, () => followed(9000)));
    await eventually("the new value", async () => (await crowd()).every(isNew));
    const { requests, alarms } = await app().usage();
    assert.equal(requests - alarms, 1);
  });

  test("a redirect from a datacenter mounted in an app stays under the mount path", async () => {
    const put = await app().put(`${BASE}/v1/kv/joined//key?flags=1`, "value");
    assert.deepEqual([put.url, await put.text()], [`${app().base}${BASE}/v1/kv/joined/key?flags=1`, "true"]);
  });

  test("a datacenter is served below a parameter, after middleware has read the body, and without Hono's help", async () => {
    const put = await app().put("/teams/a%20b/consul/v1/kv//read", "twice");
    assert.deepEqual([put.url, await put.text()], [`${app().base}/teams/a%20b/consul/v1/kv/read`, "true"]);
    assert.equal(put.headers.get("X-Before"), "1");
    assert.equal(await app().text("/plain/v1/kv//read?raw"), "twice");
  });

  test("Worker: the web page and its files are served under the mount path", async () => {
    for (const path of ["", "/", "/ui"]) assert.equal((await app().fetch(BASE + path)).url, `${app().base}${BASE}/ui/`);
    const page = await app().fetch(`${BASE}/ui/dc1/kv/a`);
    const script = new URL(/src="([^"]+)"/.exec(await page.text())?.[1] ?? "", page.url);
    assert.ok(script.pathname.startsWith(`${BASE}/ui/page-`));
    assert.match((await fetch(script)).headers.get("content-type") ?? "", /javascript/);
  });

  test("a mounted datacenter delivers a change to a stream, a WebSocket and a blocking query", async () => {
    await app().put(`${BASE}/v1/kv/watched`, "first");
    const index = (await app().fetch(`${BASE}/v1/kv/watched`)).headers.get("x-consul-index");
    const blocked = app().text(`${BASE}/v1/kv/watched?raw&index=${index}`);
    const { body } = await app().fetch(`${BASE}/v1/watch/kv/watched`);
    const socket = new TestSocket(`${app().base.replace("http", "ws")}${BASE}/v1/watch/kv/watched`);
    assert.ok((await socket.next()).includes(btoa("first")));
    socket.send("next");
    await app().put(`${BASE}/v1/kv/watched`, "second");
    assert.equal(await blocked, "second");
    assert.ok((await socket.next()).includes(btoa("second")));
    socket.close();
    let streamed = "";
    for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? [])
      if ((streamed += text).includes(btoa("second"))) break;
    assert.ok(streamed.includes(btoa("second")));
  });

  test("without a secret, a deployed app's datacenter accepts only requests from the app's own code", async () => {
    for (const path of [`${BASE}/v1/kv/own`, "/v1/kv/own"]) {
      const refused = await app().fetch(path, { headers: VISITOR });
      assert.equal(refused.status, 403, path);
      assert.match(await refused.text(), /no secret is set/);
    }
    assert.equal(await app().text("/own/own", { method: "POST", headers: VISITOR }), "from the app");
  });

  test("a mounted datacenter uses PROCONSUL_CORS_ORIGIN instead of the app's own CORS_ORIGIN", async () => {
    const headers = { origin: "https://elsewhere.example" };
    assert.equal((await app().fetch(`${BASE}/v1/kv/own`, { headers })).status, 403);
  });

  test("Worker: a mount path that does not match the route is an error", async () => {
    assert.match(await app().text("/misplaced/v1/kv/a"), /\/misplaced\/v1\/kv\/a is not below \/mis:/);
  });

  test("reads survive a reset of the Durable Object, and an interrupted write gets 503", async () => {
    await app().put(`${BASE}/v1/kv/kept`, "value");
    // The object is reset at its next statement.
    await app().text(`${BASE}/test/crash?after=0`);
    assert.equal(await app().text(`${BASE}/v1/kv/kept?raw&consistent`), "value");
    await app().text(`${BASE}/test/crash?after=0`);
    const cut = await app().put(`${BASE}/v1/kv/kept`, "other");
    assert.equal(cut.status, 503);
    assert.match(await cut.text(), /may or may not have been carried out/);
    assert.equal(await app().text(`${BASE}/v1/kv/kept?raw`), "value");
  });
});

describe("in an app with a secret", () => {
  const app = appWith({ PROCONSUL_TOKEN: SECRET });

  test("a mounted datacenter requires the secret for outside requests and agent calls, but not from app code", async () => {
    assert.equal(await app().text("/own/key", { method: "POST" }), "from the app");
    assert.equal((await app().fetch(`${BASE}/v1/kv/key`)).status, 403);
    assert.equal(await app().text(`${BASE}/v1/kv/key?raw`, { headers: { "x-consul-token": SECRET } }), "from the app");
    for (const path of ["/rpc/call", "/object/poll", "/v1/../object/poll"])
      assert.equal((await app().fetch(`/own-path?path=${path}`)).status, 403, path);
  });
});

describe("in an app with ACLs", () => {
  const app = appWith({ PROCONSUL_TOKEN: SECRET, PROCONSUL_CONFIG: "acl { enabled = true }" });

  test("an app has only its token's permissions in a mounted datacenter with ACLs", async () => {
    assert.match(await app().text("/own/key", { method: "POST" }), /403 \(Permission denied/);
    assert.equal(await app().text(`/own/key?as=${SECRET}`, { method: "POST" }), "from the app");
    assert.equal((await app().fetch(`${BASE}/v1/kv/key`)).status, 403);
  });
});

describe("in an app whose datacenter has a default token", () => {
  const app = appWith({
    PROCONSUL_TOKEN: SECRET,
    PROCONSUL_CONFIG: `acl { enabled = true, tokens { default = "${SECRET}" } }`,
  });

  test("a visitor does not get the default token, which the app's own code has", async () => {
    assert.equal(await app().text("/own/key", { method: "POST" }), "from the app");
    assert.equal((await app().fetch(`${BASE}/v1/kv/key`)).status, 403);
    assert.equal(await app().text(`${BASE}/v1/kv/key?raw&token=${SECRET}`), "from the app");
  });
});

describe("in an app whose ACLs allow by default", () => {
  const app = appWith({
    PROCONSUL_TOKEN: SECRET,
    PROCONSUL_CONFIG: `acl { enabled = true, default_policy = "allow" }
      http_config { allow_write_http_from = ["127.0.0.0/8"] }`,
  });

  test("the API is served only where the app guards it, and the app hears why", async () => {
    assert.match(await app().text(`${BASE}/v1/kv/key`), /guardedByApp/);
    assert.equal((await app().fetch("/teams/a/consul/v1/kv/key")).status, 404);
  });

  test("a visitor without an address does not count as loopback", async () => {
    assert.equal(await (await app().put("/plain/v1/kv/key", "1")).text(), "true");
    assert.equal(await (await app().put("/teams/a/consul/v1/kv/key", "1")).text(), "Access is restricted");
  });
});

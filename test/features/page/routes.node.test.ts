// Runner: first
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { buildPage } from "../../../scripts/page.ts";
import { pageProxy } from "../../../src/features/page/commands/page-proxy.ts";
import { FilledDatacenter, ROOT } from "../../acl/filled-datacenter.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../../support/agent.ts";
import { checkSize } from "../../support/sizes.ts";

before(buildPage);

async function start(t: TestContext, options: TestAgentOptions): Promise<TestAgent["fetch"]> {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  return agent.fetch;
}

test("the web page is served under its content path, has a strict CSP and fits its size limit", async (t) => {
  const fetch = await start(t, { settings: { ui_config: { content_path: "/ops/page" } } });
  for (const path of ["/", "/ops/page"]) {
    const location = (await fetch("GET", path)).header("location") ?? "";
    assert.equal(new URL(location, `http://proxy/prefix${path}`).pathname, "/prefix/ops/page/");
  }
  const view = "/ops/page/dc1/kv/a/b.js";
  const document = await fetch("GET", view);
  assert.match(document.header("content-security-policy") ?? "", /^default-src 'none'.*require-trusted-types-for/);
  assert.equal((await fetch("GET", view, undefined, { "if-none-match": document.header("etag") ?? "" })).status, 304);
  let bytes = document.bytes.length;
  for (const [link] of document.text.matchAll(/[./]+page-[\w.]+/g)) {
    const { text } = await fetch("GET", new URL(link, `http://agent${view}`).pathname);
    assert.doesNotMatch(text, /(?:from|import)\s*["`]\.\/page-/, "a static import would belong to the first load");
    const file = await fetch("GET", new URL(link, `http://agent${view}`).pathname, undefined, {
      "accept-encoding": "gzip",
    });
    assert.match(file.header("cache-control") ?? "", /immutable/);
    bytes += file.bytes.length;
  }
  assert.ok(bytes > 10_000, `${bytes} bytes`);
  checkSize(t, "web UI's first load, gzipped bytes", bytes);
  for (const path of ["/ui/", "/ops/pages", "/ops/page/page-0.js"])
    assert.equal((await fetch("GET", path)).status, 404);
  assert.equal((await fetch("PUT", view)).status, 405);
});

test("ui_config.dir serves its files, but not hidden files or paths outside the directory", async (t) => {
  const readFile = async (path: string) => (path.includes("absent") ? null : new TextEncoder().encode(path));
  const fetch = await start(t, { settings: { ui_config: { dir: "site" } }, platform: { readFile } });
  const script = await fetch("GET", "/ui/js/a%20b.js");
  assert.equal(script.text, "site/js/a b.js");
  assert.match(script.header("content-type") ?? "", /^text\/javascript/);
  for (const name of ["absent", "..%2Fx", "a%2F..%2F..%2Fx", "a%5C..%5Cx", ".env"])
    assert.equal((await fetch("GET", `/ui/${name}`)).text, "site/index.html", name);
});

test("the web page's API reports which setting makes the page read-only", async (t) => {
  const cases = [
    [{}, /^$/],
    [{ ui_config: { read_only: true } }, /read_only/],
    [{ http_config: { allow_write_http_from: ["192.0.2.0/24"] } }, /allow_write_http_from/],
  ] as const;
  for (const [settings, reason] of cases) {
    const fetch = await start(t, { settings });
    assert.match((await fetch("GET", "/v1/internal/ui/self")).json().ReadOnly, reason);
  }
});

test("with ACLs, the web page's API names the agent's node only to a token that may read it", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  const fetch = await start(t, { settings: { acl } });
  const nodeFor = async (token: string) =>
    (await fetch("GET", "/v1/internal/ui/self?rights", undefined, { "X-Consul-Token": token })).json().Node;
  assert.deepEqual([await nodeFor("root"), await nodeFor("")], ["n1", undefined]);
});

test("`proconsul ui` accepts its login code once, and forwards only logged-in requests to the agent", async () => {
  const fetch = async (url: string, init: RequestInit = {}) =>
    new Response(`${url} ${new Headers(init.headers).get("x-consul-token")}`);
  const proxy = pageProxy(async () => ({ address: "http://agent", token: "secret", fetch }), "code", "pass");
  const ask = async (path: string, given: string): Promise<string | number> => {
    const response = await proxy(
      new Request(`http://127.0.0.1${path}`, { method: "POST", headers: { "X-Proconsul-Pass": given } }),
    );
    return response.ok ? response.text() : response.status;
  };
  assert.deepEqual(
    [await ask("/ui/pass", "wrong"), await ask("/ui/pass", "code"), await ask("/ui/pass", "code")],
    [401, "pass", 401],
  );
  assert.deepEqual(
    [await ask("/v1/a", ""), await ask("/v1/a", "code"), await ask("/v1/a?b", "pass")],
    [401, 401, "http://agent/v1/a?b secret"],
  );
});

test("`proconsul ui` passes on the agent's Date header, by which the page counts down", async () => {
  const date = new Date(0).toUTCString();
  const fetch = async () => new Response("", { headers: { date } });
  const proxy = pageProxy(async () => ({ address: "http://agent", token: "", fetch }), "code", "pass");
  const reply = await proxy(new Request("http://127.0.0.1/v1/a", { headers: { "X-Proconsul-Pass": "pass" } }));
  assert.equal(reply.headers.get("date"), date);
});

test("a watch with ?once ends after sending the current state, even a multi-part state", async (t) => {
  const fetch = await start(t, {});
  for (const name of "abc") await fetch("PUT", `/v1/kv/big/${name}`, "x".repeat(300_000));
  await fetch("PUT", "/v1/catalog/register", { Node: "a/b", Address: "192.0.2.1", Service: { Service: "web" } });
  const path = "/v1/watch?once&of=kv/big/&of=internal/ui/nodes%3Fflat";
  const { text } = await fetch("GET", path);
  for (const key of ["big/c", "service/a%2Fb/web"]) assert.ok(text.includes(`"Key":"${key}"`), key);
  const since = [...text.matchAll(/^id: (.*)$/gm)].at(-1)?.[1];
  assert.deepEqual((await fetch("GET", `${path}&since=${since}`)).text.match(/^event: .*/gm), [
    "event: progress",
    "event: progress",
  ]);
});

test("web page: key counts, locks and session expiry times are filtered by the token", () =>
  FilledDatacenter.use(async (dc) => {
    const read = async (token: string, name: string) => (await dc.ask(token, `GET internal/ui/${name}`)).json();
    await dc.must("DELETE kv/?recurse");
    const { ID } = (await dc.must("PUT session/create", { TTL: "20s" })).json();
    for (const path of [`a/1?acquire=${ID}`, "a/2", `b/1?acquire=${ID}`]) await dc.must(`PUT kv/${path}`);
    const team = await dc.token("key_prefix:a/:read");
    assert.deepEqual(await read(ROOT, "key-counts"), { Keys: 3, Locks: 2 });
    assert.deepEqual(await read(team, "key-counts"), { Keys: 2, Locks: 1 });
    await dc.must("PUT kv/a/code?ttl=1h");
    assert.deepEqual(await read(ROOT, "key-counts"), { Keys: 4, Locks: 2, HasExpiring: true });
    assert.deepEqual(await read(team, "key-counts"), { Keys: 3, Locks: 1, HasExpiring: true });
    await dc.must("PUT kv/a/code");
    assert.deepEqual(await read(ROOT, "key-counts"), { Keys: 4, Locks: 2 });
    assert.deepEqual(await read(team, "locks"), [{ Key: "a/1", Session: ID }]);
    assert.deepEqual(await read(team, "session-expiry"), []);

    const leftMs = async () => (await read(ROOT, "session-expiry")).find((row) => row.ID === ID)?.LeftMs;
    await dc.must(`PUT session/renew/${ID}`);
    await dc.agent.advance(15_000);
    assert.equal(await leftMs(), 25_000);
    await dc.agent.advance(25_100);
    assert.equal(await leftMs(), undefined);
    assert.deepEqual(await read(ROOT, "locks"), []);
  }));

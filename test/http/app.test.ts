import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";
import { testWith } from "../support/each-test.ts";

let agent: TestAgent | null = null;
const test = testWith({
  after: async () => {
    await agent?.stop();
    agent = null;
  },
});

async function start(options: TestAgentOptions = {}): Promise<TestAgent> {
  agent = await startTestAgent(options);
  return agent;
}

test("an unknown route gets a plain 404, and / reports that the web UI is disabled", async () => {
  const { fetch } = await start({ settings: { ui_config: { enabled: false } } });
  const cases: readonly [string, number, string][] = [
    ["/v1/nothing/here", 404, "Invalid URL path: not a recognized HTTP API endpoint\n"],
    ["/v1/", 404, "Invalid URL path: not a recognized HTTP API endpoint\n"],
    ["/nothing", 404, "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n"],
    ["/", 200, "Consul Agent: UI disabled. To enable it, start the agent with -ui. The HTTP API begins with /v1/.\n"],
  ];
  for (const [path, status, body] of cases) {
    const reply = await fetch("GET", path);
    assert.deepEqual([reply.status, reply.text], [status, body]);
    assert.equal(reply.header("x-consul-default-acl-policy"), null);
    assert.equal(reply.header("content-type"), "text/plain; charset=utf-8");
    assert.equal(reply.header("x-content-type-options"), "nosniff");
  }
});

test("the HTTP server normalizes dots and double slashes in a path, and refuses unprintable characters", async () => {
  const { fetch } = await start();
  await fetch("PUT", "/v1/kv/a", "1");
  assert.equal((await fetch("GET", "/v1/catalog/../kv/a?raw")).text, "1");
  assert.equal((await fetch("GET", "/v1/kv/b/%2e%2e/a?raw")).text, "1");
  const moved = await fetch("GET", "/v1//kv/a?raw");
  assert.deepEqual([moved.status, moved.header("location")], [307, "/v1/kv/a?raw"]);
  // 307 preserves the method and body, so a redirected write cannot become a read or an empty write.
  for (const method of ["PUT", "DELETE"]) assert.equal((await fetch(method, "/v1/kv//a", "2")).status, 307);
  assert.equal((await fetch("GET", "/v1/kv/a%0ab")).status, 400);
  assert.equal((await fetch("GET", "/v1/kv/a?raw")).text, "1");
});

test("a key written through a path with dot segments is stored only under the normalized name", async () => {
  const { fetch } = await start();
  await fetch("PUT", "/v1/kv/a", "1");
  await fetch("GET", "/v1/kv/x/../a?raw");
  await fetch("PUT", "/v1/kv/a", "2");
  assert.equal((await fetch("GET", "/v1/kv/x/../a?raw")).text, "2");
});

test("blocked endpoints: matching prefixes get 403, even for cached replies", async () => {
  const { fetch } = await start({ settings: { http_config: { block_endpoints: ["/v1/kv/secret", "/v1/agent"] } } });
  for (const [method, path] of [
    ["GET", "/v1/kv/secret/a"],
    ["PUT", "/v1/kv/secret"],
    ["GET", "/v1/agent/self"],
    ["GET", "/v1/catalog/../agent/self"],
    ["GET", "/v1/kv/%73ecret/a"],
    ["PUT", "/v1/kv/secre%74"],
  ] as const) {
    const reply = await fetch(method, path, method === "PUT" ? "x" : undefined);
    assert.deepEqual([reply.status, reply.text], [403, "Endpoint is blocked by agent configuration"], path);
  }
  assert.equal((await fetch("PUT", "/v1/kv/open", "x")).status, 200);
});

test("allow_write_http_from: only the listed networks may write", async () => {
  const elsewhere = await start({ settings: { http_config: { allow_write_http_from: ["10.0.0.0/8"] } } });
  const refused = await elsewhere.fetch("PUT", "/v1/kv/a", "1");
  assert.deepEqual([refused.status, refused.text], [403, "Access is restricted"]);
  assert.equal((await elsewhere.fetch("GET", "/v1/kv/a")).status, 404);
  assert.equal((await elsewhere.fetch("OPTIONS", "/v1/kv/a")).status, 200);
  await elsewhere.stop();
  const here = await start({ settings: { http_config: { allow_write_http_from: ["127.0.0.0/8"] } } });
  assert.equal((await here.fetch("PUT", "/v1/kv/a", "1")).status, 200);
});

test("blocking a read route in block_endpoints also blocks its watch route", async () => {
  const { request, running } = await start({
    settings: { http_config: { block_endpoints: ["/v1/kv/secret", "/v1/catalog"] } },
  });
  for (const path of ["/v1/watch/kv/secret/a", "/v1/watch/kv/%73ecret", "/v1/watch/catalog/nodes"])
    assert.equal((await running.handle(request("GET", path))).status, 403, path);
});

test("a request with a namespace or partition header gets 400, even if the answer is cached", async () => {
  const { fetch } = await start();
  await fetch("PUT", "/v1/kv/a", "1");
  for (const name of ["X-Consul-Namespace", "X-Consul-Partition"]) {
    assert.equal((await fetch("GET", "/v1/kv/a")).status, 200);
    assert.equal((await fetch("GET", "/v1/kv/a", undefined, { [name.toLowerCase()]: "team" })).status, 400, name);
  }
});

test("response_headers are on every reply, including errors and cached replies", async () => {
  const { fetch } = await start({ settings: { http_config: { response_headers: { "X-Mine": "yes" } } } });
  await fetch("PUT", "/v1/kv/a", "1");
  for (const path of ["/v1/kv/a", "/v1/kv/a", "/v1/kv/none", "/v1/nope", "/", "/v1/session/info/", "/v1/kv/%00"]) {
    assert.equal((await fetch("GET", path)).header("x-mine"), "yes", path);
  }
  assert.equal((await fetch("POST", "/v1/kv/a")).header("x-mine"), "yes");
});

test("response_headers: invalid header characters are sent as Go sends them", async () => {
  const headers = { "X-Mine": "é –\r\nX-Other: 1\n", "no name": "1" };
  const { fetch } = await start({ settings: { http_config: { response_headers: headers } } });
  const reply = await fetch("GET", "/v1/status/leader");
  assert.equal(Buffer.from(reply.header("x-mine") as string, "latin1").toString(), "é –  X-Other: 1");
  assert.equal(reply.header("no name"), null);
});

test("a requested non-ASCII name is echoed in a header as UTF-8 bytes, as in Go", async () => {
  const { fetch } = await start();
  for (const path of ["id/%E6%97%A5", "name/%E6%97%A5"]) {
    const reply = await fetch("GET", `/v1/agent/health/service/${path}`);
    assert.equal(reply.status, 404);
    assert.match(Buffer.from(reply.header("x-consul-reason") as string, "latin1").toString(), / 日 /);
  }
});

interface Page {
  name: string;
  method: "GET" | "PUT";
  headers: Record<string, string>;
  status: number;
}
const page = (name: string, method: Page["method"], headers: Record<string, string>, status: number): Page => ({
  name,
  method,
  headers,
  status,
});
const pages: readonly Page[] = [
  page("no browser", "PUT", {}, 200),
  page("the agent's own page", "PUT", { origin: "http://127.0.0.1:8500", "sec-fetch-site": "same-origin" }, 200),
  page("another site", "PUT", { origin: "http://evil.example" }, 403),
  page("another port of this machine", "PUT", { origin: "http://127.0.0.1:3000", "sec-fetch-site": "same-site" }, 403),
  page("a page without an origin", "PUT", { origin: "null" }, 403),
  page("another site that sends no origin", "PUT", { "sec-fetch-site": "cross-site" }, 403),
  page("a cross-site read, which the browser hides from the page", "GET", { origin: "http://evil.example" }, 200),
  page(
    "DNS rebinding to 127.0.0.1, writing",
    "PUT",
    { origin: "http://evil.example:8500", host: "evil.example:8500" },
    403,
  ),
  page(
    "DNS rebinding to 127.0.0.1, reading",
    "GET",
    { "sec-fetch-site": "same-origin", host: "evil.example:8500" },
    403,
  ),
  page(
    "DNS rebinding to 127.0.0.1, reading by plain HTTP",
    "GET",
    { "accept-language": "en", "accept-encoding": "gzip, deflate", host: "evil.example:8500" },
    403,
  ),
  page(
    "the fetch of Node, under any name",
    "GET",
    {
      "accept-language": "*",
      "accept-encoding": "gzip, deflate",
      "sec-fetch-mode": "cors",
      host: "host.docker.internal:8500",
    },
    200,
  ),
  page(
    "the fetch of Deno, under any name",
    "GET",
    { "accept-language": "*", "accept-encoding": "gzip,br", host: "host.docker.internal:8500" },
    200,
  ),
  page(
    "DNS rebinding to 127.0.0.1, reading a range",
    "GET",
    { "accept-language": "", "accept-encoding": "identity", connection: "keep-alive", host: "evil.example:8500" },
    403,
  ),
  page("localhost", "GET", { "sec-fetch-site": "same-origin", host: "localhost:8500" }, 200),
  page("the node's name", "GET", { "sec-fetch-site": "same-origin", host: "N1:8500" }, 200),
  page("a name of the agent's domain", "GET", { "sec-fetch-site": "none", host: "consul.service.consul:8500" }, 200),
  page("an IPv6 address", "GET", { "sec-fetch-site": "same-origin", host: "[::1]:8500" }, 200),
  page("no browser, under any name", "PUT", { host: "balancer.example" }, 200),
];

for (const { name, method, headers, status } of pages) {
  test(`browser requests: ${name}, ${method}: ${status}`, async () => {
    const { fetch } = await start();
    await fetch("PUT", "/v1/kv/a", "1");
    // Ask twice, so that the second reply comes from the cache.
    for (const round of [1, 2]) {
      const reply = await fetch(method, "/v1/kv/a", method === "PUT" ? "2" : undefined, headers);
      assert.equal(reply.status, status, `${reply.text} (${round})`);
    }
    assert.equal((await fetch("GET", "/v1/kv/a?raw")).text, method === "PUT" && status === 200 ? "2" : "1");
  });
}

test("browser requests: a configured origin may write under any host name, and other origins may not", async () => {
  const { fetch } = await start({
    settings: { http_config: { response_headers: { "Access-Control-Allow-Origin": "https://ui.example" } } },
  });
  const headers = { origin: "https://ui.example", host: "consul.example", "sec-fetch-site": "cross-site" };
  assert.equal((await fetch("PUT", "/v1/kv/a", "1", headers)).status, 200);
  assert.equal((await fetch("PUT", "/v1/kv/a", "1", { ...headers, origin: "https://other.example" })).status, 403);
});

test("browser requests: CORS headers are sent only for a configured origin", async () => {
  const asked = { origin: "https://ui.example", "access-control-request-method": "PUT" };
  const headers = { ...asked, "access-control-request-headers": "content-type,x-consul-token" };
  const heard = async (configured: Record<string, string>, path = "/v1/kv/a"): Promise<(string | null)[]> => {
    const { fetch, stop } = await start({ settings: { http_config: { response_headers: configured } } });
    const preflight = await fetch("OPTIONS", path, undefined, headers);
    const exposed = (await fetch("GET", "/v1/kv/a")).header("access-control-expose-headers");
    await stop();
    const names = ["origin", "methods", "headers"].map((name) => `access-control-allow-${name}`);
    return [exposed?.match(/X-Consul-Index/)?.[0] ?? exposed, ...names.map((name) => preflight.header(name))];
  };
  const allowed = { "access-control-allow-origin": "https://ui.example" };
  const all = ["X-Consul-Index", "https://ui.example", "OPTIONS,GET,PUT,DELETE", "content-type,x-consul-token"];
  assert.deepEqual(await heard(allowed), all);
  assert.deepEqual(await heard(allowed, "/v1//kv//a"), all, "a browser follows no redirect then");
  assert.deepEqual(await heard({}), [null, null, null, null]);
  const own = { ...allowed, "Access-Control-Allow-Methods": "GET", "Access-Control-Expose-Headers": "Age" };
  assert.deepEqual(await heard(own), ["Age", "https://ui.example", "GET", "content-type,x-consul-token"]);
});

test("request limits: excess requests are refused, but agent and status routes are exempt", async () => {
  const { fetch, advance } = await start({
    settings: { limits: { request_limits: { mode: "enforcing", read_rate: 1, write_rate: 1 } } },
  });
  const statuses = async (method: string, path: string, times: number): Promise<number[]> => {
    const list: number[] = [];
    for (let i = 0; i < times; i++)
      list.push((await fetch(method, path, method === "PUT" ? String(i) : undefined)).status);
    return list;
  };
  const writes = await statuses("PUT", "/v1/kv/a", 12);
  assert.deepEqual(writes, [...Array.from({ length: 10 }, () => 200), 503, 503]);
  const reads = await statuses("GET", "/v1/kv/a", 12);
  assert.deepEqual(reads, [...Array.from({ length: 10 }, () => 200), 429, 429]);
  assert.equal(
    (await fetch("GET", "/v1/kv/a")).text,
    "rate limit exceeded, try again later or against a different server",
  );
  assert.equal((await fetch("GET", "/v1/status/leader")).status, 200);
  assert.equal((await fetch("GET", "/v1/agent/self")).status, 200);
  await advance(1000);
  assert.deepEqual(await statuses("GET", "/v1/kv/a", 2), [200, 429]);
});

test("a reload changes the request limits", async () => {
  const { fetch, running } = await start();
  const { config } = running.agent;
  const requestLimits = { mode: "enforcing", readRate: 0.1, writeRate: 0.1 } as const;
  running.reload({ ...config, limits: { ...config.limits, requestLimits } });
  const read = async (): Promise<number> => (await fetch("GET", "/v1/kv/?keys")).status;
  assert.deepEqual([await read(), await read()], [200, 429]);
  running.reload(config);
  assert.equal(await read(), 200);
});

test("request limits: permissive mode only logs what it would refuse", async () => {
  const { fetch, platform } = await start({
    settings: { limits: { request_limits: { mode: "permissive", read_rate: 0.1 } } },
  });
  for (let i = 0; i < 5; i++) assert.equal((await fetch("GET", "/v1/catalog/nodes?token=abc")).status, 200);
  const said = platform.logs.filter(({ message }) => message === "rate limit exceeded");
  assert.deepEqual(
    said.map(({ fields }) => fields?.["path"]),
    ["/v1/catalog/nodes"],
  );
});

test("a large shared reply is gzipped only once, and only for clients that accept gzip", async () => {
  const { fetch, agent: inner } = await start();
  for (let i = 0; i < 20; i++) await fetch("PUT", `/v1/kv/list/${i}`, "x".repeat(100));
  const plain = await fetch("GET", "/v1/kv/list/?recurse");
  assert.equal(plain.header("content-encoding"), null);
  assert.equal(plain.header("vary"), "Accept-Encoding");
  for (const round of [1, 2]) {
    const reply = await fetch("GET", "/v1/kv/list/?recurse", undefined, { "accept-encoding": "br, gzip;q=0.8" });
    assert.equal(reply.header("content-encoding"), "gzip", String(round));
    assert.equal(reply.header("x-consul-index"), plain.header("x-consul-index"));
    assert.deepEqual(new Uint8Array(gunzipSync(reply.bytes)), plain.bytes);
  }
  const headers = { "accept-encoding": "gzip" };
  const request = (): ReturnType<TestAgent["request"]> =>
    (agent as TestAgent).request("GET", "/v1/kv/list/?recurse", undefined, headers);
  assert.equal(await agent?.running.handle(request()), await agent?.running.handle(request()));
  assert.ok(inner.server.leading);
  const refused = await fetch("GET", "/v1/kv/list/?recurse", undefined, { "accept-encoding": "gzip;q=0, br" });
  assert.equal(refused.header("content-encoding"), null);
  const small = await fetch("GET", "/v1/kv/list/1", undefined, headers);
  assert.equal(small.header("content-encoding"), null);
});

test("a bug in a handler is logged without the request's token", async () => {
  const { fetch, agent: inner, platform } = await start();
  Object.defineProperty(inner.route, "act", { value: () => (undefined as unknown as string[]).length });
  const reply = await fetch("GET", "/v1/status/peers?token=very-secret");
  assert.equal(reply.status, 500);
  assert.doesNotMatch(reply.text, /undefined|secret/);
  const [event] = platform.logs.filter(({ level }) => level === "error");
  assert.equal(event?.fields?.["url"], "/v1/status/peers?token=<hidden>");
  assert.doesNotMatch(JSON.stringify(event?.fields), /very-secret/);
});

test("the stats in /v1/agent/self count services, checks and TTL checks", async () => {
  const { fetch } = await start();
  const service = { Name: "web", Checks: [{ TTL: "1h" }, { TCP: "127.0.0.1:1", Interval: "1h" }] };
  assert.equal((await fetch("PUT", "/v1/agent/service/register", service)).status, 200);
  const check = { Name: "slow", TCP: "127.0.0.1:1", Interval: "1h" };
  assert.equal((await fetch("PUT", "/v1/agent/check/register", check)).status, 200);
  const { services, checks, check_ttls } = (await fetch("GET", "/v1/agent/self")).json().Stats.agent;
  assert.deepEqual([services, checks, check_ttls], ["1", "3", "1"]);
});

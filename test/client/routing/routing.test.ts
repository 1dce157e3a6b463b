// What the table of cases cannot show: retries, timeouts, outages, other datacenters, and what is not obeyed. The agents
// are real, and the instances are functions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { consul, proxy } from "../../../runtimes/hono/index.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import type { DiscoverOptions, ServiceRequest } from "../../../src/client/index.ts";
import { longPolls, NoInstanceError, TimeoutError } from "../../../src/client/index.ts";
import { RoutingError } from "../../../src/client/routing/index.ts";
import { eventually } from "../../support/eventually.ts";
import { resolver, router, splitter } from "../../system/traffic/cases.ts";
import { failing, never, other, refusal, textOf, to, v1, v2, v3, world } from "./world.ts";

const anyVersion = (LoadBalancer: object) => resolver({ DefaultSubset: "", LoadBalancer });

test("a routing client follows a change of the rules, and calls without asking the agent", async () => {
  await using w = await world([resolver(), to("v1")], [v1, v2]);
  const api = w.api();
  const changes = api.changes();
  const versions = async () => (await changes.next()).value?.value.map(({ meta }) => meta.version);
  assert.deepEqual(await versions(), ["v1"]);
  await w.write(to("v2"));
  assert.deepEqual(await versions(), ["v2"]);
  assert.equal(api.pick()?.meta.version, "v2");
  w.intercept = never;
  for (let call = 0; call < 20; call++) assert.equal(await textOf(api.fetch("/")), "api-v2");
  await api.close();
  assert.equal((await changes.next()).done, true);
});

test("a routing client stops watching a target that the rules drop, and all targets when it closes", async () => {
  await using w = await world([resolver(), to("v1")], [v1, v2]);
  const watched = new Set<object>();
  const client = w.client({
    async *watchSource({ path, read }, options) {
      const name = {};
      watched.add(name);
      options.signal?.addEventListener("abort", () => watched.delete(name));
      yield* longPolls({ path, read }, options);
    },
  });
  const api = client.discover("api", { fetch: w.send });
  assert.equal(client.discover("api", { fetch: w.send }), api);
  await api.ready();
  await w.write(to("v2"));
  await eventually("v2 is called", async () => (await textOf(api.fetch("/"))) === "api-v2");
  assert.equal(watched.size, 2);
  await client.close();
  assert.equal(watched.size, 0);
  assert.equal(await textOf(api.fetch("/")), "api-v2");
});

test("without watches, failover is loaded ahead of need, and an outage changes nothing", async () => {
  const halves = splitter(["v1", "v2"].map((ServiceSubset) => ({ Weight: 50, ServiceSubset })));
  await using w = await world([resolver({ Failover: { v1: { Service: "other" } } }), halves], [v1, v2, other]);
  const pending: Promise<unknown>[] = [];
  const api = w.api({ background: false, waitUntil: (promise) => void pending.push(promise) });
  const reached = async (): Promise<string[]> => {
    w.calls.length = 0;
    for (let call = 0; call < 40; call++) await api.fetch("/");
    await Promise.all(pending);
    return [...new Set(w.calls)].sort();
  };
  await api.fetch("/");
  await Promise.all(pending);
  const loaded = ["discovery-chain/api", "health/service/api", "health/service/api", "health/service/other"];
  assert.deepEqual(w.reads, loaded);
  w.intercept = failing("");
  w.skippedMs += 3_600_000;
  assert.deepEqual(await reached(), ["api-v1", "api-v2"]);
  assert.deepEqual([api.lookup().stale, api.lookup().value.length], [true, 2]);

  w.intercept = () => undefined;
  await w.agent.client.transport.write("PUT", "catalog/deregister", {}, {}, { Node: "node", ServiceID: "0" });
  w.skippedMs += 3_600_000;
  // After an outage, calls take the old list until a refresh has ended.
  await reached();
  assert.deepEqual(await reached(), ["api-v2", "other"]);
});

test("a routing client starts from storage while the agent is down", async () => {
  await using w = await world(
    [resolver(), router([{ Match: { HTTP: { PathRegex: "/b.*" } }, Destination: { ServiceSubset: "v2" } }])],
    [v1, v2],
  );
  const kept = new Map<string, Uint8Array>();
  const storage = {
    get: async (name: string) => kept.get(name),
    set: async (name: string, value: Uint8Array) => void kept.set(name, value),
  };
  const start = () => w.client({ storage }).discover("api", { fetch: w.send, background: false });
  await start().fetch("/beta");
  w.intercept = failing("");
  assert.equal(await textOf(start().fetch("/beta")), "api-v2");
});

test("rules or instances that cannot be read are an error, and nothing is sent", async () => {
  await using w = await world([resolver({ Failover: { "*": { Service: "other" } } })], [v1, other]);
  const rows: [typeof w.intercept, RegExp][] = [
    [failing("discovery-chain"), /the rules of api could not be read: .*No cluster leader/],
    [(url) => (url.href.includes("chain") ? Response.json({}) : undefined), /not a discovery chain/],
    [failing("service/api"), /the instances of v1\.api\.\S+ could not be read: .*No cluster leader/],
  ];
  for (const background of [false, true])
    for (const [intercept, message] of rows) {
      w.intercept = intercept;
      const api = w.api({ background, timeoutMs: 100 });
      // On a busy machine, the first answers may take longer than that.
      const errorOf = () => api.fetch("/").catch((error: unknown) => error);
      await eventually(String(message), async () => message.test(String(await errorOf())));
      assert.ok((await errorOf()) instanceof RoutingError);
      assert.deepEqual([api.lookup().source, api.lookup().value, api.pick()], ["none", [], null]);
    }
  assert.deepEqual(w.calls, []);
});

test("failover uses another datacenter's WAN addresses, and says when it passes one that does not answer", async () => {
  await using w = await world([resolver({ Failover: { "*": { Datacenters: ["dc2", "dc3"] } } })], []);
  await using far = await startTestAgent({ config: { datacenter: "dc3" } });
  const Service = { Service: "api", Port: 81, Meta: { version: "v1" } };
  const node = { Node: "far", Address: "10.0.0.1", TaggedAddresses: { wan: "far.example" } };
  await far.client.transport.write("PUT", "catalog/register", {}, {}, { ...node, Service });
  w.intercept = (url, init) => (url.searchParams.get("dc") === "dc3" ? far.fetch(url, init) : undefined);
  const api = w.api({ background: false });
  for (const _ of [1, 2]) assert.equal(await textOf(api.fetch("/")), "far.example:81");
  assert.match(w.warnings.join("\n"), /^routing to api: failing over, because \S+dc2 could not be read: .*No path.*$/);
  assert.match(String(api.lookup().error), /No path/);

  await far.client.transport.write("PUT", "catalog/deregister", {}, {}, { Node: "far" });
  w.skippedMs += 3_600_000;
  await assert.rejects(api.fetch("/"), (error) => error instanceof RoutingError && /dc2/.test(error.message));
});

test("failover from instances that ACLs hide is logged", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  await using w = await world(
    [router([{ Destination: { Service: "other" } }]), resolver({ Failover: { "*": { Service: "api" } } }, "other")],
    [v1, { ...other, version: "v1" }],
    { acl },
  );
  const write = (path: string, body: object) =>
    w.agent.client.transport.write<{ SecretID: string }>("PUT", path, {}, {}, body);
  await write("acl/policy", {
    Name: "app",
    Rules: 'service "api" { policy = "read" } node "node" { policy = "read" }',
  });
  const { SecretID: token } = await write("acl/token", { Policies: [{ Name: "app" }] });
  for (const background of [true, false]) {
    w.warnings.length = 0;
    assert.equal(await textOf(w.api({ token, background }).fetch("/")), "api-v1");
    await eventually("it is logged", () => /ACLs hide v1.other\S+ the token needs/.test(w.warnings.join()));
  }
});

test("without the mesh, the plain service is called, and ignored rules are named once", async () => {
  await using w = await world([], [v1], { connect: { enabled: false } });
  const api = w.api({ background: false });
  assert.deepEqual([await textOf(api.fetch("/")), api.warnings], ["api-v1", []]);
  await w.write(resolver());
  w.skippedMs += 3_600_000;
  for (const _ of [1, 2]) {
    assert.equal(await textOf(api.fetch("/")), "api-v1");
    w.skippedMs += 3_600_000;
  }
  assert.match(
    api.warnings.join("\n"),
    /^calling the plain service, because its service-resolver .*connect.enabled.*$/,
  );
  assert.deepEqual(w.warnings, [`routing to api: ${api.warnings[0]}`]);
  for (const background of [true, false]) assert.equal(await textOf(w.api({ background }).fetch("/")), "api-v1");
});

test("the options of discover narrow every target", async () => {
  await using w = await world(
    [resolver({ Subsets: { v1: { Filter: "Service.Port == 1000 or Service.Port == 1001" } } })],
    [v1, { ...v2, status: "warning" }, v3],
  );
  const versions = async (options: DiscoverOptions) =>
    (await w.api({ background: false, ...options }).ready()).value.map(({ meta }) => meta.version);
  assert.deepEqual(await versions({}), ["v1", "v2"]);
  assert.deepEqual(await versions({ passing: true }), ["v1"]);
  assert.deepEqual(await versions({ filter: "Service.Meta.version != v1" }), ["v2"]);
  assert.deepEqual(await versions({ tag: "absent" }), []);
  await assert.rejects(w.api({ tag: "absent" }).fetch("/"), NoInstanceError);
});

test("a route's retries combine with the caller's options", async () => {
  const rules: Record<string, object> = {
    none: {},
    number: { NumRetries: 4 },
    "5xx": { RetryOn: ["5xx"], NumRetries: 3 },
    codes: { RetryOnStatusCodes: [429] },
    connect: { RetryOnConnectFailure: true, NumRetries: 2 },
    reset: { RetryOn: ["reset", "retriable-4xx"] },
  };
  const routes = Object.entries(rules).map(([name, Destination]) => ({
    Match: { HTTP: { PathExact: `/${name}` } },
    Destination,
  }));
  await using w = await world([router(routes)], Array(5).fill(v1));
  const post = { method: "POST", body: "a" };
  const rows: [rule: string, outcome: number | Error, request: ServiceRequest, attempts: number][] = [
    ["none", 503, {}, 3],
    ["none", 503, { retries: 4 }, 5],
    ["none", 503, post, 1],
    ["none", refusal(), post, 5],
    ["none", refusal(), { retries: 1 }, 2],
    ["number", 503, {}, 5],
    ["number", 503, post, 1],
    ["5xx", 500, post, 4],
    ["5xx", new Error("reset"), post, 4],
    ["5xx", 404, {}, 1],
    ["5xx", 500, { retries: 1 }, 2],
    ["5xx", 500, { retries: 9 }, 4],
    ["5xx", 500, { idempotent: false }, 1],
    ["5xx", refusal(), { idempotent: false }, 4],
    ["5xx", refusal(), { method: "POST", body: new ReadableStream() }, 1],
    ["codes", 429, post, 2],
    ["codes", 503, {}, 1],
    ["connect", refusal(), post, 3],
    ["connect", new Error("reset"), post, 1],
    ["connect", new Error("reset"), {}, 3],
    ["connect", 503, {}, 1],
    ["reset", new Error("reset"), post, 2],
    ["reset", 409, post, 2],
  ];
  for (const [rule, outcome, request, attempts] of rows) {
    w.calls.length = 0;
    w.reply = () => (typeof outcome === "number" ? new Response("", { status: outcome }) : Promise.reject(outcome));
    const got = await w
      .api({ background: false })
      .fetch(`/${rule}`, request)
      .then(
        ({ status }) => status,
        (error: unknown) => error,
      );
    assert.deepEqual([rule, request, got, w.calls.length], [rule, request, outcome, attempts]);
  }
  // Retries have a budget: ten, and a fifth of the calls.
  const api = w.api({ background: false });
  w.calls.length = 0;
  w.reply = () => new Response("", { status: 500 });
  for (let call = 0; call < 50; call++) await api.fetch("/5xx");
  assert.ok(w.calls.length > 60 && w.calls.length <= 70, `${w.calls.length} attempts`);
});

test("a route's timeouts cover all attempts and the body", async () => {
  const rules = { request: { RequestTimeout: "20ms" }, idle: { IdleTimeout: "20ms" }, long: { RequestTimeout: "1h" } };
  const routes = Object.entries(rules).map(([name, Destination]) => ({
    Match: { HTTP: { PathExact: `/${name}` } },
    Destination,
  }));
  await using w = await world([router(routes)], [v1, v2, v3]);
  const api = w.api({ background: false });
  for (const path of ["/request", "/idle"]) {
    w.calls.length = 0;
    w.reply = never;
    await assert.rejects(api.fetch(path), TimeoutError);
    assert.equal(w.calls.length, 1);
    let isCancelled = false;
    w.reply = () => new Response(new ReadableStream({ cancel: () => void (isCancelled = true) }));
    await assert.rejects(textOf(api.fetch(path)), /no answer within|longer than/);
    await eventually("the body is cancelled", () => isCancelled);
  }
  w.calls.length = 0;
  w.reply = (name) => (w.calls.length === 1 ? never() : new Response(name));
  assert.equal(await textOf(api.fetch("/long", { timeoutMs: 20 })), w.calls[1]);

  await w.agent.client.config.delete("service-router", "api");
  await w.write(resolver({ RequestTimeout: "20ms" }));
  w.reply = never;
  await assert.rejects(w.api().fetch("/"), TimeoutError);
  // Version 0.2.0 gives that timeout as text.
  const chain = (await textOf(w.agent.fetch("/v1/discovery-chain/api"))).replace("20000000", '"20ms"');
  w.intercept = (url) => (url.href.includes("chain") ? new Response(chain) : undefined);
  await assert.rejects(w.api({ background: false }).fetch("/"), /no answer within (1?\d|20) ms/);
});

test("a hash spreads keys, moves only those of a lost instance, and sets a missing cookie", async () => {
  const HashPolicies = [
    { Field: "header", FieldValue: "user", Terminal: true },
    { Field: "cookie", FieldValue: "id", CookieConfig: { TTL: "1m", Path: "/" } },
  ];
  await using w = await world([anyVersion({ Policy: "ring_hash", HashPolicies })], [v1, v2, v3]);
  const homes = (api = w.api({ background: false })) =>
    Promise.all(Array.from({ length: 90 }, (_, at) => textOf(api.fetch("/", { headers: { user: `user-${at}` } }))));
  const before = await homes();
  for (const name of ["api-v1", "api-v2", "api-v3"]) assert.ok(before.filter((each) => each === name).length > 15);
  assert.deepEqual(await homes(), before);

  const api = w.api({ background: false });
  const first = await api.fetch("/");
  const [cookie, ...attributes] = first.headers.get("set-cookie")!.split("; ");
  assert.deepEqual(attributes, ["Max-Age=60", "Path=/", "HttpOnly"]);
  const home = await first.text();
  for (let call = 0; call < 10; call++) {
    const again = await api.fetch("/", { headers: { cookie } });
    assert.deepEqual([await again.text(), again.headers.get("set-cookie")], [home, null]);
  }

  w.reply = (name) => (name === "api-v3" ? Promise.reject(refusal()) : new Response(name));
  for (let at = 0; api.ejected.length === 0; at++, w.skippedMs += 500)
    await api.fetch("/", { headers: { user: `user-${at}` } });
  w.calls.length = 0;
  const after = await homes(api);
  assert.ok(!w.calls.includes("api-v3") && before.every((name, at) => name === "api-v3" || name === after[at]));
});

test("after the test agent has settled, a routing client obeys new rules", async () => {
  await using w = await world([resolver(), to("v1")], [v1, v2]);
  const apis = [w.api(), w.api({ background: false })];
  for (const version of ["v1", "v2", "v1"]) {
    await w.write(to(version));
    await w.agent.settled();
    for (const api of apis) assert.equal(await textOf(api.fetch("/")), `api-${version}`);
  }
});

test("round robin takes turns", async () => {
  await using w = await world([anyVersion({ Policy: "round_robin" })], [v1, v2, v3]);
  const api = w.api();
  for (let call = 0; call < 6; call++) await api.fetch("/");
  assert.deepEqual([new Set(w.calls).size, w.calls.slice(0, 3)], [3, w.calls.slice(3)]);
});

test("no pattern and no path can hang the client, or lead out of a rewritten prefix", async () => {
  const route = (HTTP: object, more = {}) => ({ Match: { HTTP }, Destination: { Service: "other", ...more } });
  const routes = [
    route({ PathRegex: "/(a+)+" }),
    route({ PathRegex: `(${"x".repeat(900)}){1000}` }),
    route({ Header: [{ Name: "long", Regex: "[ab]*a[ab]{900}" }] }),
    route({ PathPrefix: "/old" }, { PrefixRewrite: "/public/" }),
  ];
  await using w = await world([router(routes)], [v1, other]);
  const api = w.api();
  assert.equal(await textOf(api.fetch(`/${"a".repeat(5000)}!`)), "api-v1");
  assert.match(api.warnings.join(), /^route 1 matches nothing: .*larger than/);
  await assert.rejects(api.fetch("/", { headers: { long: "ab".repeat(8000) } }), /too long for the routes'/);
  for (const path of ["/old../secret", "/old%2E./secret"]) await assert.rejects(api.fetch(path), /"\.\." segment/);
  assert.equal(await textOf(api.fetch("/old/../secret")), "api-v1");
});

test("the routing client names what it does not obey", async () => {
  const RequestHeaders = { Set: { "x-ip": "%DOWNSTREAM_REMOTE_ADDRESS%", host: "a", "a b": "c", "x-sale": "5%" } };
  await using w = await world(
    [
      { Kind: "service-defaults", Name: "api", MeshGateway: { Mode: "local" } },
      { Kind: "service-resolver", Name: "other", Redirect: { Service: "other", Peer: "east" } },
      resolver({
        Failover: { "*": { Datacenters: ["dc2"] } },
        LoadBalancer: { Policy: "maglev", HashPolicies: [{ SourceIP: true }] },
      }),
      router([
        { Match: { HTTP: { PathExact: "/peer" } }, Destination: { Service: "other" } },
        { Destination: { RequestHeaders, RetryOn: ["refused-stream"] } },
      ]),
    ],
    [v1, other],
  );
  const api = w.api({ background: false });
  await assert.rejects(api.fetch("/peer"), /api leads to the peer east, which this client cannot call/);
  w.reply = (_, { headers }) => Response.json([...new Headers(headers)]);
  assert.deepEqual(await (await api.fetch("/", { headers: { "x-ip": "forged" } })).json(), [["x-sale", "5%"]]);
  for (const part of [
    "at a peer",
    "mesh gateway",
    "SourceIP",
    "header x-ip",
    "header host",
    "header a b",
    "refused-stream",
  ])
    assert.equal(api.warnings.filter((warning) => warning.includes(part)).length, 1, part);
  assert.deepEqual(
    w.warnings,
    api.warnings.map((warning) => `routing to api: ${warning}`),
  );
});

test("the Hono proxy obeys the rules, and tells unreadable rules from a slow instance", async () => {
  const Destination = { Service: "other", PrefixRewrite: "/longer/", ResponseHeaders: { Set: { "x-route": "old" } } };
  await using w = await world([router([{ Match: { HTTP: { PathPrefix: "/old/" } }, Destination }])], [v1, other]);
  const options = { prefix: "/api", discover: { fetch: w.send, background: false }, timeoutMs: 20, onError() {} };
  const app = () => new Hono().use(consul(w.client())).all("/api/*", proxy("api", options));
  w.reply = (name, _, url) => {
    const response = new Response(`${name} ${new URL(url).pathname}`, {
      headers: { location: new URL("/login", url).href },
    });
    return Object.defineProperty(response, "url", { value: url });
  };
  const response = await app().request("/api/old/a");
  assert.deepEqual(
    [await response.text(), response.headers.get("x-route"), response.headers.get("location")],
    ["other /longer/a", "old", "/api/login"],
  );
  w.reply = never;
  assert.equal((await app().request("/api/old/a")).status, 504);
  w.intercept = failing("discovery-chain");
  assert.equal((await app().request("/api/old/a")).status, 503);
});

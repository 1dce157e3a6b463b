// What `NoInstanceError` says, and what finding that out costs, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { proxy } from "../../../runtimes/hono/proxy.ts";
import { type ClientFetch, createClient, type DiscoverOptions, NoInstanceError } from "../../../src/client/index.ts";
import { createClient as createRouting } from "../../../src/client/routing/index.ts";
import { manage, newToken, ROOT, withServer } from "../../agent/acl/fixture.ts";
import { setInstance } from "../../features/alerts/support.ts";
import type { TestAgent } from "../../support/agent.ts";
import { FakeClock, settle } from "../fake-clock.ts";

const ONCE = { background: false, freshMs: Infinity, fetch: async () => new Response("ok") };
const fetchOf =
  ({ running }: TestAgent, urls: string[] = []): ClientFetch =>
  (url, init) => (urls.push(url), running.fetch(new Request(url, init), "127.0.0.1"));
const failure = (call: Promise<unknown>): Promise<NoInstanceError> =>
  call.then(
    () => assert.fail("the call succeeded"),
    (error) => (assert.ok(error instanceof NoInstanceError, String(error)), error),
  );

for (const [kind, create] of [
  ["plain", createClient],
  ["routing", createRouting],
] as const)
  test(`the ${kind} client says why there is no instance`, () =>
    withServer(async (agent) => {
      await setInstance(agent, "web-1", "critical", "app", "password=hunter2");
      await manage(agent, "PUT", "catalog/register", {
        Node: "app",
        Address: "10.1.0.1",
        Service: { Service: "api", Tags: ["V1"] },
      });
      const noNodes = await newToken(agent, 'service_prefix "" { policy = "read" }');
      const rights = "the token needs service:read and node:read";
      const rows: [string, DiscoverOptions, string, string][] = [
        ["wbe", {}, "not-registered", "no such service is registered"],
        ["api", { tag: ["v1", "v2"] }, "no-tag", "none has the tag v1 and v2"],
        ["api", { tag: "v1", filter: "Service.Port == 9" }, "filtered", "none matches the filter"],
        ["web", {}, "unhealthy", 'all have a failing check, such as "http"'],
        ["api", { token: noNodes.secret }, "no-rights", rights],
        ["web", { token: noNodes.secret }, "no-rights", rights],
      ];
      if (kind === "plain") rows.push(["api", { token: "" }, "no-rights", rights]);
      const client = create({ fetch: fetchOf(agent), clock: new FakeClock(), token: ROOT });
      for (const [name, options, reason, text] of rows) {
        const error = await failure(client.discover(name, { ...ONCE, ...options }).fetch("/"));
        assert.equal(error.reason, reason, error.message);
        assert.equal(error.message.replace(/(?<=of \w+)\.\S+/, ""), `no instance of ${name} is known: ${text}`);
      }
      await client.close();
    }));

test("a call that succeeds asks for no reason, and those that fail share one for five seconds", () =>
  withServer(async (agent) => {
    await setInstance(agent, "api-1", "passing");
    const urls: string[] = [];
    const clock = new FakeClock();
    const client = createClient({ fetch: fetchOf(agent, urls), clock, token: ROOT });
    await client.discover("api", ONCE).fetch("/");
    assert.equal(urls.length, 1);
    const reasons = async (): Promise<string[]> => {
      const calls = Array.from({ length: 50 }, () => failure(client.discover("web", ONCE).fetch("/")));
      return [...new Set((await Promise.all(calls)).map(({ reason }) => reason))];
    };
    assert.deepEqual([await reasons(), await reasons(), urls.length], [["not-registered"], ["not-registered"], 4]);
    await setInstance(agent, "web-1", "critical");
    await clock.advance(5000);
    assert.deepEqual([await reasons(), urls.length], [["unhealthy"], 5]);
    await client.close();
  }));

test("an agent that does not give the reason delays the error by a second", () =>
  withServer(async (agent) => {
    const clock = new FakeClock();
    const asked = Promise.withResolvers<void>();
    const fetch: ClientFetch = (url, init) =>
      url.includes("passing") ? fetchOf(agent)(url, init) : (asked.resolve(), new Promise(() => {}));
    const client = createClient({ fetch, clock, token: ROOT });
    const failing = failure(client.discover("web", ONCE).fetch("/"));
    await asked.promise;
    await settle();
    await clock.advance(1000);
    const { reason, message } = await failing;
    assert.deepEqual([reason, message], ["unknown", "no instance of web is known"]);
    await client.close();
  }));

test("Hono's proxy gives the reason to onError, and not to the visitor", () =>
  withServer(async (agent) => {
    const client = createClient({ fetch: fetchOf(agent), clock: new FakeClock(), token: ROOT });
    const errors: unknown[] = [];
    const app = new Hono()
      .use((c, next) => (c.set("consul" as never, client as never), next()))
      .all(proxy("web", { discover: ONCE, onError: (error) => errors.push(error) }));
    const response = await app.request("/");
    assert.deepEqual([response.status, await response.text()], [503, "web has no healthy instance\n"]);
    assert.equal((errors[0] as NoInstanceError).reason, "not-registered");
    await client.close();
  }));

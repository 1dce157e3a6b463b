// Node and Deno refuse some ports before they connect. Bun connects to any.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { consul, proxy } from "../../runtimes/hono/index.ts";
import { createClient } from "../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../src/client/routing/index.ts";
import { startTestAgent } from "../../runtimes/testing/index.ts";

const BLOCKED = /fetch blocks port 6000: move 127.0.0.1:6000 to another port/;
/** The global `fetch`, which sends nothing. On Bun, what Node's does. */
const blocking =
  "Bun" in globalThis
    ? () => Promise.reject(new TypeError("fetch failed", { cause: new Error("bad port") }))
    : undefined;

test("an agent on a port that fetch blocks gives an error that says so", async () => {
  await assert.rejects(createClient({ address: "127.0.0.1:6000", fetch: blocking }).status.leader(), BLOCKED);
});

test("an instance on a port that fetch blocks gives an error that says so, also to the proxy's log", async () => {
  await using agent = await startTestAgent();
  await agent.client.catalog.register({ Node: "n", Address: "127.0.0.1", Service: { Service: "web", Port: 6000 } });
  for (const create of [createClient, createRoutingClient]) {
    await using client = create({ fetch: agent });
    await assert.rejects(client.discover("web", { fetch: blocking }).fetch("/"), BLOCKED);
    let logged: unknown;
    const handler = proxy("web", { discover: { fetch: blocking }, onError: (error) => (logged = error) });
    const response = await new Hono().use(consul(client)).all("*", handler).request("/");
    assert.deepEqual([response.status, await response.text()], [502, "the request to web failed\n"]);
    assert.match(String(logged), BLOCKED);
  }
});

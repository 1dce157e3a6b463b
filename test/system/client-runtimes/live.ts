// Tests the client against a real agent on every runtime, with the runtime's own `fetch`, clock and timers.
import assert from "node:assert/strict";
import { createClient, json, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";

const address = (base: string): { address: string; hostname: string; port: number } => {
  const { hostname, port, origin } = new URL(base);
  return { address: origin, hostname, port: Number(port) };
};
const unique = (): string => Math.random().toString(36).slice(2);

// This file also runs in workerd and Chromium, which cannot load the shared helper.
const WAIT_MS_MAX = 180_000;

async function eventually(what: string, holds: () => boolean): Promise<void> {
  for (const end = Date.now() + WAIT_MS_MAX; !holds();) {
    if (Date.now() > end) throw new Error(`not within ${WAIT_MS_MAX} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Pairs of name and test. Each test uses unique keys and names. */
export const live: [string, (base: string) => Promise<void>][] = [
  [
    "live: a route with a pattern, a timeout and header edits is obeyed, and so is its change",
    async (base) => {
      const { address: origin, hostname, port } = address(base);
      await using consul = createRoutingClient({ address: origin });
      const Name = `live-${unique()}`;
      const write = (entry: object) => consul.transport.write("PUT", "config", {}, {}, { Name, ...entry });
      const route = (value: string, more: object) => {
        const Match = { HTTP: { PathPrefix: "/old/", Header: [{ Name: "x-group", Regex: "a|b" }] } };
        const Destination = { PrefixRewrite: "/up/", ResponseHeaders: { Set: { "x-route": value } }, ...more };
        return write({ Kind: "service-router", Routes: [{ Match, Destination }] });
      };
      await write({ Kind: "service-defaults", Protocol: "http" });
      await route("first", { RequestTimeout: "1m" });
      await consul.agent.registerService({ Name, Address: hostname, Port: port });
      const service = consul.discover(Name, { background: true });
      await eventually("the instance is known", () => service.lookup().value.length === 1);
      const call = async (): Promise<unknown[]> => {
        const response = await service.fetch("/old/hello", {
          method: "POST",
          body: "you",
          headers: { "x-group": "b" },
        });
        return [await response.text(), response.headers.get("x-route"), response.url];
      };
      assert.deepEqual(await call(), ["hello you", "first", `${origin}/up/hello`]);
      await route("second", { RetryOn: ["refused-stream"] });
      await eventually("the change is seen", () => service.warnings.length === 1);
      assert.deepEqual(await call(), ["hello you", "second", `${origin}/up/hello`]);
    },
  ],
  [
    "live: keys are written, read, changed by compare-and-set, and followed",
    async (base) => {
      await using consul = createClient({ address: address(base).address });
      const key = `live/${unique()}`;
      const entry = consul.kv.entry(key, json<{ n: number }>());
      assert.equal(await entry.set({ n: 1 }), true);
      assert.deepEqual(await entry.update((value) => ({ n: (value?.n ?? 0) + 1 })), { n: 2 });
      const followed = consul.kv.follow(key, json<{ n: number }>(), { background: true });
      assert.deepEqual((await followed.ready()).value, { n: 2 });
      await entry.set({ n: 3 });
      await eventually("the change is seen", () => followed.lookup().value?.n === 3);
      assert.equal(followed.lookup().stale, false);
      await entry.delete();
      await eventually("the deletion is seen", () => followed.lookup().value === null);
    },
  ],
  [
    "live: all changes arrive on one stream if the server supports streams",
    async (base) => {
      const asked: string[] = [];
      await using consul = createClient({
        address: address(base).address,
        fetch: (url, init) => {
          if (init.method === "GET") asked.push(new URL(url).pathname);
          return fetch(url, init);
        },
      });
      const prefix = `live/${unique()}/`;
      const tree = consul.kv.followTree(prefix, text, { background: true });
      assert.equal((await tree.ready()).value.size, 0);
      for (const name of ["a", "b", "c"]) {
        await consul.kv.put(prefix + name, name);
        await eventually("the key is seen", () => tree.lookup().value.get(name) === name);
      }
      await consul.kv.delete(`${prefix}b`);
      await eventually("the deletion is seen", () => tree.lookup().value.size === 2);
      assert.deepEqual([...tree.lookup().value.keys()], ["a", "c"]);
      // The one read asks whether the tree was empty for lack of a right.
      assert.deepEqual(asked, [`/v1/watch/kv/${prefix}`, `/v1/kv/${prefix}`]);
    },
  ],
  [
    "live: a service registers itself, is discovered and called, and is gone after close",
    async (base) => {
      const { address: origin, hostname, port } = address(base);
      await using consul = createClient({ address: origin });
      const Name = `web-${unique()}`;
      const web = consul.discover(Name, { background: true });
      assert.deepEqual((await web.ready()).value, []);
      const registration = await consul.register(
        { Name, Address: hostname, Port: port },
        { background: true, ttlMs: 5_000 },
      );
      await eventually("the instance is there", () => web.lookup().value.length === 1);
      const response = await web.fetch("/up/hello", { method: "POST", body: "you" });
      assert.equal(await response.text(), "hello you");
      await registration.close();
      await eventually("the instance is gone", () => web.lookup().value.length === 0);
    },
  ],
  [
    "live: without a background watch, a lookup makes one request and is then cached",
    async (base) => {
      await using consul = createClient({ address: address(base).address });
      const agent = consul.discover("consul", { background: false });
      const first = await agent.ready();
      assert.ok(first.value.length >= 1);
      assert.deepEqual([first.source, first.stale, first.error], ["server", false, null]);
      assert.equal(agent.lookup().value, first.value);
    },
  ],
  [
    "live: a lock has one holder at a time, a growing fencing number, and guarded writes",
    async (base) => {
      await using consul = createClient({ address: address(base).address });
      const key = `live/${unique()}`;
      const first = await consul.lock(key, { value: "a" });
      assert.ok(first);
      assert.equal(await consul.lock(key, { tryForMs: 100 }), null);
      const guarded = { KV: { Verb: "set", Key: `${key}-data`, Value: "x" } };
      assert.equal((await consul.txn([first.guard, guarded])).ok, true);
      const { fence } = first;
      await first.release();
      assert.equal((await consul.txn([first.guard, guarded])).ok, false);
      const second = await consul.lock(key);
      assert.ok(second && second.fence > fence, `${second?.fence} after ${fence}`);
      await second.release();
      await second.cleanUp();
      assert.equal((await consul.kv.entry(`${key}-data`, text).get()).value, "x");
    },
  ],
];

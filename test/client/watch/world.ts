// A client and a real agent on virtual clocks. The network between them counts its connections, and can fail.
import type { TestContext } from "node:test";
import { type ClientFetch, createClient, text } from "../../../src/client/index.ts";
import type { TestAgentOptions } from "../../support/agent.ts";
import { copies } from "../copies.ts";
import { settle } from "../fake-clock.ts";

export const names = (count: number, prefix = "flags/") => Array.from({ length: count }, (_, at) => prefix + at);

/** Answers for the routes that Consul lacks. */
export const asConsul = ({ pathname }: URL) =>
  /^\/v1\/(watch|batch)/.test(pathname) ? new Response("Invalid URL path", { status: 404 }) : undefined;

export async function world(t: TestContext, options: TestAgentOptions = {}) {
  const { agent, clock } = await copies(t, options);
  const open = new Set<{ cut(): void; isDead?: boolean }>();
  const fetch: ClientFetch = (given, init) =>
    new Promise((resolve, reject) => {
      const url = new URL(given);
      const over = new AbortController();
      const link = { cut: () => over.abort(new TypeError("connection reset")), isDead: self.isLosing };
      self.requests.push(url);
      const own = self.intercept?.(url);
      if (own) return resolve(own);
      self.peak = Math.max(self.peak, open.add(link).size);
      over.signal.addEventListener("abort", () => (open.delete(link), reject(over.signal.reason as Error)));
      init.signal?.addEventListener("abort", link.cut);
      if (link.isDead) return;
      agent.running.fetch(new Request(url, { ...init, signal: over.signal }), "127.0.0.1").then((response) => {
        const reader = (response.body ?? new Blob([]).stream()).getReader();
        const body = new ReadableStream({
          start: (stream) =>
            over.signal.addEventListener("abort", () => {
              stream.error(over.signal.reason);
              reader.cancel().catch(() => {});
            }),
          async pull(stream) {
            const { done, value } = await reader.read();
            if (link.isDead) return new Promise(() => {});
            if (!done) return stream.enqueue(value);
            open.delete(link);
            stream.close();
          },
          cancel: link.cut,
        });
        if (!link.isDead) resolve(new Response(body, response));
      }, reject);
    });
  const frozen = { now: 0, wall: 0 };
  const own = {
    fetch,
    clock: {
      sleep: clock.sleep,
      random: clock.random,
      now: () => clock.now() + frozen.now,
      wall: () => clock.wall() + frozen.wall,
    },
  };
  const client = createClient(own);
  t.after(() => client.close());
  const direct: ClientFetch = (url, init) => agent.running.fetch(new Request(url, init), "127.0.0.1");
  const writer = createClient({ fetch: direct, silenceMs: Infinity });
  const self = {
    client,
    options: own,
    writer,
    clock,
    open,
    requests: [] as URL[],
    peak: 0,
    /** Requests that begin now never get an answer. */
    isLosing: false,
    intercept: undefined as ((url: URL) => Response | undefined) | undefined,
    follow: (key: string) => client.kv.follow(key, text),
    async put(keys: string | string[], Value: string) {
      const all = [keys].flat().map((Key) => ({ KV: { Verb: "set" as const, Key, Value } }));
      while (all.length) await self.whilst(writer.txn(all.splice(0, 64)));
    },
    /** Time passes while no timer runs, and the connections die without a word. */
    freeze(ms: number, isSuspended = false) {
      frozen.wall += ms;
      frozen.now += isSuspended ? 0 : ms;
      for (const link of open) link.isDead = true;
    },
    async pass(ms: number) {
      for (let left = ms; left > 0; left -= 1_000) {
        await self.settle();
        await agent.advance(Math.min(left, 1_000));
        await clock.advance(Math.min(left, 1_000));
      }
      await self.settle();
    },
    async settle() {
      for (let seen = -1; seen < self.requests.length; await settle(2)) {
        seen = self.requests.length;
        await agent.advance(1);
      }
    },
    /** Fails if that takes more of the client's time. */
    async until(condition: () => unknown, mostMs = 90) {
      for (const since = clock.now(); !condition(); await self.pass(mostMs / 30))
        if (clock.now() - since > mostMs) throw new Error(`not within ${mostMs} ms: ${String(condition)}`);
    },
    async whilst<T>(promise: Promise<T>, mostMs?: number): Promise<T> {
      let isSettled = false;
      const settled = () => (isSettled = true);
      promise.then(settled, settled);
      await self.until(() => isSettled, mostMs);
      return promise;
    },
  };
  return self;
}

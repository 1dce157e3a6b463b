// Tries every method of the client against silence, a foreign reply, an abort and `close()`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { createClient } from "../../src/client/client.ts";
import { ClientError, createClient as appClient } from "../../src/client/index.ts";
import { isOutage } from "../../src/client/outage.ts";
import { FakeClock, settle, until, whilst } from "./fake-clock.ts";
import { HANDLES, LONG, PATIENT, PLAIN, TIMED, UNTRIED } from "./method-cases.ts";
import { served, FOREIGN_REPLIES } from "./foreign-reply-samples.ts";

const CASES = new Map([...PLAIN, ...LONG, ...TIMED, ...PATIENT]);

function methodsOf(holder: object, prefix = ""): string[] {
  const names = Object.getOwnPropertyNames(holder.constructor === Object ? holder : Object.getPrototypeOf(holder));
  return names.flatMap((name) => {
    const path = prefix + name;
    const member = Object(holder)[name];
    if (HANDLES.has(path)) return methodsOf(member(...HANDLES.get(path)!), `${path}.`);
    if (typeof member === "function") return name === "constructor" ? [] : [path];
    return member && typeof member === "object" && !Array.isArray(member) ? methodsOf(member, `${path}.`) : [];
  });
}

/** Calls a method. Of a generator, it takes the first value. */
async function call(client: object, method: string, options: object): Promise<unknown> {
  let member = Object(client);
  let path = "";
  for (const name of method.split(".")) {
    path += `${path && "."}${name}`;
    member = HANDLES.has(path) ? member[name](...HANDLES.get(path)!) : member[name];
  }
  const result = member(...CASES.get(method)!, { onError() {}, ...options });
  if (!result.next) return result;
  for await (const value of result) return value;
}

/** Starts a method on a client that has reached an agent once. Without `answer`, the address is silent from then on. */
async function start(method: string, answer?: () => Response, options = {}) {
  const clock = new FakeClock();
  const sent: RequestInit[] = [];
  const stop = new AbortController();
  const client = createClient({
    clock,
    async fetch(url, init) {
      if (url.endsWith("/first")) return served(404, "", { "X-Consul-Default-Acl-Policy": "allow" });
      sent.push(init);
      return answer?.() ?? new Promise<never>(() => {});
    },
  });
  await client.kv.get("first");
  let isDone = false;
  const outcome: Promise<{ value?: unknown; error?: unknown }> = call(client, method, {
    signal: stop.signal,
    ...options,
  })
    .then(
      (value) => ({ value }),
      (error) => ({ error }),
    )
    .finally(() => (isDone = true));
  await until(() => sent.length > 0);
  return {
    clock,
    sent,
    stop,
    client,
    outcome,
    isDone: () => isDone,
    /** Ends the call and the client, which must leave no timer and no request. */
    async end() {
      stop.abort();
      await whilst(clock, 5_000, Promise.all([outcome, client.close()]));
      await clock.advance(60_000);
      assert.equal(clock.sleeps.size, 0, "a timer is left");
      assert.ok(answer || sent.every(({ signal }) => signal?.aborted), "a request is left");
    },
  };
}

/** Tries all methods at once, and lists those that fail. */
async function tryAll(trial: (method: string) => Promise<void>): Promise<void> {
  const failures: string[] = [];
  await Promise.all(
    [...CASES.keys()].map((method) => trial(method).catch((error) => failures.push(`${method}: ${error}`))),
  );
  assert.deepEqual(failures, []);
}

test("every method of the client has a case", async () => {
  const methods = [];
  for (const create of [appClient, createClient]) {
    const client = create({ clock: new FakeClock(), fetch: async () => served(503) });
    methods.push(...methodsOf(client));
    await client.close();
  }
  assert.deepEqual([...new Set(methods)].sort(), [...CASES.keys(), ...UNTRIED.keys()].sort());
});

test("silence makes every method fail or ask again, unless it rightly takes long", () =>
  tryAll(async (method) => {
    // A single call with a signal leaves the limit to that.
    let it = await start(method, undefined, PLAIN.has(method) ? { signal: undefined } : {});
    if (LONG.has(method)) {
      assert.equal(it.clock.sleeps.size, 0);
      await it.end();
      it = await start(method, undefined, { silenceMs: 1_000 });
    }
    if (PATIENT.has(method)) {
      await whilst(
        it.clock,
        5_000,
        until(() => it.sent.length > 1),
      );
      assert.ok(!it.isDone());
    } else {
      const { error } = await whilst(it.clock, 5_000, it.outcome);
      assert.match(`${error}`, /no answer/);
      if (!TIMED.has(method)) assert.equal(`${error}`.includes("may have happened"), it.sent[0]!.method !== "GET");
    }
    assert.ok(it.clock.now() <= 40_000, `it took ${it.clock.now()} ms`);
    await it.end();
  }));

for (const [name, foreign] of Object.entries(FOREIGN_REPLIES))
  test(`${name} is an outage for every method`, () =>
    tryAll(async (method) => {
      const it = await start(method, foreign);
      if (PATIENT.has(method)) {
        await whilst(
          it.clock,
          5_000,
          until(() => it.sent.length > 3 || it.isDone()),
        );
        assert.ok(!it.isDone(), "it has stopped waiting");
      } else {
        const { error } = await (TIMED.has(method) ? whilst(it.clock, 1_000, it.outcome) : it.outcome);
        // That is also how old versions of Consul say that they lack a route.
        const mayLackRoute =
          name === "an empty 404" && /^(changes|history|operator)|xds|version|exported|restoreWith/.test(method);
        assert.ok(error && (error instanceof ClientError || TIMED.has(method)), `${error}`);
        assert.ok(isOutage(error) || mayLackRoute, `${error}`);
      }
      await it.end();
    }));

test("an abort ends every method", () =>
  tryAll(async (method) => {
    const it = await start(method);
    const reason = new Error("enough");
    it.stop.abort(reason);
    await until(it.isDone);
    const { error, value } = await it.outcome;
    // For these, the signal is the usual way to end.
    if (PATIENT.has(method) || /^changes\.(follow|watch)/.test(method)) assert.ok(!error && !value, `${error}`);
    else if (method !== "register") assert.equal(error, reason);
    await it.end();
  }));

test("`close()` ends every wait that has no limit, and lets single requests finish", () =>
  tryAll(async (method) => {
    const it = await start(method);
    await whilst(it.clock, 1_000, it.client.close());
    await settle();
    if (PATIENT.has(method)) await until(it.isDone);
    else if (TIMED.has(method)) await whilst(it.clock, 1_000, it.outcome);
    else assert.ok(!it.isDone() && !it.sent[0]!.signal?.aborted);
    await it.end();
  }));

test("no method takes an agent's reply for a foreign one, even if its headers are hidden", async () => {
  for (const hides of [false, true]) {
    await using agent = await startTestAgent({ fetch: () => new Response() });
    const client = createClient({
      silenceMs: Infinity,
      async fetch(url, init) {
        const response = await agent.fetch(url, init);
        // A listener adds the date.
        const headers = hides ? {} : { ...Object.fromEntries(response.headers), Date: new Date().toUTCString() };
        return new Response(response.body, { status: response.status, headers });
      },
    });
    for (const method of [...PLAIN.keys(), "snapshot.save", "agent.monitor"])
      await call(client, method, {}).catch((error) =>
        assert.ok(error.status && !error.isStranger, `${method}: ${error}`),
      );
  }
});

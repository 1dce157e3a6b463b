// What calls do when instances die, are replaced, or lose their heartbeats in an outage. Both clients, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientFetch, DiscoverOptions, ServiceRequest } from "../../src/client/index.ts";
import { ClientError, createClient, longPolls, NoInstanceError } from "../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../src/client/routing/index.ts";
import { FakeClock, settle, until, whilst } from "./fake-clock.ts";
import { FakeConsul } from "./fake-consul.ts";

const failure = (code: string): Error => new TypeError("fetch failed", { cause: { code } });
const Chain = {
  StartNode: "own",
  Nodes: { own: { Type: "resolver", Resolver: { Target: "web" } } },
  Targets: { web: { ID: "web", Service: "web", Subset: {} } },
};

function world(create: typeof createClient, options: DiscoverOptions, ...hosts: string[]) {
  const clock = new FakeClock();
  const consul = new FakeConsul(clock);
  const fetch: ClientFetch = async (url, init) => {
    const response = await consul.fetch(url, init);
    return response.ok && url.includes("discovery-chain") ? Response.json({ Chain }, response) : response;
  };
  const client = create({ fetch, clock, watchSource: longPolls });
  const self = {
    clock,
    consul,
    alive: new Set(hosts),
    calls: [] as string[],
    dead: (): Promise<Response> => Promise.reject(failure("ECONNREFUSED")),
    list: (...listed: string[]) => consul.change(() => (consul.instances = listed.map((id) => ({ id, address: id })))),
    web: () => client.discover("web", { fetch: send, ...options }),
    call: (request?: ServiceRequest) =>
      self
        .web()
        .fetch("/", request)
        .then((response) => response.text()),
    /** Lets time pass until the call has ended. */
    slowCall: (request?: ServiceRequest) => whilst(clock, 100, self.call(request)),
    [Symbol.asyncDispose]: () => client.close(),
  };
  const send: ClientFetch = async (url) => {
    const { hostname } = new URL(url);
    self.calls.push(hostname);
    return self.alive.has(hostname) ? new Response(hostname) : self.dead();
  };
  self.list(...hosts);
  return self;
}
const post = { method: "POST", body: "a" };
const modes: Record<string, DiscoverOptions> = {
  "with a watch": { background: true },
  "on demand": { background: false },
  "with waitUntil": { background: false, waitUntil() {} },
};

for (const [kind, create] of Object.entries({ plain: createClient, routing: createRoutingClient })) {
  for (const [mode, options] of Object.entries(modes)) {
    test(`a ${kind} client ${mode} that has no value asks again after an outage, without a stampede`, async () => {
      await using w = world(create, options, "a");
      w.consul.go("refused");
      for (let round = 0; round < 4; round++) {
        const calls = Array.from({ length: 30 }, () => assert.rejects(w.call(), /ECONNREFUSED/));
        await w.clock.advance(5_000);
        await whilst(w.clock, 500, Promise.all(calls));
      }
      assert.ok(w.consul.requests <= 2 + w.clock.now() / 500, `${w.consul.requests} in ${w.clock.now()} ms`);
      await w.clock.advance(60_000);
      await assert.rejects(w.slowCall());
      w.consul.go(null);
      const start = w.clock.now();
      assert.equal(await w.slowCall(), "a");
      assert.ok(w.clock.now() - start <= 1_100, `${w.clock.now() - start} ms`);
    });

    test(`a ${kind} client ${mode} calls the instances that it knew for 15 s after an outage`, async () => {
      await using w = world(create, options, "a");
      const pass = async (ms: number, isDone: () => boolean): Promise<void> => {
        for (let step = 0; !isDone(); step++) {
          assert.ok(step < 100);
          await w.clock.advance(ms);
          assert.equal(await w.slowCall(), "a");
          await settle();
        }
      };
      await w.slowCall();
      w.consul.go(503);
      await pass(3_000, () => w.web().lookup().error instanceof ClientError);
      w.list();
      w.consul.go(null);
      await pass(1_000, () => w.web().lookup().value.length === 0);
      await w.clock.advance(10_000);
      assert.equal(await w.slowCall(post), "a");
      await w.clock.advance(6_000);
      await assert.rejects(w.slowCall(), NoInstanceError);
    });

    test(`a ${kind} client ${mode} believes an empty list at once, unless an outage has emptied it`, async () => {
      await using w = world(create, options, "a");
      await w.slowCall();
      w.list();
      await w.clock.advance(61_000);
      await assert.rejects(w.slowCall(), NoInstanceError);
      for (const gone of [503, null]) {
        w.consul.go(gone);
        await w.clock.advance(61_000);
        await assert.rejects(w.slowCall(), NoInstanceError);
      }
    });
  }

  test(`a ${kind} client finds the new instances when all that it knows are gone`, async () => {
    const rows: [DiscoverOptions, ageMs: number, old: string, ServiceRequest][] = [
      [modes["on demand"]!, 100, "a", post],
      [modes["on demand"]!, 4_000, "abcdefghij", post],
      [modes["with waitUntil"]!, 50_000, "ab", {}],
    ];
    for (const [options, ageMs, old, request] of rows) {
      await using w = world(create, options, ...old);
      await w.call();
      await w.clock.advance(ageMs);
      w.alive = new Set(["new"]);
      w.list("new");
      const before = w.consul.requests;
      const calls = Promise.all(Array.from({ length: 20 }, () => w.call(request)));
      assert.deepEqual(await calls, Array(20).fill("new"));
      assert.ok(w.consul.requests - before <= 2, `${w.consul.requests - before} reads`);
    }
  });

  test(`a ${kind} client whose watch pauses after an outage finds the new instances too`, async () => {
    await using w = world(create, { background: true }, "old");
    await w.slowCall();
    w.consul.go("refused");
    await w.clock.advance(120_000);
    w.alive = new Set(["new"]);
    w.list("new");
    w.consul.go(null);
    assert.equal(await w.slowCall(), "new");
  });

  test(`a ${kind} client loses no request when one of two instances is killed under load`, async () => {
    await using w = world(create, { background: false, freshMs: Infinity }, "a", "b");
    await w.web().ready();
    w.alive.delete("b");
    const kill = Promise.withResolvers<Response>();
    w.dead = () => kill.promise;
    const inFlight = Promise.all(Array.from({ length: 100 }, () => w.call()));
    await until(() => w.calls.length === 100);
    assert.ok(w.calls.filter((host) => host === "b").length > 20);
    kill.reject(failure("ECONNRESET"));
    assert.deepEqual(await inFlight, Array(100).fill("a"));

    await using other = world(create, { background: false, freshMs: Infinity }, "a", "b");
    other.alive.delete("b");
    await other.web().ready();
    assert.deepEqual(await Promise.all(Array.from({ length: 100 }, () => other.call(post))), Array(100).fill("a"));
  });

  test(`a ${kind} client never repeats a POST that may have arrived, but sends no more there`, async () => {
    const ends = [
      async () => new Response("", { status: 521 }),
      () => Promise.reject(new Error("Network connection lost.")),
    ];
    for (const dead of ends) {
      await using w = world(create, { background: false, freshMs: Infinity }, "a", "b");
      w.alive.delete("b");
      w.dead = dead;
      for (let call = 0; call < 40; call++) {
        await w.call(post).catch(() => {});
        await w.clock.advance(300);
      }
      assert.deepEqual([w.calls.length, w.calls.filter((host) => host === "b").length], [40, 1]);
    }
  });
}

test("lookups without a value ask again soon after an outage", async () => {
  await using w = world(createClient, modes["with waitUntil"]!, "a");
  w.consul.go(503);
  for (let step = 0; step < 40; step++, await w.clock.advance(250)) {
    w.web().lookup();
    await settle(2);
  }
  assert.ok(w.consul.requests <= 21, `${w.consul.requests} requests`);
  w.consul.go(null);
  await w.clock.advance(500);
  await until(() => w.web().lookup().value.length === 1);
});

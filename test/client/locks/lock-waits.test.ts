// How a wait for a lock ends: by `tryForMs` on a slow or silent link, and by `close`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { acquireLock, createClient, type LockOptions, TimeoutError } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { FakeClock, until, whilst } from "../fake-clock.ts";
import { FakeStore } from "../fake-store.ts";

/** Each request takes effect at once. Its reply is delayed according to its number. */
function world(delayMs: (request: number) => number = () => 0) {
  const store = new FakeStore();
  const clock = new FakeClock();
  let requests = 0;
  const client = createClient({
    clock,
    async fetch(url, init) {
      const ms = delayMs(requests++);
      const response = await store.agent.fetch(url, init);
      if (ms) await clock.sleep(ms, init.signal ?? undefined);
      init.signal?.throwIfAborted();
      return response;
    },
  });
  const lock = (options: LockOptions) => client.lock("k", options);
  const semaphore = (options: LockOptions) => acquireSemaphore(client, "s", 1, { ...clock, ...options });
  return { store, clock, client, lock, semaphore };
}

for (const [kind, requests] of [
  ["lock", 4],
  ["semaphore", 5],
] as const) {
  test(`${kind}: tryForMs is on time against a silent agent`, async () => {
    for (const [tryForMs, endsAt] of [
      [0, 2_000],
      [1_000, 2_000],
      [3_000, 3_000],
      [14_000, 14_000],
    ]) {
      const it = world(() => Infinity);
      await assert.rejects(whilst(it.clock, 500, it[kind]({ tryForMs, onError() {} })), TimeoutError);
      assert.equal(it.clock.now(), endsAt);
    }
  });

  test(`${kind}: whichever reply comes too late, the attempt ends on time and leaves nothing held`, async () => {
    for (let late = 0; late < requests; late++) {
      const it = world((request) => (request === late ? 6_000 : 0));
      await assert.rejects(whilst(it.clock, 500, it[kind]({ tryForMs: 3_000 })), TimeoutError);
      assert.equal(it.clock.now(), 3_000);
      await it.clock.advance(3_000);
      await until(() => it.store.sessions.size === 0 && it.clock.sleeps.size === 0);
      assert.deepEqual(
        [...it.store.entries.values()].filter(({ Key, Session }) => Session || /session/.test(Key)),
        [],
      );
    }
  });

  test(`${kind}: any tryForMs makes one whole attempt over a slow link`, async () => {
    for (const tryForMs of [0, 1, 1_000, 3_000]) {
      const it = world(() => 1_500);
      assert.ok(await whilst(it.clock, 500, it[kind]({ tryForMs, sessionTtlMs: 60_000 })));
      assert.equal(await whilst(it.clock, 500, it[kind]({ tryForMs })), null);
    }
  });
}

test("tryForMs ends a wait for the holder if the agent falls silent", async () => {
  const it = world((request) => (request > 1 ? Infinity : 0));
  await createClient({ fetch: it.store.agent.fetch, clock: it.clock }).lock("k");
  await assert.rejects(whilst(it.clock, 500, it.lock({ tryForMs: 3_000 })), TimeoutError);
  assert.equal(it.clock.now(), 5_500);
});

test("close ends every wait and its session, but no lock that is held", async () => {
  const { store, client, clock, lock, semaphore } = world();
  const held = [await lock({}), await semaphore({})];
  const patient = [lock({}), semaphore({}), acquireLock(client, "k", clock)].map((waiting) =>
    assert.rejects(waiting, /AbortError: the client was closed/),
  );
  const others = [lock({ tryForMs: 60_000 }), lock({ signal: new AbortController().signal })];
  await until(() => store.blocked === 7);
  await client.close();
  assert.deepEqual(
    [...store.sessions.keys()],
    held.map(({ session }) => session),
  );
  await Promise.all(patient);
  assert.deepEqual(await Promise.all(others), [null, null]);
  assert.ok(held.every(({ lost }) => !lost.aborted));
});

test("close ends a wait for a silent agent", async () => {
  const { client, clock } = world(() => Infinity);
  await Promise.all([assert.rejects(client.lock("k"), /was closed/), client.close()]);
  await clock.advance(1_000);
  await until(() => clock.sleeps.size === 0);
});

test("a request that arrives after close waits for its lock, and gets it", async () => {
  const { client, clock, store } = world();
  await client.close();
  const held = await client.lock("k");
  const waiting = client.lock("k");
  await until(() => store.blocked === 2);
  await clock.advance(700);
  await held.release();
  await using next = await waiting;
  assert.equal(store.entries.get("k")?.Session, next.session);
});

test("waitUntil covers the time in which a lock is held, but not the wait for it", async () => {
  const store = new FakeStore();
  let open = 0;
  const waitUntil = (promise: Promise<unknown>) => void (open++, promise.then(() => open--));
  const client = createClient({ fetch: store.agent.fetch, waitUntil });
  const first = await client.lock("k");
  const waiting = client.lock("k");
  await until(() => store.blocked === 2);
  const whileHeld = open;
  await first.release();
  await (await waiting).release();
  assert.deepEqual([whileHeld, open], [1, 0]);
  await (await client.lock("k", { waitUntil: () => assert.fail("there is no request") })).release();
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client } from "../../../src/client/index.ts";
import { acquireLock, ClientError, createClient, LockConflict, TimeoutError } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { FakeClock, settle, until, whilst } from "../fake-clock.ts";
import { FakeStore } from "../fake-store.ts";

interface World {
  store: FakeStore;
  client: Client;
  clock: FakeClock;
  options: { sleep(ms: number, signal?: AbortSignal): Promise<void>; now(): number };
}
function world(): World {
  const store = new FakeStore();
  const clock = new FakeClock();
  const options = { sleep: clock.sleep, now: clock.now };
  return { store, client: createClient({ fetch: store.agent.fetch }), clock, options };
}
const aborted = (signal: AbortSignal): Promise<void> => until(() => signal.aborted);

test("a free lock is acquired at once, and its key is deleted after release and cleanup", async () => {
  const { store, client, options } = world();
  const lock = await acquireLock(client, "a/.lock", { ...options, value: "me", sessionName: "mine" });
  assert.ok(lock);
  const entry = store.entries.get("a/.lock");
  assert.deepEqual(
    [entry?.Session, entry?.Flags, atob(entry?.Value ?? "")],
    [lock.session, "3304740253564472344", "me"],
  );
  assert.deepEqual(store.sessions.get(lock.session), { Name: "mine", TTL: "15s" });
  assert.equal(lock.lost.aborted, false);
  await lock.release();
  assert.deepEqual([...store.sessions], []);
  assert.equal(await lock.cleanUp(), true);
  assert.deepEqual([...store.entries], []);
});

test("a contender waits for a held lock, and the previous holder's cleanup does not remove it", async () => {
  const { store, client, options } = world();
  const first = await acquireLock(client, "k", options);
  assert.ok(first);
  const waiting = acquireLock(client, "k", options);
  await until(() => store.blocked === 2);
  await first.release();
  const second = await waiting;
  assert.ok(second);
  assert.equal(store.entries.get("k")?.Session, second.session);
  assert.equal(await first.cleanUp(), false);
  assert.ok(store.entries.has("k"));
  await second.release();
});

test("a lock attempt gives up when its timeout expires", async () => {
  const { store, client, clock, options } = world();
  const first = await acquireLock(client, "k", options);
  assert.ok(first);
  const trying = acquireLock(client, "k", { ...options, tryForMs: 5_000 });
  await until(() => store.blocked === 2);
  assert.match(store.agent.lines.at(-1) ?? "", /wait=5000ms/);
  await clock.advance(5_001);
  store.changed();
  assert.equal(await trying, null);
  assert.equal(store.sessions.size, 1);
  await first.release();
});

test("an aborted lock attempt leaves no lock or session behind", async () => {
  const { store, client, options } = world();
  const first = await acquireLock(client, "k", options);
  const controller = new AbortController();
  const trying = acquireLock(client, "k", { ...options, signal: controller.signal });
  await until(() => store.blocked === 2);
  controller.abort();
  assert.equal(await trying, null);
  assert.equal(store.sessions.size, 1);
  await first?.release();
});

test("a contender for a lock waits for the lock delay to pass", async () => {
  const { store, client, clock, options } = world();
  store.delayed.add("k");
  const trying = acquireLock(client, "k", options);
  await until(() => [...clock.sleeps].some(({ until }) => until === 5_000));
  store.delayed.clear();
  await clock.advance(5_000);
  const lock = await trying;
  assert.ok(lock);
  await lock.release();
});

test("a contender that loses its session during a lock delay reports that, and goes on with a new one", async () => {
  const { store, client, clock, options } = world();
  store.delayed.add("k");
  const errors: unknown[] = [];
  const trying = acquireLock(client, "k", { ...options, onError: (error) => errors.push(error) });
  await until(() => [...clock.sleeps].some(({ until }) => until === 5_000));
  store.sessions.clear();
  await clock.advance(7_500);
  await until(() => errors.length === 1);
  store.delayed.clear();
  const lock = await whilst(clock, 1_000, trying);
  assert.deepEqual([errors.length, [...store.sessions.keys()]], [1, [lock.session]]);
  await lock.release();
});

test("the client refuses to lock a key that is not a lock", async () => {
  const { store, client, options } = world();
  store.put("k", "a value");
  await assert.rejects(acquireLock(client, "k", options), LockConflict);
  assert.equal(store.sessions.size, 0);
});

test("a released lock can be acquired again even if the JSON parser rounds its 64-bit flags", async () => {
  const { store, options } = world();
  const exact = "3304740253564472344";
  const client = createClient({
    fetch: async (url, init) => {
      const response = await store.agent.fetch(url, init);
      return new Response((await response.text()).replaceAll(exact, String(BigInt(Number(exact)))), response);
    },
  });
  const first = await acquireLock(client, "k", options);
  assert.ok(first);
  await first.release();
  const second = await acquireLock(client, "k", options);
  assert.ok(second);
  await second.release();
  assert.equal(await second.cleanUp(), true);
});

test("a lock is lost when its session ends", async () => {
  const { store, client, options } = world();
  const lock = await acquireLock(client, "k", options);
  assert.ok(lock);
  await until(() => store.blocked === 1);
  store.expire(lock.session);
  await aborted(lock.lost);
});

test("a lock is lost when its key is deleted", async () => {
  const { store, client, options } = world();
  const lock = await acquireLock(client, "k", options);
  assert.ok(lock);
  await until(() => store.blocked === 1);
  store.entries.delete("k");
  store.changed();
  await aborted(lock.lost);
});

test("a session is renewed at half its TTL, and is lost once the agent has forgotten it", async () => {
  const { store, client, clock, options } = world();
  const lock = await acquireLock(client, "k", options);
  assert.ok(lock);
  const renewals = (): number => store.agent.lines.filter((line) => line.startsWith("PUT /v1/session/renew")).length;
  for (let count = 1; count <= 3; count++) {
    await settle();
    await until(() => [...clock.sleeps].some(({ until }) => until === clock.now() + 7_500));
    await clock.advance(7_500);
    await until(() => renewals() === count);
  }
  assert.equal(lock.lost.aborted, false);
  await until(() => [...clock.sleeps].some(({ until }) => until === clock.now() + 7_500));
  store.sessions.delete(lock.session);
  await clock.advance(7_500);
  await aborted(lock.lost);
});

test("a lock survives failed reads until consecutive failures exceed monitorRetries", async () => {
  for (const [failures, isLost] of [
    [2, false],
    [3, true],
  ] as const) {
    const { store, client, clock, options } = world();
    const lock = await acquireLock(client, "k", { ...options, monitorRetries: 2, monitorRetryMs: 1_000 });
    assert.ok(lock);
    await until(() => store.blocked === 1);
    store.failReads = 500;
    store.changed();
    for (let failure = 1; failure < failures; failure++) {
      await until(() => [...clock.sleeps].some(({ until }) => until === clock.now() + 1_000));
      await clock.advance(1_000);
    }
    if (!isLost) {
      await until(() => [...clock.sleeps].some(({ until }) => until === clock.now() + 1_000));
      store.failReads = 0;
      await clock.advance(1_000);
      await until(() => store.blocked === 1);
    }
    if (isLost) await aborted(lock.lost);
    assert.equal(lock.lost.aborted, isLost);
    store.failReads = 0;
    await lock.release();
  }
});

test("a semaphore admits holders up to its limit, then blocks", async () => {
  const { store, client, options } = world();
  const first = await acquireSemaphore(client, "s", 2, options);
  const second = await acquireSemaphore(client, "s/", 2, options);
  assert.ok(first && second);
  const lockEntry = store.entries.get("s/.lock");
  assert.equal(lockEntry?.Flags, "16210313421097356768");
  assert.deepEqual(JSON.parse(atob(lockEntry?.Value ?? "")), {
    Limit: 2,
    Holders: { [first.session]: true, [second.session]: true },
  });
  assert.equal(store.entries.get(`s/${first.session}`)?.Session, first.session);
  const waiting = acquireSemaphore(client, "s", 2, options);
  await until(() => store.blocked === 3);
  await first.release();
  const third = await waiting;
  assert.ok(third);
  assert.equal(await first.cleanUp(), false);
  await second.release();
  await third.release();
  assert.equal(await third.cleanUp(), true);
  assert.deepEqual([...store.entries], []);
});

test("a semaphore removes a holder whose session has ended", async () => {
  const { store, client, options } = world();
  const first = await acquireSemaphore(client, "s", 1, options);
  assert.ok(first);
  await until(() => store.blocked === 1);
  store.expire(first.session);
  await aborted(first.lost);
  const second = await acquireSemaphore(client, "s", 1, options);
  assert.ok(second);
  const { Value = "" } = store.entries.get("s/.lock") ?? {};
  assert.deepEqual(JSON.parse(atob(Value)), { Limit: 1, Holders: { [second.session]: true } });
  await second.release();
});

test("the client refuses a semaphore with a conflicting limit, or a key that is not a semaphore", async () => {
  const { store, client, options } = world();
  const first = await acquireSemaphore(client, "s", 2, options);
  await assert.rejects(acquireSemaphore(client, "s", 3, options), LockConflict);
  await first?.release();
  store.put("t/.lock", "x", { Flags: "0" });
  await assert.rejects(acquireSemaphore(client, "t", 3, options), LockConflict);
});

test("a lock attempt that the agent refuses throws and leaves no session behind", async () => {
  const { store, client, options } = world();
  store.failReads = 403;
  await assert.rejects(acquireLock(client, "k", options), ClientError);
  assert.equal(store.sessions.size, 0);
});

test("a lock's fencing number grows with each holder, even if the key was deleted in between", async () => {
  const { store, client, options } = world();
  let before: number | bigint = 0;
  for (let holder = 0; holder < 3; holder += 1) {
    const lock = await acquireLock(client, "k", options);
    assert.ok(lock);
    assert.ok(lock.fence > before, `${lock.fence} after ${before}`);
    assert.ok(lock.fence >= (store.entries.get("k")?.ModifyIndex ?? Infinity));
    before = lock.fence;
    await lock.release();
    if (holder === 0) assert.equal(await lock.cleanUp(), true);
  }
  const semaphore = await acquireSemaphore(client, "s", 2, options);
  assert.ok(semaphore && semaphore.fence > before);
  await semaphore.release();
});

test("a lock's guard is a check-session operation for its key and session", async () => {
  const { client, options } = world();
  const lock = await acquireLock(client, "k", options);
  assert.deepEqual(lock?.guard, { KV: { Verb: "check-session", Key: "k", Session: lock?.session } });
  await lock?.release();
});

test("`using` releases a lock once", async () => {
  const { store, client, options } = world();
  {
    await using lock = await acquireLock(client, "k", options);
    assert.equal(store.entries.get("k")?.Session, lock?.session);
    await lock?.release();
  }
  assert.deepEqual([...store.sessions], []);
  assert.equal(store.agent.lines.filter((line) => line.includes("release=")).length, 1);
});

test("a lock is lost after its TTL if the agent does not respond", async () => {
  const { store, client, clock, options } = world();
  const lock = await acquireLock(client, "k", options);
  assert.ok(lock);
  store.isSilent = true;
  await until(() => [...clock.sleeps].some(({ until }) => until === 7_500));
  await clock.advance(7_500);
  // The first renewal gets 5 s, and the second the rest of the TTL.
  await until(() => [...clock.sleeps].some(({ until }) => until === 12_500));
  await clock.advance(7_499);
  assert.equal(lock.lost.aborted, false);
  await clock.advance(1);
  await until(() => {
    void clock.advance(0);
    return lock.lost.aborted;
  });
  let gaveUp: unknown = null;
  lock.release().catch((error: unknown) => (gaveUp = error));
  await until(() => {
    void clock.advance(5_000);
    return gaveUp !== null;
  });
  assert.ok(gaveUp instanceof TimeoutError);
  assert.equal(clock.sleeps.size, 0);
});

test("the client reacquires a lock that is lost right after the acquire request", async () => {
  const { store, client, options } = world();
  store.onAcquired = (key) => {
    store.onAcquired = () => {};
    const entry = store.entries.get(key);
    if (entry !== undefined) delete entry.Session;
  };
  const lock = await acquireLock(client, "k", options);
  assert.ok(lock);
  assert.equal(store.entries.get("k")?.Session, lock.session);
  assert.equal(store.agent.lines.filter((line) => line.includes("acquire=")).length, 2);
  await lock.release();
});

// The option `takeoverMs`, at a real agent on the virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, createClient, type Lock, type LockOptions } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { type Copies, copies, quiet } from "../copies.ts";
import { FakeClock } from "../fake-clock.ts";

const SHORT = { ...quiet, takeoverMs: 5000 };
/** A semaphore does not use its client's clock. */
const shortIn = ({ clock }: Copies): LockOptions => ({
  ...SHORT,
  now: () => clock.now(),
  sleep: (ms, signal) => clock.sleep(ms, signal),
});

type Take = (client: Client, options: LockOptions) => Promise<Pick<Lock, "lost" | "session"> | null>;
const KINDS: Record<string, Take> = {
  lock: (client, options) => client.lock("k", options),
  semaphore: (client, options) => acquireSemaphore(client, "k", 1, options),
  lead: (client, options) =>
    new Promise((resolve, reject) => {
      const work = ({ signal, session }): Promise<void> => new Promise(() => resolve({ lost: signal, session }));
      client.lead("k", work, options).catch(reject);
    }),
};

for (const [kind, take] of Object.entries(KINDS)) {
  for (const isDestroyed of [false, true])
    test(`a silent holder of a ${kind} gives up, and is replaced in time${isDestroyed ? " after a destroy" : ""}`, async (t) => {
      const it = await copies(t);
      const copy = it.copy();
      const first = (await it.whilst(take(copy.client, shortIn(it))))!;
      let hasHeard = false;
      first.lost.addEventListener("abort", () => (hasHeard = true));
      const next = take(it.copy().client, shortIn(it)).then(() => hasHeard);
      await it.advance(30_000);
      copy.requests.length = 0;
      await it.until(() => copy.requests.some((line) => line.includes("renew")), 1500);
      assert.equal(hasHeard, false);
      copy.link("silent");
      if (isDestroyed) await it.agent.fetch("PUT", `/v1/session/destroy/${first.session}`);
      assert.equal(await it.whilst(next, 4750), true);
    });

  test(`a ${kind} refuses a bad takeoverMs before any request`, async (t) => {
    const { client, requests } = (await copies(t)).copy();
    for (const takeoverMs of [0, 5, 1999, 60_001, -5000, NaN, Infinity, null, true, "5s"] as number[])
      await assert.rejects(take(client, { takeoverMs }), /RangeError: takeoverMs must be from 2000 to 60000/);
    await assert.rejects(take(client, { takeoverMs: 5000, sessionTtlMs: 15_000 }), /without sessionTtlMs/);
    assert.deepEqual(requests, []);
  });
}

for (const [fault, forMs] of [
  ["refuse", 2000],
  ["silent", 1000],
] as const)
  test(`a short lock outlasts an outage (${fault}) of ${forMs} ms at any moment between renewals`, async (t) => {
    const it = await copies(t);
    const copy = it.copy();
    const lock = await copy.client.lock("k", SHORT);
    for (let round = 0; round < 12; round++) {
      copy.link(fault);
      await it.advance(forMs);
      copy.link("up");
      await it.advance(2000 + 250 * round);
    }
    assert.equal(lock.lost.aborted, false);
  });

test("the least and the greatest takeoverMs are granted, for a session that no node's failure ends", async (t) => {
  const { client } = (await copies(t)).copy();
  for (const [takeoverMs, TTL] of [
    [2000, "1.6s"],
    [60_000, "48s"],
  ] as const) {
    await using lock = await client.lock("k", { takeoverMs });
    const session = (await client.session.info(lock.session)).value!;
    assert.deepEqual([session.TTL, session.NodeChecks, session.OutlivesNode], [TTL, [], true]);
  }
});

test("a release keeps the slot of a destroyed holder, whose key is deleted once its delay is over", async (t) => {
  const it = await copies(t);
  const { client } = it.copy();
  const copy = it.copy();
  const cutOff = await acquireSemaphore(copy.client, "k", 2, shortIn(it));
  const other = await acquireSemaphore(client, "k", 2, shortIn(it));
  copy.link("silent");
  await client.session.destroy(cutOff.session);
  await other.release();
  await acquireSemaphore(client, "k", 2, shortIn(it));
  assert.equal(
    await it.whilst(
      acquireSemaphore(client, "k", 2, shortIn(it)).then(() => cutOff.lost.aborted),
      5000,
    ),
    true,
  );
  assert.equal((await client.kv.get(`k/${cutOff.session}`)).value, null);
});

test("a short lock is lost when its session turns into an ordinary one", async (t) => {
  const it = await copies(t);
  let isConsul = false;
  const fetch = async (url: string, init: RequestInit): Promise<Response> => {
    const response = await it.agent.running.fetch(new Request(url, init), "127.0.0.1");
    return isConsul ? new Response((await response.text()).replace('"StrictTTL"', '"Other"'), response) : response;
  };
  const lock = await createClient({ fetch, clock: it.clock }).lock("k", SHORT);
  isConsul = true;
  await it.until(() => lock.lost.aborted, 2000);
  assert.match(String(lock.lost.reason), /takeoverMs needs Proconsul 0.8/);
});

test("a short lock counts a suspension of less than a second", async (t) => {
  const it = await copies(t);
  const own = new FakeClock();
  let suspendedMs = 0;
  const clock = { now: () => own.now(), wall: () => own.now() + suspendedMs, sleep: () => new Promise<void>(() => {}) };
  const fetch = (url: string, init: RequestInit) => it.agent.running.fetch(new Request(url, init), "127.0.0.1");
  const lock = await createClient({ fetch, clock: { ...clock, random: () => 0 } }).lock("k", SHORT);
  await own.advance(3500);
  assert.equal(lock.lost.aborted, false);
  suspendedMs = 600;
  assert.equal(lock.lost.aborted, true);
});

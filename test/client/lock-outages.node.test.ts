// Locks, `lead` and `update` in several copies of a program, while links fail.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError, json, type Leadership, LockConflict } from "../../src/client/index.ts";
import { acquireSemaphore } from "../../src/client/locks/semaphore.ts";
import { type Copies, copies, type Copy, quiet } from "./copies.ts";

const FAULTS = ["refuse", "silent", 503, 429] as const;

const sessions = async ({ agent }: Copies) => (await agent.fetch("GET", "/v1/session/list")).json();

for (const fault of FAULTS) {
  test(`a lock outlasts a short outage (${fault}) at any moment between renewals`, async (t) => {
    const it = await copies(t);
    const copy = it.copy();
    const lock = await copy.client.lock("k", quiet);
    for (let round = 0; round < 12; round++) {
      copy.link(fault);
      await it.advance(1_000);
      copy.link("up");
      await it.advance(6_250);
    }
    assert.equal(lock.lost.aborted, false);
    assert.equal((await copy.client.kv.get("k")).value?.Session, lock.session);
  });

  test(`a holder that stays cut off (${fault}) gives up at its TTL, before the next one begins`, async (t) => {
    const it = await copies(t);
    const copy = it.copy();
    const first = await copy.client.lock("k", quiet);
    const next = it
      .copy()
      .client.lock("k", quiet)
      .then((lock) => [lock.fence > first.fence, first.lost.aborted]);
    copy.link(fault);
    assert.equal(await it.until(() => first.lost.aborted, 15_000), 15_000);
    copy.link("up");
    assert.deepEqual(await it.whilst(next, 40_000), [true, true]);
  });

  test(`lock waits through an outage (${fault}) that outlasts its session`, async (t) => {
    const it = await copies(t);
    const first = await it.copy().client.lock("k", quiet);
    const copy = it.copy();
    const errors: unknown[] = [];
    const waiting = copy.client.lock("k", { onError: (error) => errors.push(error) });
    await it.advance(500);
    copy.link(fault);
    await it.advance(40_000);
    await first.release();
    copy.link("up");
    assert.ok((await it.whilst(waiting, 11_000)).fence > first.fence);
    assert.ok(errors.length > 0);
  });
}

test("a lock that is taken away stops renewing, and ends its session", async (t) => {
  const it = await copies(t);
  const lock = await it.copy().client.lock("k");
  await it.agent.fetch("DELETE", "/v1/kv/k");
  await it.until(() => lock.lost.aborted, 0);
  assert.equal(String(lock.lost.reason), "AbortError: the lock was taken away");
  await it.until(async () => (await sessions(it)).length === 0, 1_000);
  assert.equal(it.clock.sleeps.size, 0);
});

test("a holder that has only aborted its own signal keeps the lock until it releases", async (t) => {
  const it = await copies(t);
  const stop = new AbortController();
  const lock = await it.copy().client.lock("k", { signal: stop.signal });
  stop.abort();
  assert.equal(lock?.lost.aborted, true);
  assert.equal(await it.whilst(it.copy().client.lock("k", { tryForMs: 50_000 })), null);
});

test("with tryForMs, an outage gives its error and not null, which would mean that somebody has the lock", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  copy.link("refuse");
  await assert.rejects(it.whilst(copy.client.lock("k", { ...quiet, tryForMs: 3_000 }), 3_000), ClientError);
});

test("errors that waiting cannot mend are thrown at once", async (t) => {
  const it = await copies(t);
  const { client, link } = it.copy();
  await client.kv.put("plain", "x");
  await assert.rejects(client.lock("plain"), LockConflict);
  await assert.rejects(client.lock("k", { sessionTtlMs: 1_000 }), /Invalid Session TTL/);
  await assert.rejects(client.lock("a/../b"), /cannot be part of a path/);
  link(403);
  await assert.rejects(
    client.lead("k", () => assert.fail()),
    { status: 403 },
  );
  assert.deepEqual(await sessions(it), []);
});

test("a lock or a semaphore whose acquiring reply is lost is recognized as ours", async (t) => {
  const it = await copies(t);
  const { client, link } = it.copy();
  link("lose-reply", /^PUT \/v1\/kv\/(k|s\/\.lock)$/);
  const locks = [client.lock("k", quiet), acquireSemaphore(client, "s", 1, { ...quiet, ...it.clock })];
  await it.whilst(Promise.all(locks), 1_000);
  assert.equal((await sessions(it)).length, 2);
});

test("a release during a short outage frees the lock without a lock delay", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  const lock = await copy.client.lock("k");
  copy.link("refuse");
  const releasing = lock.release();
  await it.advance(1_000);
  copy.link("up");
  await it.whilst(releasing, 500);
  await it.whilst(it.copy().client.lock("k"), 0);
});

for (const [sessionTtlMs, fault] of [40_000, 120_000].flatMap((ms) => [
  [ms, "refuse"] as const,
  [ms, "silent"] as const,
]))
  test(`with a TTL of ${sessionTtlMs / 1000} s, a holder that is cut off (${fault}) with its node gives up before the next one begins`, async (t) => {
    const it = await copies(t);
    const copy = it.copy();
    const first = await copy.client.lock("k", { sessionTtlMs });
    await it.advance(250);
    copy.link(fault);
    // The servers do this when the session's node fails.
    await it.agent.fetch("PUT", `/v1/session/destroy/${first.session}`);
    assert.equal(
      await it.whilst(
        it
          .copy()
          .client.lock("k")
          .then(() => first.lost.aborted),
        70_000,
      ),
      true,
    );
  });

test("a session is named after the program", async (t) => {
  const it = await copies(t);
  const { client } = it.copy();
  await client.lock("a");
  await client.register({ Name: "jobs", Address: "10.0.0.2", Port: 80 });
  await client.lock("b");
  await client.lock("c", { sessionName: "mine" });
  const names = (await sessions(it)).sort((a, b) => a.CreateIndex - b.CreateIndex).map(({ Name }) => Name);
  assert.match(names[0], new RegExp(`^[\\w.-]+, pid ${process.pid}$`));
  assert.deepEqual(names.slice(1), ["jobs at 10.0.0.2:80", "mine"]);
});

/** Copies that lead until they are told to stop. `leading` holds those whose function runs. */
function leaders(it: Copies, count: number, windDownMs = 0) {
  const leading = new Map<Copy, Leadership>();
  const fences: (number | bigint)[] = [];
  let most = 0;
  const all = Array.from({ length: count }, () => {
    const copy = it.copy();
    const work = async (leadership: Leadership): Promise<void> => {
      most = Math.max(most, leading.set(copy, leadership).size);
      fences.push(leadership.fence);
      await it.clock.sleep(Infinity, leadership.signal);
      if (windDownMs) await it.clock.sleep(windDownMs);
      leading.delete(copy);
    };
    return Object.assign(copy, { done: copy.client.lead("k", work, quiet) });
  });
  return { all, leading, fences, most: () => most, leader: () => all.find((copy) => leading.has(copy)) };
}

test("a leader that closes hands over at once, but only after its function has ended", async (t) => {
  const it = await copies(t);
  const group = leaders(it, 3, 3_000);
  await it.until(group.leader, 0);
  const first = group.leader();
  await it.whilst(first.client.close(), 3_000);
  await first.done;
  await it.until(group.leader, 0);
  assert.deepEqual([group.most(), group.fences.length], [1, 2]);
  assert.ok(group.fences[1] > group.fences[0]);
});

for (const fault of FAULTS)
  test(`after an outage (${fault}) of any length there is one leader again`, async (t) => {
    const it = await copies(t);
    const group = leaders(it, 2);
    await it.until(group.leader, 0);
    for (const [outageMs, mostMs] of [
      [1_000, 0],
      [16_000, fault === "silent" ? 7_000 : 2_000],
      [60_000, 22_000],
    ]) {
      for (const copy of group.all) copy.link(fault);
      await it.advance(outageMs);
      assert.equal(group.leading.size, outageMs < 15_000 ? 1 : 0);
      for (const copy of group.all) copy.link("up");
      await it.until(group.leader, mostMs);
      await it.advance(8_000);
    }
    assert.deepEqual([group.most(), group.fences.length], [1, 3]);
  });

test("a former leader's guarded write is refused", async (t) => {
  const it = await copies(t);
  const group = leaders(it, 2);
  await it.until(group.leader, 0);
  const { guard } = group.leading.get(group.leader());
  const write = () => it.copy().client.txn([guard, { KV: { Verb: "set", Key: "state", Value: "x" } }]);
  assert.equal((await write()).ok, true);
  await group.leader().client.close();
  assert.equal((await write()).ok, false);
});

test("a function that throws is reported and run again after a growing pause, and one that returns ends the lead", async (t) => {
  const it = await copies(t);
  const starts: number[] = [];
  const errors: unknown[] = [];
  const work = (): void => {
    if (starts.push(it.clock.now()) <= 5) throw new Error("broken");
  };
  await it.whilst(it.copy().client.lead("k", work, { onError: (error) => errors.push(error) }));
  assert.deepEqual([starts.length, errors.length], [6, 5]);
  assert.ok(starts[5] - starts[4] >= 4_000 && starts[1] - starts[0] <= 1_000, starts.join());
  assert.deepEqual(await sessions(it), []);
});

test("lead ends with its signal while it waits, also during an outage, and may close its own client", async (t) => {
  const it = await copies(t);
  const a = it.copy();
  const b = it.copy();
  a.link("silent");
  const stop = new AbortController();
  const waiting = a.client.lead("k", () => assert.fail(), { signal: stop.signal });
  stop.abort();
  await it.whilst(waiting, 0);
  await it.whilst(
    b.client.lead("k", () => b.client.close()),
    10_000,
  );
  assert.equal(it.clock.sleeps.size, 0);
});

const count = (copy: Copy, options = {}) =>
  copy.client.kv.entry("n", json<number>()).update((n) => (n ?? 0) + 1, options);

test("fifty updates at once in one client succeed in order, with two requests each", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  const expected = Array.from({ length: 50 }, (_, at) => at + 1);
  assert.deepEqual(await Promise.all(expected.map(() => count(copy))), expected);
  // Once, the client tests the strict form of its keys, and learns how far its clock is from the servers'.
  assert.deepEqual([copy.requests.length, it.clock.sleeps.size], [100 + 2, 0]);
});

test("fifty clients that update at once all succeed", async (t) => {
  const it = await copies(t);
  const all = Array.from({ length: 50 }, () => it.copy());
  const results = await it.whilst(Promise.all(all.map((copy) => count(copy))));
  assert.equal(new Set(results).size, 50);
  const requests = all.flatMap((copy) => copy.requests).length;
  assert.ok(requests < 600, `${requests} requests`);
});

test("an update that fails, hangs or is aborted does not stop those behind it", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  const entry = copy.client.kv.entry("n", json<number>());
  const stop = new AbortController();
  const failing = assert.rejects(
    entry.update(() => assert.fail("no")),
    /no/,
  );
  void entry.update(() => new Promise(() => {}));
  const aborted = assert.rejects(count(copy, { signal: stop.signal }), /AbortError/);
  const last = count(copy);
  await failing;
  stop.abort();
  await aborted;
  assert.equal(await it.whilst(last, 3_000), 1);
});

test("an update whose reply is lost throws, and is not applied twice", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  copy.link("lose-reply", /^PUT/);
  await assert.rejects(count(copy), ClientError);
  copy.link("up");
  assert.equal(await count(copy), 2);
});

test("an update whose function returns nothing writes nothing, and gives the stored value", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  const entry = copy.client.kv.entry("n", json<number>());
  assert.equal(await entry.update(() => undefined), null);
  await count(copy);
  const before = await entry.get();
  assert.equal(await entry.update(() => undefined), 1);
  assert.deepEqual(await entry.get(), before);
});

test("an update times out if the agent is silent", async (t) => {
  const it = await copies(t);
  const copy = it.copy();
  copy.link("silent");
  await assert.rejects(it.whilst(count(copy), 30_000), /TimeoutError/);
});

test("a lead that is lost in silence is reported with its reason, and a closed client leads no more", async (t) => {
  const it = await copies(t);
  const { client, link } = it.copy();
  const errors: unknown[] = [];
  let terms = 0;
  const work = ({ signal }: Leadership) => it.clock.sleep(++terms * Infinity, signal);
  void client.lead("k", work, { onError: (error) => errors.push(error) });
  await it.until(() => terms === 1, 0);
  link("silent");
  await it.advance(15_000);
  assert.deepEqual(errors.map(String), ["AbortError: the session could not be renewed within its TTL"]);
  link("up");
  await it.until(() => terms === 2, 10_000);
  await client.close();
  await client.lead("k", work);
  assert.deepEqual([terms, errors.length], [2, 1]);
});

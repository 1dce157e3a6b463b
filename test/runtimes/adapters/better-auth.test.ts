import assert from "node:assert/strict";
import { test } from "node:test";
import { secondaryStorage } from "../../../runtimes/adapters/better-auth.ts";
import { createClient } from "../../../src/client/index.ts";
import { datacenter, OUTAGES, TEN_YEARS } from "./fixture.ts";

/** The SHA-256 of "abc", from FIPS 180. */
const ABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

// Better Auth calls `increment` without its object.
const callsOf = ({ get, set, delete: remove, getAndDelete, increment }, name = "abc") => [
  () => set(name, "1"),
  () => set(name, "1", 60),
  () => get(name),
  () => increment(name, 60),
  () => getAndDelete(name),
  () => remove(name),
  () => set(name, "1", 0),
];
const fifty = (call) => Promise.all(Array.from({ length: 50 }, call));

test("values are strings, under the prefix and the hash of their name", async () => {
  await using dc = await datacenter();
  for (const [prefix, key] of [
    [undefined, `auth/${ABC}`],
    ["/shop//auth/", `shop/auth/${ABC}`],
  ]) {
    const storage = secondaryStorage(dc.admin, { prefix });
    for (const value of ['{"a":1}', "", "\ufeffé"]) {
      await storage.set("abc", value, 60);
      assert.deepEqual(await dc.allKeys(), [key]);
      assert.deepEqual([await storage.get("abc"), await storage.getAndDelete("abc")], [value, value]);
    }
    await storage.increment("abc", 60);
    assert.equal(await storage.get("abc"), "1");
    assert.equal(await storage.delete("abc"), undefined);
    assert.equal(await storage.get("abc"), null);
  }
  for (const prefix of ["", "/", null]) assert.throws(() => secondaryStorage(dc.admin, { prefix }), /give a prefix/);
});

test("each method is one request, which does not hold the name", async () => {
  await using dc = await datacenter();
  for (const call of callsOf(secondaryStorage(createClient({ fetch: dc.fetch })), "login-token")) {
    await call();
    const [request, ...more] = dc.requests.splice(0);
    assert.deepEqual(more, []);
    assert.doesNotMatch(request.url + (await request.text()), /login-token/);
  }
});

test("set rounds a TTL up, lasts without one, and deletes with zero or less", async () => {
  await using dc = await datacenter();
  const storage = secondaryStorage(dc.admin);
  for (const [ttl, ms] of [
    [0.2, 1000],
    [undefined, null],
    [1.2, 2000],
    [null, null],
    [TEN_YEARS, TEN_YEARS * 1000],
  ]) {
    await storage.set("abc", "1", ttl);
    assert.equal(await dc.leftMs(`auth/${ABC}`), ms);
  }
  for (const ttl of [0, -0.5, -60]) {
    await storage.set("abc", "1");
    await storage.set("abc", "2", ttl);
    assert.deepEqual(await dc.allKeys(), []);
  }
});

test("a bad TTL or value throws and sends nothing", async () => {
  await using dc = await datacenter();
  const storage = secondaryStorage(createClient({ fetch: dc.fetch }));
  const bad = [NaN, Infinity, TEN_YEARS + 1, "60", ""];
  for (const ttl of bad) await assert.rejects(storage.set("a", "1", ttl), /^RangeError: Invalid ttl/);
  for (const ttl of [...bad, 0, -1, undefined])
    await assert.rejects(storage.increment("a", ttl), /^RangeError: Invalid ttl/);
  await assert.rejects(storage.set("a", {}), /must be a string/);
  assert.deepEqual(dc.requests, []);
});

test("of 50 callers one takes a value, and none takes an overdue one", async () => {
  await using dc = await datacenter();
  const storage = secondaryStorage(dc.admin);
  for (const name of ["link", "late"]) await storage.set(name, "user", 5);
  const taken = await fifty(() => storage.getAndDelete("link"));
  assert.deepEqual(
    taken.filter((value) => value !== null),
    ["user"],
  );
  await dc.advance(5000);
  assert.deepEqual([await storage.get("late"), await storage.getAndDelete("late")], [null, null]);
});

test("50 callers get 50 counts, and only the first sets the deadline", async () => {
  await using dc = await datacenter();
  const storage = secondaryStorage(dc.admin);
  assert.equal(new Set(await fifty(() => storage.increment("abc", 10))).size, 50);
  await dc.advance(9999);
  assert.equal(await storage.increment("abc", 10), 51);
  await dc.advance(1);
  assert.equal(await storage.increment("abc", 10), 1);
});

test("an outage or a missing right throws, and never looks like a missing value", async () => {
  for (const [status, fetch] of OUTAGES)
    for (const call of callsOf(secondaryStorage(createClient({ fetch }))))
      await assert.rejects(call, { name: "ClientError", status }, `${status}: ${call}`);
  await using dc = await datacenter({ hasAcls: true });
  await secondaryStorage(dc.admin).set("abc", "1");
  for (const token of [undefined, await dc.tokenWith('key_prefix "shop/" { policy = "write" }')])
    for (const name of ["abc", "missing"])
      for (const call of callsOf(secondaryStorage(createClient({ fetch: dc.fetch, token })), name))
        await assert.rejects(call, /Permission denied/, `${call}`);
});

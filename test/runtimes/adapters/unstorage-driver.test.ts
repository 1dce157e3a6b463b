import assert from "node:assert/strict";
import { test } from "node:test";
import { createStorage } from "unstorage";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient } from "../../../src/client/index.ts";
import { Random } from "../../../src/util/random.ts";
import { eventually } from "../../support/eventually.ts";
import { datacenter, OUTAGES, TEN_YEARS } from "./fixture.ts";

const utf8 = (text) => new TextEncoder().encode(text);

const readsOf = (driver) => [
  () => driver.hasItem("a"),
  () => driver.getItem("a"),
  () => driver.getItemRaw("a"),
  () => driver.getItems([{ key: "a" }, { key: "missing" }]),
  () => driver.getItems([{ key: "missing" }]),
  () => driver.getMeta("a"),
  () => driver.getKeys(),
  () => driver.getKeys("empty:"),
];
const writesOf = (driver) => [
  () => driver.setItem("a", "2"),
  () => driver.setItem("a", "2", { ttl: 5 }),
  () => driver.removeItem("a"),
  () => driver.clear(),
];

/** Replaces a global during `use`. */
async function withGlobal(name, value, use) {
  const before = Object.getOwnPropertyDescriptor(globalThis, name);
  Object.defineProperty(globalThis, name, { value, configurable: true });
  try {
    await use();
  } finally {
    if (before) Object.defineProperty(globalThis, name, before);
    else delete globalThis[name];
  }
}

test("a mounted driver stores unstorage's values as keys of its folder", async () => {
  await using dc = await datacenter();
  const storage = createStorage().mount("shared", driverOf({ base: "/apps//shop/", fetch: dc.fetch }));
  const values = { "cart:7": { items: [1] }, empty: "", no: false, zero: 0 };
  for (const [name, value] of Object.entries(values)) await storage.setItem(`shared:${name}`, value);
  for (const [name, value] of Object.entries(values)) {
    assert.deepEqual(await storage.getItem(`shared:${name}`), value);
    assert.equal(await storage.hasItem(`shared:${name}`), true);
  }
  assert.deepEqual(await dc.allKeys(), ["apps/shop/cart/7", "apps/shop/empty", "apps/shop/no", "apps/shop/zero"]);
  assert.deepEqual(await storage.getKeys("shared:cart"), ["shared:cart:7"]);
  await storage.removeItem("shared:cart:7");
  assert.deepEqual([await storage.getItem("shared:cart:7"), await storage.hasItem("shared:cart:7")], [null, false]);
});

test("the keys of awkward names never change", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  for (const [name, path] of [
    ["a.json:b$", "a.json/b$"],
    ["..:.:...", "~2E~2E/~2E/..."],
    [":a::", "~/a/~/~"],
    ["~ %20/", "~7E~20~2520~2F"],
    ["\0\u00a0é😀", "~00~C2~A0~C3~A9~F0~9F~98~80"],
    ["\ud800", "~ED~A0~80"],
  ]) {
    await driver.setItem(name, "1");
    assert.deepEqual(await dc.allKeys(), [`shop/${path}`]);
    await driver.clear();
  }
});

const PIECES = [
  ...":::./\\~%?#&+ \"'aA$\0\n\t\x7f\u00a0\u2028\ufeff\ufffd\ue000é😀\u{e0080}",
  ..."\ud800 \udfff .. ../ %2e %20 %2F ~2E ~7E __proto__".split(" "),
];

for (const seed of [1, 2, 3])
  test(`no name leaves the folder or shares a key, and getKeys returns what was set (seed ${seed})`, async () => {
    await using dc = await datacenter();
    const random = new Random(seed);
    const piece = () =>
      random.below(8) ? PIECES[random.below(PIECES.length)] : String.fromCodePoint(random.below(0x11_0000));
    const names = [
      ...new Set(Array.from({ length: 200 }, () => Array.from({ length: random.below(6) }, piece).join(""))),
    ];
    const others = ["apps/shop", "apps/shop2/a", "apps/x"];
    for (const key of others) await dc.admin.kv.put(key, "other");
    const driver = driverOf({ base: "apps/shop", fetch: dc.fetch });
    // A write with a TTL has its key in the body, and any other has it in the path.
    for (const [at, name] of names.entries()) await driver.setItem(name, `${at}`, { ttl: (at % 2) * 60 });

    const outside = (await dc.allKeys()).filter((key) => !key.startsWith("apps/shop/"));
    assert.deepEqual(outside, others);
    assert.deepEqual((await driver.getKeys()).toSorted(), names.toSorted());
    const items = names.map((key, at) => ({ key, value: `${at}` }));
    assert.deepEqual(await driver.getItems(items), items);
    for (const { key, value } of items) assert.equal(await driver.getItem(key), value, JSON.stringify(key));
    for (const base of new Set(names.flatMap((name) => /^.*:/s.exec(name) ?? [])))
      assert.deepEqual(
        (await driver.getKeys(base)).toSorted(),
        names.filter((name) => name.startsWith(base)).toSorted(),
      );
    for (const name of names) await driver.removeItem(name);
    assert.deepEqual(await dc.allKeys(), others);
  });

test("getKeys and clear take whole parts, and getKeys leaves out keys that no name could read", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  for (const name of ["a", "a:1", "a:b:2", "ab:1"]) await driver.setItem(name, "1");
  for (const key of ["shop/folder/", "shop/x y", "shop/x:y", "shop/~zz", "shop/~61", "shopping/a"])
    await dc.admin.kv.put(key, "1");
  for (const base of ["a", "a:"]) assert.deepEqual(await driver.getKeys(base), ["a:1", "a:b:2"]);
  await driver.clear("a");
  assert.deepEqual(await driver.getKeys(""), ["a", "ab:1"]);
  await createStorage({ driver }).clear();
  assert.deepEqual(await dc.allKeys(), ["shopping/a"]);
});

test("a TTL counts in seconds, is at least one, and replaces the driver's default", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch, ttl: 30 });
  assert.equal(driver.flags.ttl, true);
  const cases = [
    [60, 60_000],
    [undefined, 30_000],
    [null, 30_000],
    [0, null],
    [0.001, 1000],
    [1.1, 1100],
    [2.00051, 2001],
  ];
  for (const [ttl, ms] of [...cases, [TEN_YEARS, TEN_YEARS * 1000]])
    for (const method of ["setItem", "setItemRaw"]) {
      await driver.setItem("a", "old", { ttl: 7 });
      await driver[method]("a", "new", { ttl });
      assert.equal(await dc.leftMs("shop/a"), ms, `${method} with ${ttl}`);
    }
  await driverOf({ base: "shop", fetch: dc.fetch }).setItem("a", "1");
  assert.equal(await dc.leftMs("shop/a"), null);
});

test("a bad TTL throws and sends nothing", async () => {
  await using dc = await datacenter();
  const storage = createStorage({ driver: driverOf({ base: "shop", fetch: dc.fetch }) });
  const error = { name: "RangeError", message: /^Invalid ttl .+: give a positive number of seconds, up to ten years$/ };
  for (const ttl of [-1, -0.5, NaN, Infinity, TEN_YEARS + 1, "60", "", false, {}]) {
    await assert.rejects(storage.setItem("a", "1", { ttl }), error);
    await assert.rejects(storage.setItemRaw("a", "1", { ttl }), error);
    assert.throws(() => driverOf({ base: "shop", ttl }), error);
  }
  assert.deepEqual(dc.requests, []);
});

test("an item is absent from its deadline on, and its name goes with the sweep", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  await driver.setItem("a", "1", { ttl: 5 });
  await dc.advance(4999);
  assert.equal(await driver.getItem("a"), "1");
  await dc.advance(1);
  assert.deepEqual(await dc.allKeys(), ["shop/a"], "it is not swept yet");
  assert.equal(await driver.hasItem("a"), false);
  for (const method of ["getItem", "getItemRaw", "getMeta"]) assert.equal(await driver[method]("a"), null);
  assert.deepEqual(await driver.getItems([{ key: "a" }]), [{ key: "a", value: null }]);
  await dc.advance(1000);
  assert.deepEqual(await driver.getKeys(), []);
});

test("getMeta gives the seconds left, and never zero", async () => {
  await using dc = await datacenter();
  const storage = createStorage({ driver: driverOf({ base: "shop", fetch: dc.fetch }) });
  await storage.setItem("a", "1", { ttl: 60 });
  await storage.setItem("lasting", "1");
  const deadlineMs = Date.parse((await dc.admin.kv.get("shop/a")).value.ExpiresAt);
  for (const [leftMs, ttl] of [
    [60_000, 60],
    [41_500, 42],
    [-5000, 1],
  ]) {
    const Shifted = Object.assign(class extends Date {}, { now: () => deadlineMs - leftMs });
    await withGlobal("Date", Shifted, async () => assert.equal((await storage.getMeta("a")).ttl, ttl));
  }
  await storage.setMeta("lasting", { owner: "me" });
  assert.deepEqual({ ...(await storage.getMeta("lasting")) }, { owner: "me" });
});

test("raw values are stored as their bytes, and any other value throws", async () => {
  await using dc = await datacenter();
  const storage = createStorage({ driver: driverOf({ base: "shop", fetch: dc.fetch }) });
  const all = Uint8Array.from({ length: 256 }, (_, at) => at);
  const cases = [
    [all, all],
    [all.buffer, all],
    [all.subarray(250), all.slice(250)],
    [new DataView(all.buffer, 1, 2), all.slice(1, 3)],
    [new Uint16Array(all.buffer, 2, 1), all.slice(2, 4)],
    [new Uint8Array(0), []],
    ["\ufeffé", utf8("\ufeffé")],
  ];
  for (const ttl of [0, 60])
    for (const [value, bytes] of cases) {
      await storage.setItemRaw("a", value, { ttl });
      assert.deepEqual([...(await storage.getItemRaw("a"))], [...bytes]);
      assert.deepEqual([...(await dc.admin.kv.get("shop/a")).value.Value], [...bytes]);
    }
  for (const value of [{ a: 1 }, [1], 1, null, new Blob(["a"])])
    await assert.rejects(storage.setItemRaw("b", value), { name: "TypeError", message: /text or bytes/ });
  await assert.rejects(storage.setItemRaw("b", new Uint8Array(512 * 1024 + 1)), { status: 413 });
  assert.deepEqual(await dc.allKeys(), ["shop/a"]);
});

test("getItems sends one request for every 128 names, and tells an empty value from a missing one", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  const items = Array.from({ length: 256 }, (_, at) => ({ key: `k:${at}`, value: [`${at}`, "", null][at % 3] }));
  for (const { key, value } of items) if (value !== null) await driver.setItem(key, value);
  for (const [asked, count] of [
    [[], 0],
    [items, 2],
    [[items[0], ...items], 3],
  ]) {
    dc.requests.length = 0;
    assert.deepEqual(await driver.getItems(asked), asked);
    assert.equal(dc.requests.length, count);
  }
});

test("an outage throws, and never looks like a missing item", async () => {
  for (const [status, fetch] of OUTAGES) {
    await using client = createClient({ fetch });
    const driver = driverOf({ base: "shop", client });
    for (const call of [...readsOf(driver), ...writesOf(driver)])
      await assert.rejects(call, { name: "ClientError", status }, `${status}: ${call}`);
    await driver.dispose();
  }
});

test("a missing right throws, and never looks like a missing item", async () => {
  await using dc = await datacenter({ hasAcls: true });
  const driverWith = async (rules) =>
    driverOf({ base: "shop", fetch: dc.fetch, token: rules && (await dc.tokenWith(rules)) });
  const owner = await driverWith('key_prefix "shop/" { policy = "write" }');
  for (const name of ["a", "open:b"]) await owner.setItem(name, "1");
  for (const rules of ["", 'key_prefix "other/" { policy = "write" }', 'key_prefix "shop/open/" { policy = "read" }']) {
    const driver = await driverWith(rules);
    for (const call of [
      ...readsOf(driver),
      ...writesOf(driver),
      () => driver.getItems([{ key: "open:b" }, { key: "a" }]),
    ])
      await assert.rejects(call, /Permission denied|ACLs hide keys/, `${rules}: ${call}`);
    await assert.rejects(
      driver.watch(() => {}),
      /ACLs hide keys/,
    );
    await driver.dispose();
  }
  for (const call of readsOf(owner)) await call();
  assert.deepEqual(await owner.getKeys(), ["a", "open:b"]);
  assert.equal(await owner.getItem("a"), "1");
});

test("watch reports each change once, also of other writers and of expiry, until it is ended", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  await kv.put("shop/old", "1");
  const storage = createStorage().mount("shared", driverOf({ base: "shop", fetch: agent.fetch }));
  const events = [];
  const unwatch = await storage.watch((event, name) => events.push(`${event} ${name}`));
  const expected = [];
  for (const [change, ...more] of [
    [() => storage.setItem("shared:a b:c", "1"), "update shared:a b:c"],
    [() => kv.put("shop/old", "2"), "update shared:old"],
    [() => kv.put("shopping", "1").then(() => kv.put("shop/folder/", ""))],
    [() => kv.delete("shop/old"), "remove shared:old"],
    [() => storage.setItem("shared:code", "", { ttl: 2 }), "update shared:code", "remove shared:code"],
  ]) {
    await change();
    expected.push(...more);
    await eventually(
      () => `${expected}, and not ${events}`,
      () => events.length >= expected.length,
    );
  }
  await unwatch();
  await kv.put("shop/late", "1");
  await agent.settled();
  assert.deepEqual(events, expected);
  await storage.dispose();
});

test("watches are independent, and dispose ends them but leaves a given client open", async () => {
  await using agent = await startTestAgent();
  const { client } = agent;
  const driver = driverOf({ base: "shop", client });
  assert.equal(driver.getInstance(), client);
  const first = [];
  const second = [];
  const third = [];
  const endFirst = await driver.watch((_, name) => first.push(name));
  await driver.watch((_, name) => second.push(name));
  endFirst();
  await client.kv.put("shop/a", "1");
  await eventually("the second watch goes on", () => second.length > 0);
  await driver.dispose();
  await driverOf({ base: "shop", client }).watch((_, name) => third.push(name));
  await client.kv.put("shop/b", "1");
  await eventually("the client still watches", () => third.length > 0);
  assert.deepEqual([first, second, third], [[], ["a"], ["b"]]);
});

test("a watch outlasts a listener that throws", async () => {
  await using agent = await startTestAgent();
  const driver = driverOf({ base: "shop", client: agent.client });
  const logged = [];
  await withGlobal("console", { ...console, error: ({ message }) => logged.push(message) }, async () => {
    await driver.watch((_, name) => assert.fail(name));
    for (const name of ["a", "b"]) {
      await driver.setItem(name, "1");
      await eventually(`${name} is logged`, () => logged.includes(name));
    }
  });
  await driver.dispose();
});

test("dispose closes a client that the driver made", async () => {
  await using dc = await datacenter();
  const driver = driverOf({ base: "shop", fetch: dc.fetch });
  const client = driver.getInstance();
  assert.equal(driver.getInstance(), client);
  let closes = 0;
  client.close = async () => void (closes += 1);
  await driver.dispose();
  await driver.dispose();
  assert.equal(closes, 1);
});

test("in an edge runtime, unstorage reports its own writes instead", async () => {
  await using dc = await datacenter();
  await withGlobal("EdgeRuntime", "edge", async () => {
    const driver = driverOf({ base: "shop", fetch: dc.fetch });
    assert.equal("watch" in driver, false);
    const storage = createStorage({ driver });
    const events = [];
    await storage.watch((...event) => events.push(event));
    await storage.setItem("a", "1");
    assert.deepEqual(events, [["update", "a"]]);
  });
});

test("the binding and the variables are looked up at the first use, and options come first", async () => {
  await using dc = await datacenter();
  const [named, given] = [
    { binding: "CONSUL" },
    { binding: dc, address: "b.test", token: "own", datacenter: "dc1" },
  ].map((options) => driverOf({ base: "shop", ...options }));
  await assert.rejects(named.getItem("a"), { name: "TypeError", message: /only Nitro.* pass { binding: env.CONSUL,/ });
  await withGlobal("__env__", { CONSUL: "text" }, () => assert.rejects(named.getItem("a"), /no service binding/));
  await withGlobal("__env__", { CONSUL: dc, CONSUL_HTTP_TOKEN: {} }, () =>
    assert.rejects(named.getItem("a"), /CONSUL_HTTP_TOKEN must be/),
  );
  await withGlobal("__env__", { CONSUL: dc, CONSUL_HTTP_ADDR: "a.test", CONSUL_HTTP_TOKEN: "secret" }, async () => {
    for (const driver of [named, given]) await driver.getItem("a");
  });
  assert.deepEqual(
    dc.requests.map(({ url, headers }) => `${url} ${headers.get("X-Consul-Token")}`),
    ["http://a.test/v1/kv/shop/a secret", "http://b.test/v1/kv/shop/a?dc=dc1 own"],
  );
});

test("with CONSUL_HTTP_SSL, no token is sent in plain text, wherever the address comes from", async () => {
  await using dc = await datacenter();
  const read = (variables: object, options: object = {}) =>
    withGlobal("__env__", { CONSUL_HTTP_ADDR: "", CONSUL_HTTP_TOKEN: "secret", ...variables }, async () => {
      const driver = driverOf({ base: "shop", fetch: dc.fetch, ...options });
      await driver.getItem("a").finally(() => driver.dispose());
    });
  for (const [CONSUL_HTTP_SSL, CONSUL_HTTP_ADDR, options, origin] of [
    ["true", "a.test:8501", {}, "https://a.test:8501"],
    ["1", "http://a.test", {}, "https://a.test"],
    [true, "", {}, "https://127.0.0.1:8500"],
    ["true", "a.test", { address: "b.test" }, "https://b.test"],
    ["true", "a.test", { addresses: [" http://c.test"] }, "https://c.test"],
    ["false", "https://a.test", {}, "https://a.test"],
    ["", "a.test", {}, "http://a.test"],
  ] as const) {
    await read({ CONSUL_HTTP_SSL, CONSUL_HTTP_ADDR }, options);
    assert.deepEqual([...new Set(dc.requests.splice(0).map(({ url }) => new URL(url).origin))], [origin]);
  }
  await assert.rejects(read({ CONSUL_HTTP_SSL: "yes" }), /Could not parse CONSUL_HTTP_SSL/);
  await assert.rejects(read({ CONSUL_HTTP_ADDR: "unix:///agent.sock" }), /no Unix socket/);
  assert.deepEqual(dc.requests, []);
});

test("a missing folder, or options that contradict each other, throw at once", async () => {
  await using dc = await datacenter();
  for (const options of [undefined, {}, ...["", "/", ".", "a/..", 7].map((base) => ({ base }))])
    assert.throws(() => driverOf(options), /base must name a folder/);
  assert.throws(
    () => driverOf({ base: "a", client: dc.admin, datacenter: "eu" }),
    /one of the options client and datacenter/,
  );
  assert.throws(
    () => driverOf({ base: "a", binding: "CONSUL", fetch: dc.fetch }),
    /one of the options binding and fetch/,
  );
});

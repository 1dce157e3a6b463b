// `update` through a schema, against a real agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { json, text } from "../../../src/client/index.ts";

const ms = z.number().transform((seconds) => seconds * 1000);
const item = z.object({ id: z.number() });
const settings = z.object({
  n: z.number().optional(),
  timeout: ms.optional(),
  db: item.nullish(),
  spare: item.optional(),
  items: z.array(item).optional(),
  done: z.array(item).optional(),
  since: z.coerce.date().optional(),
  tags: z.optional(z.array(z.string()).transform((tags) => new Set(tags))),
  pattern: z.optional(z.string().transform((source) => RegExp(source))),
  owner: z.optional(z.union([z.string(), z.object({ name: z.string() }).transform(({ name }) => name)])),
  until: z.optional(z.number().transform((seconds) => performance.now() + seconds)),
});
const withDefaults = z.object({ n: z.number().optional(), max: z.number().default(3), wait: ms.prefault(1) });
const renamed = z.object({ user_name: z.string() }).transform(({ user_name }) => ({ userName: user_name }));
const derived = z.object({ n: z.number() }).transform(({ n }) => ({ n, double: 2 * n }));
const sorted = z.array(item).transform((items) => items.toSorted((a, b) => a.id - b.id));
const migrated = z.preprocess(
  (value) => (value.old ? { name: value.old, n: 0 } : value),
  z.object({ name: z.string(), n: z.number() }),
);

const setting = (fields) => (value) => ({ ...value, ...fields });
const inPlace = (change) => (value) => (change(value), value);
const byName = z.record(z.string(), item);
const PAIR = '{"db":{"id":1,"x":"a"},"spare":{"id":2,"x":"b"}}';
const LONG = '{"n":1,"id":12345678901234567891}';
const ITEMS = '{"items":[{"id":1,"x":"a"},{"id":2,"x":"b"},{"id":3}]}';

test("fields that the function did not change stay as stored", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const rest =
    '"timeout":5,"db":{"id":1,"x":2},"big":12345678901234567891,"since":"2020-01-01","tags":["a"],"pattern":"a+",' +
    '"until":9,"__proto__":{"x":1},"items":[{"id":1,"x":2}]';
  for (const [schema, stored, change, expected] of [
    [settings, `{"n":1,${rest}}`, setting({ n: 2 }), `{"n":2,${rest}}`],
    [settings, `{"n":1,${rest}}`, inPlace((value) => value.n++), `{"n":2,${rest}}`],
    [settings, `{"n":1,${rest}}`, inPlace((value) => delete value.n), `{${rest}}`],
    [(value) => settings.parse(value), `{"n":1,${rest}}`, setting({ n: 2 }), `{"n":2,${rest}}`],
    [settings, '{"db":{"x":2,"id":1}}', setting({ db: { id: 2 } }), '{"db":{"x":2,"id":2}}'],
    [settings, '{"db":{"x":2,"id":1},"y":1}', setting({ db: null }), '{"db":null,"y":1}'],
    [settings, '{"since":5}', inPlace(({ since }) => since.setTime(0)), '{"since":"1970-01-01T00:00:00.000Z"}'],
    [
      settings,
      '{"db":{"id":1,"x":"a"},"spare":{"id":2,"x":"b"}}',
      ({ db, spare }) => ({ db: spare, spare: db }),
      '{"db":{"id":2,"x":"b"},"spare":{"id":1,"x":"a"}}',
    ],
    [
      settings,
      ITEMS,
      ({ items }) => ({ items: [{ id: 4 }, { ...items[1] }, items[0]] }),
      '{"items":[{"id":4},{"id":2,"x":"b"},{"id":1,"x":"a"}]}',
    ],
    [settings, ITEMS, inPlace(({ items }) => (items[0].id = 7)), ITEMS.replace("1", "7")],
    [
      settings,
      ITEMS,
      ({ items }) => ({ items: items.slice(1), done: [items[0]] }),
      '{"items":[{"id":2,"x":"b"},{"id":3}],"done":[{"id":1,"x":"a"}]}',
    ],
    [byName, PAIR, setting({ db: { id: 2 } }), PAIR.replace("1", "2")],
    [byName, PAIR, ({ db }) => ({ main: db }), '{"main":{"id":1,"x":"a"}}'],
    [
      byName,
      '{"a":{"id":1},"b":{"id":2}}',
      ({ a, b }) => ({ a: { ...b }, c: { ...a } }),
      '{"a":{"id":2},"c":{"id":1}}',
    ],
    [undefined, LONG, setting({ n: 2 }), LONG.replace("1", "2")],
    [ms, "5", (value) => value, "5"],
    [withDefaults, "{}", setting({ n: 1 }), '{"max":3,"n":1}'],
    [withDefaults, "{}", () => ({ max: 4 }), '{"max":4}'],
    [settings, ITEMS, ({ items }) => ({ items: items.slice(1) }), '{"items":[{"id":2,"x":"b"},{"id":3}]}'],
    [settings, '{"owner":{"name":"a","mail":"m"}}', setting({ n: 1 }), '{"owner":{"name":"a","mail":"m"},"n":1}'],
    [sorted, '[{"id":2,"x":"b"},{"id":1,"x":"a"}]', (items) => items, '[{"id":2,"x":"b"},{"id":1,"x":"a"}]'],
    [migrated, '{"old":"a","x":1}', setting({ n: 1 }), '{"x":1,"name":"a","n":1}'],
    [settings, null, () => ({ n: 1 }), '{"n":1}'],
  ]) {
    await (stored === null ? kv.delete("k") : kv.put("k", stored));
    await kv.entry("k", json(schema)).update(change);
    assert.equal((await kv.entry("k", text).get()).value, expected, String(change));
  }
});

test("where nothing is lost, `update` stores the function's result as it is", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const dated = z.array(z.object({ id: z.number(), at: z.coerce.date() }));
  const unique = z.array(z.string()).transform((names) => [...new Set(names)]);
  for (const [schema, stored, change] of [
    [z.object({ day: z.string().default(() => "Monday"), used: z.number().default(0) }), "{}", setting({ used: 1 })],
    [z.object({ n: z.number().catch(0) }), '{"n":"bad"}', () => ({ n: 0 })],
    [z.array(z.string()).catch([]), '{"a":1}', (names) => [...names, "x"]],
    [z.object({ items: z.array(item).catch([]) }), '{"items":[{"id":"bad"}]}', () => ({ items: [] })],
    [z.object({ mail: z.string().trim() }), null, () => ({ mail: "a " })],
    [z.array(z.string().toLowerCase()), '["a"]', inPlace((names) => names.push("Bob"))],
    [unique, '["a","a"]', (names) => [...names, "a", "b"]],
    [sorted, '[{"id":2},{"id":1}]', (items) => [...items, { id: 0 }]],
    [z.array(item), '[{"id":1,"x":1}]', () => []],
    [dated, '[{"id":1,"at":"2020-01-01"},{"id":2,"at":"2020-01-02"}]', (items) => items.filter(({ id }) => id > 1)],
    [dated, '[{"id":1,"at":"2020-01-01"}]', (items) => items.map(setting({ id: 2 }))],
    [settings, '{"since":"2020-01-01"}', setting({ since: new Date("2020-01-01") })],
    [settings, '{"db":{"id":1,"x":1}}', setting({ db: { id: 1, x: 2 } })],
    [derived, '{"n":1}', setting({ n: 2 })],
    [migrated, '{"old":"a"}', setting({ n: 1 })],
    [z.object({ n: z.number().nullable() }), '{"n":1}', () => ({ n: NaN })],
  ]) {
    await (stored === null ? kv.delete("k") : kv.put("k", stored));
    const entry = kv.entry("k", json(schema));
    const expected = JSON.stringify(change((await entry.get()).value));
    assert.deepEqual(await entry.update(change), (await entry.get()).value);
    assert.equal((await kv.entry("k", text).get()).value, expected, String(change));
  }
});

test("a computed default is stored, also beside fields that are stripped or transformed", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  let today = 1;
  const tags = z.array(z.string()).transform((names) => new Set(names));
  const quota = z.object({ day: z.number().default(() => today) });
  for (const schema of [quota, quota.extend({ timeout: ms, wait: ms.prefault(1), tags: tags.prefault([]) })]) {
    await kv.put("k", '{"timeout":5,"x":1}');
    const entry = kv.entry("k", json(schema));
    const written = await entry.update(setting({ day: today }));
    assert.equal((await kv.entry("k", text).get()).value, `{"timeout":5,"x":1,"day":${today++}}`);
    assert.deepEqual((await entry.get()).value, written);
  }
});

test("a change that would lose something, or not be read back, throws before it writes", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  for (const [schema, stored, change, message] of [
    [settings, '{"timeout":5}', setting({ timeout: 6000 }), /"timeout"/],
    [settings, null, () => ({ timeout: 5000 }), /"timeout"/],
    [settings, '{"timeout":0}', setting({ timeout: 6000 }), /"timeout"/],
    [byName, PAIR, ({ db, spare }) => ({ db: { ...spare }, spare: { ...db } }), /"db".+in place/],
    [byName, PAIR, ({ spare }) => ({ db: { ...spare } }), /"spare"/],
    [byName, PAIR, ({ db, spare }) => ({ spare, main: { ...db, id: 3 } }), /"db"/],
    [ms, "5", (value) => value + 1, /the value/],
    [settings, ITEMS, ({ items }) => ({ items: items.map(({ id }) => ({ id: id + 10 })) }), /"items"/],
    [settings, ITEMS, ({ items }) => ({ items: items.slice(1), done: [{ ...items[0], id: 9 }] }), /"items"/],
    [settings, '{"tags":["a"]}', inPlace(({ tags }) => tags.add("b")), /"tags"/],
    [settings.shape.tags.catch(() => new Set()), "[]", inPlace((tags) => tags.add("b")), /the value/],
    [settings, '{"pattern":"a"}', setting({ pattern: /b/ }), /rejects/],
    [settings, '{"owner":{"name":"a","mail":"m"}}', setting({ owner: "b" }), /"owner"/],
    [settings, '{"n":1}', setting({ n: "one" }), /rejects.*n: /s],
    [renamed, '{"user_name":"a"}', setting({ userName: "b" }), /"userName"/],
    [renamed, '{"user_name":"a"}', () => ({}), /"userName"/],
    [sorted, '[{"id":2,"x":"b"},{"id":1,"x":"a"}]', inPlace((items) => (items[0].id = 0)), /the value would lose/],
    [z.array(item).transform((items) => items.slice(1)), '[{"id":1},{"id":2}]', () => [], /the value/],
  ]) {
    await (stored === null ? kv.delete("k") : kv.put("k", stored));
    await assert.rejects(kv.entry("k", json(schema)).update(change), { message }, String(change));
    assert.equal((await kv.entry("k", text).get()).value, stored);
  }
});

test("`update` returns what the next read gives, so it stores a default that differs each time", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  for (const schema of [derived, z.object({ n: z.number(), id: z.string().default(() => crypto.randomUUID()) })]) {
    await kv.put("k", '{"n":1}');
    const entry = kv.entry("k", json(schema));
    assert.deepEqual(await entry.update(setting({ n: 2 })), (await entry.get()).value);
  }
});

test("a codec with its own encoding writes what it likes", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  await kv.put("k", "5");
  await kv.entry("k", { ...json(ms), encode: (value) => String(value / 1000) }).update((value) => value + 1000);
  assert.equal((await kv.entry("k", text).get()).value, "6");
});

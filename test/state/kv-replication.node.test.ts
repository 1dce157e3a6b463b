// Key replication between stores, without a network: what a source sends, and how a target applies it. Stores that
// receive the same writes must converge, in any order.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { KVKind } from "../../src/replicator/kv.ts";
import type { Command } from "../../src/state/command.ts";
import { linkKey } from "../../src/state/commands/federation.ts";
import type { KvFeedPage } from "../../src/state/reads/kv-replication-feed.ts";
import type { KVReplicated } from "../../src/state/commands/kv-replication-apply.ts";
import { StateStore } from "../../src/state/store.ts";
import type { KVRuleInput } from "../../src/types/records.ts";
import { Random } from "../../src/util/random.ts";
import { bytes, kv, Log, register, session, text } from "./fixtures.ts";

const LIMITS = { versionsMax: 3, bytesMax: 1_000_000 };
const shown = ({ Versions }: KvFeedPage): string =>
  Versions.map(({ Key, Value }) => `${Key}=${text(Value) ?? "-"}`).join(" ");

test("KV change feed: changes and deletions come in order, in pages", () => {
  const log = new Log();
  for (const key of ["a/3", "a/1", "b", "a/2", "a/4"]) log.value(kv.set(key, key));
  log.value(kv.delete("a/1"));
  log.value(kv.set("a/3", "new"));
  const parts: string[] = [];
  let index = 1;
  let after = "";
  for (let more = true; more;) {
    const feed = log.store.kvChanges({ prefix: "a/", index, after, ...LIMITS }).value;
    parts.push(shown(feed));
    [index, after, more] = [feed.Index, feed.After, feed.More];
  }
  assert.deepEqual(parts, ["a/2=a/2 a/4=a/4 a/1=-", "a/3=new"]);
  assert.equal(index, log.index);
  assert.equal(shown(log.store.kvChanges({ prefix: "a/", index, after, ...LIMITS }).value), "");
});

test("KV change feed: one command's changes can span pages without skipping a key", () => {
  const log = new Log();
  for (let i = 0; i < 8; i += 1) log.value(kv.set(`k${i}`));
  const since = log.index;
  log.value(kv.deleteTree("k"));
  const seen: string[] = [];
  let index = since;
  let after = "";
  for (let more = true; more;) {
    const feed = log.store.kvChanges({ prefix: "k", index, after, ...LIMITS }).value;
    seen.push(...feed.Versions.map(({ Key }) => Key));
    [index, after, more] = [feed.Index, feed.After, feed.More];
  }
  assert.deepEqual(seen, ["k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"]);
});

test("the KV change feed tells a reader when unread deletions have been reaped", () => {
  const log = new Log();
  log.value(kv.set("a"));
  const since = log.index;
  log.value(kv.delete("a"));
  const known = (index: number): boolean =>
    log.store.kvChanges({ prefix: "a", index, after: "", ...LIMITS }).value.Known;
  assert.equal(known(since), true);
  log.value({ type: "tombstone.reap", index: log.index });
  assert.equal(known(since), false);
  assert.equal(known(log.index), true);
});

test("KV change feed: a reader that is far behind must scan all keys", () => {
  const log = new Log();
  const known = (): boolean => log.store.kvChanges({ prefix: "", index: 1, after: "", ...LIMITS }).value.Known;
  for (let i = 0; i < 32_768; i += 1) log.apply(kv.set(`k${i}`));
  assert.equal(known(), true);
  log.apply(kv.set("one more"));
  assert.equal(known(), false);
});

test("KV change feed: a reader can continue after a full scan, even if many keys changed meanwhile", () => {
  const log = new Log();
  for (let i = 0; i < 160_000; i += 1) log.apply(kv.set(`k${i}`));
  const since = log.index;
  for (let i = 0; i < 40_000; i += 1) log.apply(kv.set(`k${i}`, "new"));
  assert.equal(log.store.kvChanges({ prefix: "", index: since, after: "", ...LIMITS }).value.Known, true);
});

test("KV replication: a page respects its byte limit, but always holds at least one key", () => {
  const log = new Log();
  for (const key of ["a", "b", "c"]) log.value(kv.set(key, "x".repeat(100)));
  const feed = (bytesMax: number): string =>
    log.store
      .kvChanges({ prefix: "", index: 1, after: "", versionsMax: 10, bytesMax })
      .value.Versions.map(({ Key }) => Key)
      .join("");
  assert.deepEqual([feed(1), feed(250), feed(1000)], ["a", "ab", "abc"]);
});

test("KV replication: a full scan returns keys in name order, including deleted keys with a version stamp", () => {
  const log = new Log();
  log.value({
    type: "federation.set",
    datacenter: "dc1",
    rules: [{ From: "dc2", Prefix: "s/", ToPrefix: "s/", Mode: "two-way" }],
  });
  for (const key of ["s/5", "s/1", "s/3", "s/2", "s/4"]) log.value({ ...kv.set(key, key), atMs: 10 });
  log.value({ ...kv.delete("s/3"), atMs: 20 });
  const parts: string[] = [];
  let after = "";
  for (let more = true; more;) {
    const feed = log.store.kvRange({ prefix: "s/", after, versionsMax: 2, bytesMax: 1000 }).value;
    parts.push(shown(feed));
    [after, more] = [feed.After, feed.More];
  }
  assert.deepEqual(parts, ["s/1=s/1 s/2=s/2", "s/3=- s/4=s/4", "s/5=s/5"]);
});

test("KV replication: a key deleted with its session is a local write, but locking a key is not", () => {
  const log = new Log();
  log.value(register("n"));
  log.value({ type: "session.create", session: session("s", "n", { Behavior: "delete" }) });
  log.value({
    type: "federation.set",
    datacenter: "dc1",
    rules: [{ From: "dc2", Prefix: "s/", ToPrefix: "s/", Mode: "two-way" }],
  });
  const stamp = () => {
    const { Ms, Origin, Value } = log.store.kvChanges({ prefix: "s/", index: 1, after: "", ...LIMITS }).value
      .Versions[0]!;
    return `${Origin} ${Ms} ${text(Value) ?? "-"}`;
  };
  log.value({ ...kv.set("s/a", "v"), atMs: 100 });
  assert.equal(stamp(), "dc1 100 v");
  log.value({ ...kv.lock("s/a", "s", "v"), atMs: 200 });
  assert.equal(stamp(), "dc1 100 v");
  log.value({ type: "session.destroy", id: "s", atMs: 300 });
  assert.equal(stamp(), "dc1 300 -");
});

test("KV replication: a key's version stamp always increases, even if the clock goes backwards", () => {
  const log = new Log();
  log.value({
    type: "federation.set",
    datacenter: "dc1",
    rules: [{ From: "dc2", Prefix: "s/", ToPrefix: "s/", Mode: "two-way" }],
  });
  const ms = (): number => log.store.kvChanges({ prefix: "s/", index: 1, after: "", ...LIMITS }).value.Versions[0]!.Ms;
  log.value({ ...kv.set("s/a", "1"), atMs: 1000 });
  log.value({ ...kv.set("s/a", "2"), atMs: 500 });
  assert.equal(ms(), 1001);
  // A command from an older version has no timestamp.
  log.value(kv.set("s/a", "3"));
  assert.equal(ms(), 1002);
});

// ---------------------------------------------------------------------------------------- conflict resolution

interface Row {
  title: string;
  /** The local value and its timestamp. */
  local: [value: string | null, ms: number] | null;
  incoming: { value: string | null; ms: number; origin: string; seen: Record<string, number> };
  stays: string;
  result: Omit<KVReplicated, "ConflictKeys">;
}

const NOTHING = { Written: 0, Deleted: 0, Conflicts: 0 };
const TABLE: readonly Row[] = [
  {
    title: "a write of an unknown key",
    local: null,
    incoming: { value: "b", ms: 5, origin: "dc2", seen: { dc2: 5 } },
    stays: "b",
    result: { ...NOTHING, Written: 1 },
  },
  {
    title: "a deletion of an unknown key",
    local: null,
    incoming: { value: null, ms: 5, origin: "dc2", seen: { dc2: 5 } },
    stays: "-",
    result: NOTHING,
  },
  {
    title: "a write that has seen the local version",
    local: ["a", 10],
    incoming: { value: "b", ms: 20, origin: "dc2", seen: { dc1: 10, dc2: 20 } },
    stays: "b",
    result: { ...NOTHING, Written: 1 },
  },
  {
    title: "a deletion that has seen the local version",
    local: ["a", 10],
    incoming: { value: null, ms: 20, origin: "dc2", seen: { dc1: 10, dc2: 20 } },
    stays: "-",
    result: { ...NOTHING, Deleted: 1 },
  },
  {
    title: "an echo of the local version",
    local: ["a", 10],
    incoming: { value: "a", ms: 10, origin: "dc1", seen: { dc1: 10 } },
    stays: "a",
    result: NOTHING,
  },
  {
    title: "a later concurrent write",
    local: ["a", 10],
    incoming: { value: "b", ms: 20, origin: "dc2", seen: { dc2: 20 } },
    stays: "b",
    result: { ...NOTHING, Written: 1, Conflicts: 1 },
  },
  {
    title: "an earlier concurrent write",
    local: ["a", 10],
    incoming: { value: "b", ms: 5, origin: "dc2", seen: { dc2: 5 } },
    stays: "a",
    result: { ...NOTHING, Conflicts: 1 },
  },
  {
    title: "the greater datacenter name wins a tie",
    local: ["a", 10],
    incoming: { value: "b", ms: 10, origin: "dc2", seen: { dc2: 10 } },
    stays: "b",
    result: { ...NOTHING, Written: 1, Conflicts: 1 },
  },
  {
    title: "a later concurrent deletion",
    local: ["a", 10],
    incoming: { value: null, ms: 20, origin: "dc2", seen: { dc2: 20 } },
    stays: "-",
    result: { ...NOTHING, Deleted: 1, Conflicts: 1 },
  },
  {
    title: "an earlier concurrent deletion",
    local: ["a", 10],
    incoming: { value: null, ms: 5, origin: "dc2", seen: { dc2: 5 } },
    stays: "a",
    result: { ...NOTHING, Conflicts: 1 },
  },
  {
    title: "a later write after a local deletion",
    local: [null, 10],
    incoming: { value: "b", ms: 20, origin: "dc2", seen: { dc2: 20 } },
    stays: "b",
    result: { ...NOTHING, Written: 1, Conflicts: 1 },
  },
  {
    title: "the same value written on both sides",
    local: ["a", 10],
    incoming: { value: "a", ms: 20, origin: "dc2", seen: { dc2: 20 } },
    stays: "a",
    result: NOTHING,
  },
  {
    title: "a deletion on both sides",
    local: [null, 10],
    incoming: { value: null, ms: 20, origin: "dc2", seen: { dc2: 20 } },
    stays: "-",
    result: NOTHING,
  },
];

const RULE: KVRuleInput = { From: "dc2", Prefix: "s/", ToPrefix: "s/", Mode: "two-way" };

for (const { title, local, incoming, stays, result } of TABLE)
  test(`KV replication merges another datacenter's version of a key: ${title}`, () => {
    const log = new Log();
    log.value({ type: "federation.set", datacenter: "dc1", rules: [RULE] });
    if (local !== null) log.value({ ...kv.set("s/k", local[0] ?? "gone"), atMs: local[0] === null ? 1 : local[1] });
    if (local !== null && local[0] === null) log.value({ ...kv.delete("s/k"), atMs: local[1] });
    const command: Command = {
      type: "kv.replicate",
      link: linkKey(RULE),
      on: 0,
      position: { Identity: "x", Phase: "follow", Index: 1, After: "", Via: [] },
      versions: [
        {
          Key: "s/k",
          Value: incoming.value === null ? null : bytes(incoming.value),
          Flags: 0,
          Ms: incoming.ms,
          Origin: incoming.origin,
          Seen: incoming.seen,
        },
      ],
    };
    const { ConflictKeys, ...counts } = log.value(command) as KVReplicated;
    assert.deepEqual(counts, result);
    assert.deepEqual(ConflictKeys, counts.Conflicts === 0 ? [] : ["s/k"]);
    const entry = log.store.kvGet("s/k").value;
    assert.equal(entry === null ? "-" : text(entry.Value), stays);
    // Repeating the command does nothing, because the link has moved on.
    const hash = log.store.hash();
    assert.equal(log.value(command), false);
    assert.equal(log.store.hash(), hash);
  });

// ------------------------------------------------------------------- convergence under any schedule

/** A datacenter: its store, its configured rules, and a `KVKind` for each rule. */
class Place {
  readonly name: string;
  log = new Log();
  #store: StateStore = this.log.store;
  #index = 1;
  kinds: KVKind[] = [];

  readonly #rests: boolean;

  constructor(name: string, rules: readonly KVRuleInput[], rests: boolean = false) {
    this.name = name;
    this.#rests = rests;
    this.apply({ type: "federation.set", datacenter: name, storeId: name, rules: [...rules] });
    this.#lead();
  }
  get store(): StateStore {
    return this.#store;
  }
  apply(command: Command): unknown {
    const { result } = this.#store.apply(++this.#index, command);
    assert.ok(result.ok);
    return result.value;
  }
  #lead(): void {
    const rules = this.#store.federation().value?.Rules ?? [];
    this.kinds = rules.map(
      (rule) =>
        new KVKind(
          { datacenter: this.name, rests: this.#rests, state: () => this.#store, mayOverwrite: () => true },
          rule,
        ),
    );
  }
  /** Simulates a new leader, which has only the store from a snapshot. */
  elect(): void {
    this.#store = StateStore.restore(structuredClone([...this.#store.snapshot().records()]));
    this.#lead();
  }
  /**
   * Runs one pull. `loses` drops the write's acknowledgement, and `meanwhile` runs while the request is in flight.
   * Returns whether there is more to pull.
   */
  pull(kind: KVKind, places: ReadonlyMap<string, Place>, loses: boolean, meanwhile: () => void = () => {}): boolean {
    const question = kind.question();
    meanwhile();
    const source = places.get(question.datacenter)!;
    const read = question.endpoint.run(source.store, question.args);
    for (;;) {
      const plan = kind.plan({ value: structuredClone(read.value), index: read.index });
      assert.ok(!("problem" in plan), JSON.stringify(plan));
      if (plan.batch !== null) {
        const done = this.apply(structuredClone(plan.batch));
        assert.notEqual(done, false);
        if (loses) {
          kind.begin();
          return true;
        }
      }
      if (plan.next !== "plan") return plan.next === "ask" || plan.batch !== null;
    }
  }
}

const KEYS = ["s/a", "s/b", "s/c", "s/d/1", "s/d/2", "s/e"];
const content = ({ store }: Place): string =>
  store
    .kvList("s/")
    .value.map(({ Key, Value, Flags }) => `${Key}=${text(Value)}/${Flags}`)
    .join(" ");

/** Runs one schedule and returns each datacenter's final contents. */
function schedule(seed: number, froms: Readonly<Record<string, readonly string[]>>): string[] {
  const random = new Random(seed);
  const places = new Map<string, Place>();
  for (const [name, from] of Object.entries(froms))
    places.set(
      name,
      new Place(
        name,
        from.map((From) => ({ ...RULE, From })),
      ),
    );
  const all = [...places.values()];
  const pick = <T>(from: readonly T[]): T => from[random.below(from.length)]!;
  let now = 1000;
  for (let step = 0; step < 120; step += 1) {
    const place = pick(all);
    // The clock skew is much larger than the time between writes.
    now += random.below(50);
    const atMs = now + (place.name.length * 7 + place.name.charCodeAt(2) * 13) * 5 - random.below(2000);
    switch (random.below(12)) {
      case 0:
      case 1:
      case 2:
        // Some writes have the same value by chance.
        place.apply({ ...kv.set(pick(KEYS), pick(["on", "off", `${place.name}-${step}`]), random.below(2)), atMs });
        break;
      case 3:
        place.apply({ ...kv.delete(pick(KEYS)), atMs });
        break;
      case 4:
        place.apply({ ...kv.deleteTree("s/d/"), atMs });
        break;
      case 5:
        place.elect();
        break;
      case 6:
        // Stamped keys must not depend on tombstones.
        place.apply({ type: "tombstone.reap", index: place.store.lastIndex });
        break;
      default:
        place.pull(pick(place.kinds), places, random.below(5) === 0);
    }
  }
  // The links heal: everybody pulls until nothing is left anywhere.
  for (let round = 0, left = true; left; round += 1) {
    assert.ok(round < 200, "it ends");
    left = false;
    for (const place of all) for (const kind of place.kinds) left = place.pull(kind, places, false) || left;
  }
  return all.map(content);
}

const SHAPES: readonly (readonly [string, Readonly<Record<string, readonly string[]>>])[] = [
  ["two datacenters", { dc1: ["dc2"], dc2: ["dc1"] }],
  ["three datacenters in a full mesh", { dc1: ["dc2", "dc3"], dc2: ["dc1", "dc3"], dc3: ["dc1", "dc2"] }],
  ["three datacenters in a ring", { dc1: ["dc3"], dc2: ["dc1"], dc3: ["dc2"] }],
  ["three datacenters in a chain", { dc1: ["dc2"], dc2: ["dc1", "dc3"], dc3: ["dc2"] }],
];

for (const [title, froms] of SHAPES)
  test(`KV replication: datacenters converge under any schedule: ${title}`, () => {
    let distinct = 0;
    for (let seed = 1; seed <= 150; seed += 1) {
      const contents = schedule(seed, froms);
      for (const each of contents) assert.equal(each, contents[0], `seed ${seed}`);
      if (contents[0] !== "") distinct += 1;
    }
    assert.ok(distinct > 100, "they hold something");
  });

test("KV replication: an idle reader resumes at its position, even after tombstones are reaped", () => {
  const rule: KVRuleInput = { From: "dc1", Prefix: "s/", ToPrefix: "s/", Mode: "one-way" };
  const source = new Place("dc1", []);
  const target = new Place("dc2", [rule], true);
  const places = new Map([["dc1", source]]);
  source.apply(kv.set("s/a"));
  const asked: string[] = [];
  for (let waking = 0; waking < 4; waking += 1) {
    target.elect();
    do asked.push(target.kinds[0]!.question().endpoint.name);
    while (target.pull(target.kinds[0]!, places, false));
    source.apply(kv.set(`other${waking}`));
    source.apply(kv.delete(`other${waking}`));
    if (waking > 0) source.apply({ type: "tombstone.reap", index: source.store.lastIndex - 2 });
  }
  assert.deepEqual(
    asked.filter((name) => name === "kv.range"),
    ["kv.range"],
    "all keys are read once",
  );
});

test("KV replication: a newer version with an unchanged value still propagates through a third datacenter", () => {
  const rule = (From: string): KVRuleInput => ({ ...RULE, From });
  const dc1 = new Place("dc1", [rule("dc2")]);
  const dc2 = new Place("dc2", [rule("dc1"), rule("dc3")]);
  const dc3 = new Place("dc3", [rule("dc2")]);
  const places = new Map([dc1, dc2, dc3].map((place) => [place.name, place]));
  const pull = (place: Place): void => {
    for (const kind of place.kinds) while (place.pull(kind, places, false));
  };
  dc2.apply({ ...kv.set("s/k", "on"), atMs: 10 });
  pull(dc3);
  dc1.apply({ ...kv.set("s/k", "on"), atMs: 30 });
  pull(dc2);
  dc3.apply({ ...kv.set("s/k", "off"), atMs: 20 });
  for (const place of [dc2, dc3, dc1]) pull(place);
  assert.deepEqual([dc1, dc2, dc3].map(content), ["s/k=on/0", "s/k=on/0", "s/k=on/0"]);
});

test("a replicated KV prefix converges on its source despite leader changes, stray writes and reaped tombstones", () => {
  const rule: KVRuleInput = { From: "dc1", Prefix: "s/", ToPrefix: "copy/", Mode: "one-way" };
  for (let seed = 1; seed <= 150; seed += 1) {
    const random = new Random(seed);
    const source = new Place("dc1", []);
    const target = new Place("dc2", [rule]);
    const places = new Map([
      ["dc1", source],
      ["dc2", target],
    ]);
    for (let step = 0; step < 150; step += 1) {
      const key = KEYS[random.below(KEYS.length)]!;
      switch (random.below(10)) {
        case 0:
        case 1:
        case 2:
          source.apply(kv.set(key, String(step), random.below(3)));
          break;
        case 3:
          source.apply(kv.delete(key));
          break;
        case 4:
          source.apply({ type: "tombstone.reap", index: source.store.lastIndex });
          break;
        case 5:
          target.elect();
          break;
        case 6:
          if (random.below(5) === 0) target.apply(kv.set(`copy/stray${random.below(3)}`));
          break;
        case 7:
          target.pull(target.kinds[0]!, places, false, () => target.apply(kv.delete(`copy/${key.slice(2)}`)));
          break;
        default:
          target.pull(target.kinds[0]!, places, random.below(5) === 0);
      }
    }
    for (let round = 0, left = true; left; round += 1) {
      assert.ok(round < 50, "it ends");
      left = target.pull(target.kinds[0]!, places, false);
    }
    const said = target.store
      .kvList("copy/")
      .value.map(({ Key, Value, Flags }) => `${Key.slice(5)}=${text(Value)}/${Flags}`);
    const there = source.store
      .kvList("s/")
      .value.map(({ Key, Value, Flags }) => `${Key.slice(2)}=${text(Value)}/${Flags}`);
    assert.deepEqual(said, there, `seed ${seed}`);
  }
});

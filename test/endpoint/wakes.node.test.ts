// For every query of the core and the features: a write wakes those whose answer it changes, and no stranger.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { callableEndpoints } from "../../scripts/whole-api.ts";
import { ALL_RIGHTS } from "../../src/acl/rights.ts";
import type { QueryEndpoint } from "../../src/endpoint/endpoint.ts";
import type { Command } from "../../src/state/command.ts";
import { StateStore } from "../../src/state/store.ts";
import { type WatchHandle, StoreWaiters } from "../../src/state/topic-waiters.ts";
import { OperationalError } from "../../src/types/error.ts";
import { loadAllLazy } from "../../src/util/lazy.ts";
import { FORMAT_VERSIONS } from "../../src/version.ts";
import { canonical, random } from "../state/fixtures.ts";
import { CHANGES, CREATIONS, type Family, family, SHARED, type Write } from "./families.ts";
import { NARROW, WHOLE } from "./questions.ts";

await loadAllLazy();

/** A blocking query, as a server holds it. */
class Reader {
  readonly name: string;
  readonly title: string;
  readonly #world: World;
  readonly #args: unknown;
  /** The index and the answer that it has. Null after an error, which never blocks. */
  #seen: { index: number; value: unknown } | null = null;
  #watch: WatchHandle | undefined;

  constructor(world: World, name: string, args: unknown) {
    this.name = name;
    this.title = `${name} ${JSON.stringify(args)}`;
    this.#world = world;
    this.#args = args;
    this.#wait();
  }

  #wait(): void {
    const { store, watches, woken } = this.#world;
    const endpoint = callableEndpoints.get(this.name) as QueryEndpoint<unknown, unknown>;
    this.#watch?.cancel();
    try {
      const { index, topics, value } = endpoint.run(store, this.#args);
      this.#seen = { index, value: NARROW[this.name]?.shown?.(value) ?? value };
      // A large answer takes another path, which must wait for no more.
      const wide = this.name in NARROW ? (endpoint.wide?.read(store, this.#args, ALL_RIGHTS).topics ?? []) : [];
      const others = wide.filter((topic) => !topics.includes(topic));
      assert.deepEqual(others, [], this.title);
      this.#watch = watches.add(topics, index, () => woken.add(this));
    } catch (error) {
      if (!(error instanceof OperationalError && ["not-found", "conflict"].includes(error.code))) throw error;
      this.#seen = null;
    }
  }

  /** Reads again, and checks what Consul's clients rely on. Returns true if the answer has changed. */
  check(where: string): boolean {
    const before = this.#seen;
    const isWoken = this.#world.woken.has(this);
    this.#wait();
    const after = this.#seen;
    if (before === null) return after !== null;
    const isChanged = after === null || canonical(before.value) !== canonical(after.value);
    if (isChanged) assert.ok(isWoken, `${where}: ${this.title} missed the change`);
    if (after === null) return true;
    assert.ok(after.index >= before.index, `${where}: the index of ${this.title} went back`);
    if (isChanged) assert.equal(after.index, this.#world.store.lastIndex, `${where}: the index of ${this.title}`);
    return isChanged;
  }
}

class World {
  store = new StateStore();
  readonly watches = new StoreWaiters();
  readonly woken = new Set<Reader>();
  #turn = 0;

  constructor(families: readonly Family[]) {
    this.store.skip(1);
    this.#apply({ type: "level.set", level: FORMAT_VERSIONS.max });
    for (const f of families)
      for (const [name, write] of Object.entries(CREATIONS)) assert.ok(this.write(write, f, f, 1), name);
  }

  readersOf(f: Family): Reader[] {
    return Object.entries(NARROW).flatMap(([name, { ask }]) => ask(f).map((args) => new Reader(this, name, args)));
  }

  /** Returns false if the store refuses it. */
  write(write: Write, f: Family, to: Family, turn = (this.#turn += 1) + 1): boolean {
    return this.#apply(write(f, to, turn, this.store));
  }

  #apply(command: Command): boolean {
    this.woken.clear();
    const { result, topics } = this.store.apply(this.store.lastIndex + 1, command);
    this.watches.notify(topics, this.store.lastIndex);
    return result.ok;
  }
}

test("every query is either asked about one family, or has a reason to depend on more", () => {
  const queries = [...callableEndpoints.values()].filter(({ kind }) => kind === "query").map(({ name }) => name);
  assert.deepEqual([...Object.keys(NARROW), ...Object.keys(WHOLE)].sort(), queries.sort());
});

test("among 1,000 readers of each query, a write wakes only those of its family, and all whose answer changed", () => {
  const families = Array.from({ length: 1000 }, (_, number) => family(number));
  const world = new World(families);
  const [own] = families.splice(500, 1) as [Family];
  for (const each of families) world.readersOf(each);
  const readers = world.readersOf(own);
  const unchanged = new Set(readers);
  const strangers = new Map<string, string>();
  const writes = [CREATIONS, CREATIONS, CHANGES, CREATIONS].flatMap((each) => Object.entries(each));
  for (const [at, [name, write]] of writes.entries()) {
    // A value alternates between two rounds.
    assert.ok(world.write(write, own, own, 2 + Math.floor(at / Object.keys(CREATIONS).length)), name);
    for (const reader of world.woken) if (!readers.includes(reader)) strangers.set(reader.name, name);
    for (const reader of readers) if (reader.check(name)) unchanged.delete(reader);
  }
  assert.deepEqual(strangers, new Map(), "these queries were woken by this write to another family");
  assert.deepEqual(
    [...unchanged].map(({ title }) => title),
    [],
    "no write changes these answers: add one to families.ts",
  );
});

test("no query misses a change or lowers its index, under wildcards, shared names, renames, reaps and restores", () => {
  const writes = [CREATIONS, CREATIONS, CHANGES, SHARED].flatMap((each) => Object.entries(each));
  for (let seed = 1; seed <= 6; seed++) {
    const next = random(seed);
    const families = [family(1), family(2)];
    const world = new World(families);
    const readers = [
      ...families.flatMap((each) => world.readersOf(each)),
      ...Object.entries(WHOLE).flatMap(([name, [, ...all]]) => all.map((args) => new Reader(world, name, args))),
    ];
    for (let step = 1; step <= 150; step++) {
      const [name, write] = writes[next(writes.length)]!;
      world.write(write, families[next(2)]!, families[next(2)]!);
      for (const reader of readers) reader.check(`seed ${seed}, step ${step}, ${name}`);
      if (step % 50 !== 25) continue;
      world.store = StateStore.restore(world.store.snapshot().records());
      world.woken.clear();
      for (const reader of readers) reader.check(`seed ${seed}, restored after step ${step}`);
    }
  }
});

// A write costs the same however large its group is. The tests count work, not time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BPlusTree } from "../../src/state/storage/bplus-tree.ts";
import { check, deregister, Log, op, random, register, service, session } from "./fixtures.ts";

const tagged = (node: string, ...Tags: string[]) => register(node, { service: service("web", { Tags }) });

/** How many entries of trees are visited, and how many items are sorted. */
function stepsOf(work: () => void): number {
  let steps = 0;
  const { sort } = Array.prototype;
  const { visit, visitKeys } = BPlusTree.prototype;
  const counting = (walk: Function) =>
    function (this: unknown, from: unknown, to: unknown, each: Function) {
      walk.call(this, from, to, (...entry: unknown[]) => (steps++, each(...entry)));
    };
  Object.assign(BPlusTree.prototype, { visit: counting(visit), visitKeys: counting(visitKeys) });
  Object.assign(Array.prototype, {
    sort(this: unknown[], order?: (a: unknown, b: unknown) => number) {
      steps += this.length;
      return sort.call(this, order);
    },
  });
  try {
    work();
  } finally {
    Object.assign(BPlusTree.prototype, { visit, visitKeys });
    Object.assign(Array.prototype, { sort });
  }
  return steps;
}

test("an instance with a tag of its own comes, changes and goes without a look at the other tags", () => {
  const [few, many] = [50, 1000].map((count) => {
    const log = new Log();
    for (let at = 0; at < count; at++) log.value(tagged(`n${at}`, "http", `id=${at}`));
    return stepsOf(() => {
      for (const tag of ["a", "b"]) log.value(tagged("new", "http", tag));
      log.value(deregister("new", { serviceId: "web" }));
      log.value(deregister("n7"));
    });
  });
  assert.equal(many, few);
});

test("the list of services changes exactly when its tags do, and earlier rows stay as they were", () => {
  const next = random(1);
  const log = new Log();
  const nodes = new Map<string, string[]>();
  const union = () => [...new Set([...nodes.values()].flat())].sort();
  const rows: [{ Tags: readonly string[] }, string[]][] = [];
  log.value(tagged("first"));
  for (let step = 0; step < 1500; step++) {
    const name = `n${next(60)}`;
    const before = union();
    const Tags = Array.from({ length: next(3) }, () => `t${next(55)}`);
    const kind = next(6);
    if (kind === 0) {
      const write = op.service("set", service("web", { Node: "first", Tags: ["undone"] }));
      assert.deepEqual(log.apply({ type: "txn", operations: [write, op.kv("get", "missing")] }).changes, []);
      continue;
    }
    if (kind < 3) nodes.delete(name);
    else nodes.set(name, Tags);
    const command = kind < 3 ? deregister(name, kind === 1 ? { serviceId: "web" } : {}) : tagged(name, ...Tags);
    const changes = log.apply(command).changes.filter((change) => change.table === "service-names");
    assert.equal(changes.length, Number(`${before}` !== `${union()}`));
    for (const { after } of changes) rows.push([after!, union()]);
  }
  for (const [row, tags] of rows) assert.deepEqual(row.Tags, tags);
  assert.deepEqual(log.store.services().value.get("web"), union());
});

test("a session that a check names ends without a look at the node's other sessions", () => {
  const [few, many] = [10, 500].map((count) => {
    const log = new Log();
    const create = (id: string, Name: string) =>
      log.value({ type: "session.create", session: session(id, "n", { Name, NodeChecks: [] }) });
    log.value(register("n", { checks: [check("c", { Type: "session", Definition: { SessionName: "lead" } })] }));
    for (let at = 0; at < count; at++) create(`a${at}`, "other");
    create("x", "lead");
    log.value({ type: "session.destroy", id: "x" });
    for (const id of ["z", "y"]) create(id, "lead");
    const steps = stepsOf(() => log.value({ type: "session.destroy", id: "y" }));
    assert.equal(log.store.check("n", "c").value?.Output, "Session 'z' in force");
    return steps;
  });
  assert.equal(many, few);
});

test("writing a terminating gateway reads each of its services equally often, however many it has", () => {
  const [few, many] = [10, 200].map((count) => {
    const log = new Log();
    log.value({ type: "level.set", level: 2 });
    log.value({ type: "virtual-ip.start", cidr: "240.0.0.0/4" });
    let reads = 0;
    const Services = Array.from({ length: count }, (_, at) => ({
      get Name() {
        return (reads++, `s${at}`);
      },
    }));
    log.value({ type: "config.set", entry: { Kind: "terminating-gateway", Name: "g", Services }, cas: null });
    return reads / count;
  });
  assert.equal(many, few);
});

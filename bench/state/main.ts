// Benchmarks the store: the ordered map alone, KV with 200-byte values, reading a snapshot during writes, restore, the
// catalog, watches and idempotency keys. It uses one thread and no I/O.
//   node --expose-gc bench/state/main.ts [keys, default 1000000]      (bun and deno run it too)

import { randomBytes, randomUUID } from "node:crypto";
import process from "node:process";
import type { Command } from "../../src/state/command.ts";
import { KEYS_MAX } from "../../src/state/commands/idempotency.ts";
import { createOrderedMap } from "../../src/state/storage/ordered-map.ts";
import { StateStore } from "../../src/state/store.ts";
import { StoreWaiters } from "../../src/state/topic-waiters.ts";
import type { HealthCheck, Node, NodeService, Session, Unindexed } from "../../src/types/records.ts";
import { allocate } from "../../src/util/byte-pool.ts";
import { FORMAT_VERSIONS } from "../../src/version.ts";

const keyCount = Number(process.argv[2] ?? 1_000_000);
const VALUE_BYTES = 200;
const rows: [what: string, result: string, unit: string][] = [];

/**
 * Times `run`, which performs `count` operations. Records the rate and the CPU time per operation, including garbage
 * collector threads. On a shared machine, CPU time is the more reliable figure.
 */
function rate(what: string, count: number, run: () => void): void {
  const start = performance.now();
  const cpuBefore = process.cpuUsage();
  run();
  const cpu = process.cpuUsage(cpuBefore);
  const ms = performance.now() - start;
  const each = ((cpu.user + cpu.system) / count).toFixed(2);
  rows.push([
    what,
    Math.round((count / ms) * 1000).toLocaleString("en"),
    `a second  ${each.padStart(10)} µs of processor`,
  ]);
}

function note(what: string, value: number, unit: string): void {
  rows.push([what, value.toLocaleString("en", { maximumFractionDigits: 1 }), unit]);
}

/** Returns the bytes used by the heap and array buffers, after forcing a garbage collection if possible. */
function usedBytes(): number {
  const collect = (globalThis as { gc?: () => void }).gc;
  collect?.();
  collect?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Generates keys that resemble decoded ones: flat strings, unsorted. */
function makeKeys(count: number): string[] {
  const keys: string[] = [];
  for (let i = 0; i < count; i++) {
    keys.push(`app/${(i * 7919) % 1000}/service/key-${((i * 2654435761) % 2 ** 32).toString(36)}`);
  }
  return JSON.parse(JSON.stringify(keys)) as string[];
}

function benchMap(keys: string[]): void {
  const map = createOrderedMap<{ weight: number }>(({ weight }) => weight);
  const values = keys.map((_, weight) => ({ weight }));
  const before = usedBytes();
  rate("map: load", keys.length, () => {
    for (let i = 0; i < keys.length; i++) map.set(keys[i]!, values[i]!);
  });
  note("map: overhead of a key", (usedBytes() - before) / keys.length, "bytes");
  rate("map: get", keys.length, () => {
    for (let i = 0; i < keys.length; i++) map.get(keys[(i * 31) % keys.length]!);
  });
  rate("map: update", keys.length, () => {
    for (let i = 0; i < keys.length; i++) map.set(keys[(i * 31) % keys.length]!, { weight: keys.length + i });
  });
  const few = Math.ceil(keys.length / 10);
  rate("map: update, with a snapshot before each", few, () => {
    for (let i = 0; i < few; i++) {
      map.snapshot();
      map.set(keys[(i * 31) % keys.length]!, { weight: keys.length * 2 + i });
    }
  });
}

function benchKeys(keys: string[]): void {
  const store = new StateStore();
  let index = 1;
  const before = usedBytes();
  const put = (i: number, fill: number): void => {
    // Allocate values from slabs, as the codec does.
    const value = allocate(VALUE_BYTES).fill(fill);
    store.apply(++index, { type: "kv.set", key: keys[i]!, value, flags: 0 });
  };
  rate(`kv: load, values of ${VALUE_BYTES} bytes`, keys.length, () => {
    for (let i = 0; i < keys.length; i++) put(i, i & 255);
  });
  note("kv: memory of a key and its value", (usedBytes() - before) / keys.length, "bytes");
  rate("kv: get", keys.length, () => {
    for (let i = 0; i < keys.length; i++) store.kvGet(keys[(i * 31) % keys.length]!);
  });
  rate("kv: update", keys.length, () => {
    for (let i = 0; i < keys.length; i++) put((i * 31) % keys.length, (i + 1) & 255);
  });
  const lists = 2000;
  rate("kv: list of a folder", lists, () => {
    for (let i = 0; i < lists; i++) store.kvList(`app/${i % 1000}/`);
  });
  note("kv: entries in a listed folder", store.kvList("app/1/").value.length, "");
  rate("kv: keys by /, of a root with 1,000 folders", 100, () => {
    for (let i = 0; i < 100; i++) store.kvKeys("app/", "/");
  });
  rate("kv: index of a prefix", 200_000, () => {
    for (let i = 0; i < 200_000; i++) store.topicIndex(`kv-prefix:app/${i % 1000}/`);
  });
  benchSnapshot(store, keys.length, () => put(index % keys.length, index & 255));
  rate("kv: delete and set again", Math.ceil(keys.length / 10), () => {
    for (let i = 0; i < keys.length / 10; i++) {
      store.apply(++index, { type: "kv.delete", key: keys[i]! });
      put(i, 1);
    }
  });
}

/** Reads a snapshot in slices, with writes between them, and restores from it. */
function benchSnapshot(store: StateStore, count: number, write: () => void): void {
  const start = performance.now();
  const snapshot = store.snapshot();
  note("snapshot: to take", performance.now() - start, "ms");
  let writes = 0;
  let writeMs = 0;
  let seen = 0;
  const begin = performance.now();
  for (const record of snapshot.records()) {
    if (record.table === "kv") seen++;
    if (seen % 1000 !== 0) continue;
    const before = performance.now();
    for (let i = 0; i < 100; i++) write();
    writeMs += performance.now() - before;
    writes += 100;
  }
  const readMs = performance.now() - begin - writeMs;
  rows.push(["snapshot: records read", Math.round((seen / readMs) * 1000).toLocaleString("en"), "a second"]);
  rows.push(["snapshot: writes beside it", Math.round((writes / writeMs) * 1000).toLocaleString("en"), "a second"]);
  const records = [...store.snapshot().records()];
  rate("snapshot: records restored", count, () => {
    StateStore.restore(records);
  });
}

function node(name: string): Unindexed<Node> {
  return { ID: "", Node: name, Address: "10.0.0.1", Datacenter: "dc1", TaggedAddresses: null, Meta: null };
}
function service(name: string, port: number): Unindexed<NodeService> {
  return {
    Node: "",
    Kind: "",
    ID: name,
    Service: name,
    Tags: ["v1"],
    Address: "",
    TaggedAddresses: null,
    Meta: null,
    Port: port,
    Ports: null,
    SocketPath: "",
    Weights: { Passing: 1, Warning: 1 },
    EnableTagOverride: false,
    Proxy: {},
    Connect: {},
    Locality: null,
    PeerName: "",
  };
}
function check(id: string, serviceId: string): Unindexed<HealthCheck> {
  return {
    Node: "",
    CheckID: id,
    Name: id,
    Status: "passing",
    Notes: "",
    Output: "",
    ServiceID: serviceId,
    ServiceName: "",
    ServiceTags: [],
    Type: "",
    Interval: "",
    Timeout: "",
    ExposedPort: 0,
    Definition: {},
  };
}

/** 1,000 nodes with 5 instances each, and 250 services with 20 each. Every node and instance has a check. */
function benchCatalog(): void {
  const store = new StateStore();
  let index = 1;
  const register = (i: number, port: number): void => {
    const name = `service-${i % 250}`;
    store.apply(++index, {
      type: "catalog.register",
      node: node(`node-${Math.floor(i / 5)}`),
      service: service(name, port),
      checks: [check(`service:${name}`, name), check("serfHealth", "")],
      skipNodeUpdate: false,
    });
  };
  const before = usedBytes();
  rate("catalog: register a service and its check", 5000, () => {
    for (let i = 0; i < 5000; i++) register(i, 80);
  });
  note("catalog: memory of an instance and its check", (usedBytes() - before) / 5000, "bytes");
  rate("catalog: the same again", 5000, () => {
    for (let i = 0; i < 5000; i++) register(i, 80);
  });
  rate("catalog: with another port", 5000, () => {
    for (let i = 0; i < 5000; i++) register(i, 81);
  });
  rate("catalog: health of 20 instances", 20_000, () => {
    for (let i = 0; i < 20_000; i++) store.healthService(`service-${i % 250}`);
  });
  rate("catalog: names of 250 services", 5000, () => {
    for (let i = 0; i < 5000; i++) store.services();
  });
}

function session(id: string, onNode: string): Unindexed<Session> {
  const ends = { LockDelay: 0, Behavior: "release", TTL: "" } as const;
  return { ID: id, Name: id, Node: onNode, ...ends, NodeChecks: ["up"], ServiceChecks: null };
}

/** When a node fails, a single apply ends all its sessions and blocks the servers while it runs. */
function benchSessions(): void {
  const store = new StateStore();
  let index = 1;
  const turn = (Status: HealthCheck["Status"]): void => {
    const checks = [{ ...check("up", ""), Status }];
    store.apply(++index, { type: "catalog.register", node: node("n"), service: null, checks, skipNodeUpdate: false });
  };
  turn("passing");
  const sessions = 20_000;
  rate("sessions: make, all on one node", sessions, () => {
    for (let i = 0; i < sessions; i++) store.apply(++index, { type: "session.create", session: session(`s${i}`, "n") });
  });
  rate("sessions: end, when their node fails", sessions, () => turn("critical"));
  if (store.sessions().value.length > 0) throw new Error("sessions outlived their node");
}

function benchWatches(): void {
  const watches = new StoreWaiters();
  const wake = (): void => undefined;
  rate("watches: add, on one topic", 10_000, () => {
    for (let i = 0; i < 10_000; i++) watches.add(["service:web"], 0, wake);
  });
  rate("watches: wake, all on one topic", 10_000, () => watches.notify(["service:web"], 1));
  const before = usedBytes();
  rate("watches: add, each on a key of its own", 100_000, () => {
    for (let i = 0; i < 100_000; i++) watches.add([`kv:some/key/${i}`], 0, wake);
  });
  note("watches: memory of a waiter on a topic of its own", (usedBytes() - before) / 100_000, "bytes");
  rate("watches: notify one key among them", 100_000, () => {
    for (let i = 0; i < 100_000; i++) watches.notify([`kv:some/key/${i}`], 1);
  });
}

/** Fills the table of idempotency keys with the results of one kind of write, to one key. */
function benchIdempotencyKeys(kind: string, command: () => Command): void {
  const store = new StateStore();
  let index = 1;
  store.apply(++index, { type: "level.set", level: FORMAT_VERSIONS.max });
  const hash = (): string => randomBytes(18).toString("base64");
  const owners = Array.from({ length: 16 }, () => randomUUID());
  const before = usedBytes();
  for (let i = 0; i < KEYS_MAX; i++) {
    const idempotency = { id: hash(), request: hash(), sequence: 0, startMs: Date.now(), owner: owners[i % 16]! };
    store.apply(++index, { ...command(), atMs: Date.now(), idempotency });
  }
  const bytes = usedBytes() - before;
  const kept = [...store.snapshot().records()].filter(({ table }) => table === "idempotencyKeys").length;
  note(`idempotency keys: a full table of ${kind}`, bytes / 2 ** 20, `MiB for ${kept.toLocaleString("en")} keys`);
}

const keys = makeKeys(keyCount);
benchMap(keys);
benchKeys(keys);
benchCatalog();
benchSessions();
benchWatches();
benchIdempotencyKeys("puts", () => ({ type: "kv.set", key: "key", value: allocate(VALUE_BYTES), flags: 0 }));
const INCREMENT = { kind: "kv", verb: "increment", by: 1, flags: 0, index: 0, session: "" } as const;
benchIdempotencyKeys("increments", () => ({
  type: "txn",
  operations: [{ ...INCREMENT, key: "key", value: allocate(0) }],
}));
let written = 0;
benchIdempotencyKeys("deletes and large reads, at both limits", () => {
  const read = { ...INCREMENT, verb: "get", key: "key", value: allocate(0) } as const;
  const operations = [{ ...read, verb: "set", value: randomBytes(100_000) } as const, read];
  return written++ % 470 === 0 ? { type: "txn", operations } : { type: "kv.delete", key: "key" };
});
const width = Math.max(...rows.map(([what]) => what.length));
const report = rows.map(([what, result, unit]) => `${what.padEnd(width)}  ${result.padStart(12)}  ${unit}`);
process.stdout.write(`${keyCount.toLocaleString("en")} keys\n${report.join("\n")}\n`);

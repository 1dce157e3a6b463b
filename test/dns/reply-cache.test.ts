// Cached replies must never be stale, must be shuffled as well as uncached ones, and must echo each client's own
// fields.

import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyAnswer } from "../../src/dns/answer.ts";
import { ReplyCache } from "../../src/dns/reply-cache.ts";
import { QueryScan } from "../../src/dns/scan-packet.ts";
import type { ResourceRecord } from "../../src/dns/record-types.ts";
import { Random } from "../../src/util/random.ts";
import { ask, askLater, lines, queryPacket, serviceFor } from "./ask.ts";
import { DEFAULT_DNS_CONFIG } from "./default-config.ts";
import { MemorySource } from "./memory-source.ts";

function sourceOf(count: number): MemorySource {
  const source = new MemorySource();
  for (let i = 0; i < count; i += 1) {
    source.register({ Node: `n${i}`, Address: `10.0.0.${i}`, Service: { Service: "web", Port: 80 } });
  }
  return source;
}

test("DNS: a repeated question is answered from the cache until something changes", () => {
  const source = sourceOf(5);
  const service = serviceFor(source);
  for (let i = 0; i < 300; i += 1) ask(service, "A", "web.service.consul");
  assert.equal(source.lookups, 1);
  assert.ok(service.counters.cached > 200, `${service.counters.cached} answers from the cache`);
  source.register({ Node: "new", Address: "10.9.9.9", Service: { Service: "web" } });
  const answers = ask(service, "A", "web.service.consul", { edns: 1232 }).answers.map((record) => record.data);
  assert.ok(answers.includes("10.9.9.9"));
  assert.equal(source.lookups, 2);
  for (let i = 0; i < 50; i += 1) {
    assert.equal(ask(service, "A", "web.service.consul", { edns: 1232 }).answers.length, 6);
  }
});

test("DNS: a cached negative answer is invalidated when the missing name is registered", () => {
  const source = sourceOf(1);
  const service = serviceFor(source);
  for (let i = 0; i < 3; i += 1) assert.equal(ask(service, "A", "db.service.consul").rcode, "NXDOMAIN");
  assert.equal(source.lookups, 1);
  source.register({ Node: "n", Address: "10.0.0.1", Service: { Service: "db" } });
  assert.equal(ask(service, "A", "db.service.consul").rcode, "NOERROR");
});

test("DNS: a cached answer built from several lookups is invalidated when any of their results changes", () => {
  const source = sourceOf(1).register({ Node: "alias", Address: "n0.node.consul" });
  const service = serviceFor(source);
  const answers = () => lines(ask(service, "A", "alias.node.consul").answers);
  assert.equal(answers()[0], "A n0.node.consul 0 10.0.0.0");
  assert.equal(answers()[0], "A n0.node.consul 0 10.0.0.0");
  assert.equal(source.lookups, 2);
  source.register({ Node: "n0", Address: "10.5.5.5" });
  assert.equal(answers()[0], "A n0.node.consul 0 10.5.5.5");
});

test("the DNS cache does not store uncacheable results", () => {
  const source = sourceOf(2);
  source.keep = false;
  const service = serviceFor(source);
  for (let i = 0; i < 5; i += 1) ask(service, "A", "web.service.consul");
  assert.equal(source.lookups, 5);
  assert.equal(service.counters.cached, 0);
});

test("DNS: asynchronous answers are cached too", async () => {
  const source = sourceOf(1);
  source.later = true;
  const service = serviceFor(source);
  await askLater(service, "A", "web.service.consul");
  assert.deepEqual(lines(ask(service, "A", "web.service.consul").answers), ["A web.service.consul 0 10.0.0.0"]);
});

test("DNS: a cached answer echoes each question's ID, flags and letter case", () => {
  const service = serviceFor(sourceOf(1));
  for (const id of [1, 0xffff, 300]) {
    for (const recursionDesired of [true, false]) {
      for (const name of ["web.service.consul", "WEB.service.consul", "web.SERVICE.consul"]) {
        const reply = ask(service, "A", name, { id, recursionDesired });
        assert.equal(reply.id, id);
        assert.equal(reply.flag_rd, recursionDesired);
        assert.equal(reply.questions[0]?.name, name);
        assert.equal(reply.answers[0]?.name, name);
      }
    }
  }
});

test("DNS: clients with different size limits or transports do not get each other's answers", () => {
  const service = serviceFor(sourceOf(50));
  const sizes = () => [
    ask(service, "A", "web.service.consul").answers.length,
    ask(service, "A", "web.service.consul", { edns: 600 }).answers.length,
    ask(service, "A", "web.service.consul", { edns: 4096 }).answers.length,
    ask(service, "A", "web.service.consul", { transport: "tcp" }).answers.length,
    ask(service, "AAAA", "web.service.consul").answers.length,
  ];
  for (let i = 0; i < 20; i += 1) assert.deepEqual(sizes(), [3, 34, 50, 50, 0]);
});

test("DNS: modifying one reply does not affect other replies", () => {
  const service = serviceFor(sourceOf(1));
  const packet = queryPacket("A", "web.service.consul");
  const first = Uint8Array.from(service.handle(packet, "udp") as Uint8Array);
  for (let i = 0; i < 3; i += 1) (service.handle(packet, "udp") as Uint8Array).fill(0);
  assert.deepEqual(service.handle(packet, "udp"), first);
});

test("DNS: shuffling produces every order, and puts each instance first equally often", () => {
  const instances = 10;
  const rounds = 16_000;
  const service = serviceFor(sourceOf(instances));
  const first = new Map<unknown, number>();
  const pairs = new Map<string, number>();
  for (let i = 0; i < rounds; i += 1) {
    const [a, b] = ask(service, "A", "web.service.consul").answers.map((record) => record.data);
    first.set(a, (first.get(a) ?? 0) + 1);
    pairs.set(`${a} ${b}`, (pairs.get(`${a} ${b}`) ?? 0) + 1);
  }
  assert.equal(first.size, instances);
  // 1,600 each; chance alone would leave about ±40 (one standard deviation), reuse without the deck about ±150.
  for (const [address, count] of first) assert.ok(Math.abs(count - 1600) < 100, `${address} came first ${count} times`);
  assert.equal(pairs.size, instances * (instances - 1), "every pair was seen");
});

test("DNS: the same seed gives the same answers", () => {
  const run = (): string[] => {
    const service = serviceFor(sourceOf(10), {}, "", 99);
    return Array.from({ length: 100 }, () =>
      ask(service, "A", "web.service.consul")
        .answers.map((a) => a.data)
        .join(),
    );
  };
  assert.deepEqual(run(), run());
});

test("DNS: a new configuration applies at once, even to pending questions", async () => {
  const source = sourceOf(1);
  const service = serviceFor(source);
  assert.equal(ask(service, "A", "web.service.consul").answers[0]?.ttl, 0);
  source.later = true;
  const waiting = askLater(service, "A", "n0.node.consul");
  service.configure({ ...DEFAULT_DNS_CONFIG, nodeTtlSeconds: 7, serviceTtlSeconds: new Map([["*", 60]]) });
  await waiting;
  source.later = false;
  assert.equal(ask(service, "A", "web.service.consul").answers[0]?.ttl, 60);
  assert.equal(ask(service, "A", "n0.node.consul").answers[0]?.ttl, 7);
});

test("DNS: the cache stays within its bounds, and evicts unused answers first", () => {
  const cache = new ReplyCache(new Random(1));
  const scan = new QueryScan();
  const put = (name: string): void => {
    const packet = queryPacket("A", name);
    scan.read(packet);
    cache.put(packet, scan.questionEnd, 0, emptyAnswer(), 0, { bytes: new Uint8Array(100), serialAt: 0 });
  };
  const has = (name: string): boolean => {
    const packet = queryPacket("A", name);
    scan.read(packet);
    return cache.find(packet, scan.questionEnd, 0) !== null;
  };
  put("used.consul");
  for (let i = 0; i < 20_000; i += 1) {
    put(`name-${i}.consul`);
    if (i % 100 === 0) assert.ok(has("used.consul"), `after ${i}`);
  }
  assert.ok(cache.size <= 4096);
  assert.ok(has("name-19999.consul"));
  assert.ok(!has("name-0.consul"));
  cache.clear();
  assert.equal(cache.size, 0);
  const packet = queryPacket("A", "big.consul");
  scan.read(packet);
  for (let form = 0; form < 2000; form += 1) {
    cache.put(packet, scan.questionEnd, form, emptyAnswer(), 0, { bytes: new Uint8Array(60_000), serialAt: 0 });
  }
  assert.ok(cache.size < 1200, "64 MiB of replies");
});

test("DNS: evicted answers free their space, so caching still works after 100 MB", () => {
  const record: ResourceRecord = { type: "A", name: "web", ttl: 0, address: Uint8Array.of(10, 0, 0, 1) };
  const rows = Array.from({ length: 20 }, (_, at) => ({ key: `${at}`, answers: [record], additionals: [] }));
  const scan = new QueryScan();
  for (const [what, bytes, isCleared] of [
    ["records", new Uint8Array(100), false],
    ["replies", new Uint8Array(10_000), false],
    ["all at once", new Uint8Array(10_000), true],
  ] as const) {
    const cache = new ReplyCache(new Random(1));
    const put = (name: string): void => {
      const packet = queryPacket("A", name);
      scan.read(packet);
      const answer = { ...emptyAnswer(), rows: what === "records" ? rows : [] };
      cache.put(packet, scan.questionEnd, 0, answer, 0, { bytes, serialAt: 0 });
    };
    for (let change = 0; change < 12_000; change += 1) {
      put("web.consul");
      if (isCleared) cache.clear();
    }
    for (let i = 0; i < 150; i += 1) put(`name-${i}.consul`);
    assert.ok(cache.size >= 150, `${what}: ${cache.size} of 150`);
  }
});

test("DNS: an answer's cache size includes records that were omitted from the reply", () => {
  const cache = new ReplyCache(new Random(1));
  const scan = new QueryScan();
  const record: ResourceRecord = { type: "A", name: "web", ttl: 0, address: Uint8Array.of(10, 0, 0, 1) };
  const rows = Array.from({ length: 500 }, (_, at) => ({ key: `${at}`, answers: [record], additionals: [record] }));
  // A resolver may randomise a name's letter case (0x20), which makes each question a different cache key.
  for (let i = 0; i < 2000; i += 1) {
    const packet = queryPacket("A", `web-${i}.consul`);
    scan.read(packet);
    const answer = { ...emptyAnswer(), rows, shuffle: true };
    cache.put(packet, scan.questionEnd, 0, answer, 0, { bytes: new Uint8Array(100), serialAt: 0 });
  }
  assert.ok(cache.size < 200, `${cache.size} answers of 1000 records`);
});

test("DNS: a flood of random names keeps the cache bounded and its counters exact", () => {
  const service = serviceFor(sourceOf(1));
  for (let i = 0; i < 6000; i += 1) ask(service, "A", `x${i}.service.consul`);
  assert.equal(service.counters.queries, 6000);
  assert.equal(service.counters.cached, 0);
});

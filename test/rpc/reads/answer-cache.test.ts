// Which answers are cached, and for how long.
import assert from "node:assert/strict";
import { test } from "node:test";
import { AnswerCache } from "../../../src/rpc/reads/answer-cache.ts";
import type { Answer, CacheUse, QueryOptions } from "../../../src/rpc/answer.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { VirtualTime } from "../../agent/local/local-fixture.ts";

const HOUR_MS = 3_600_000;
const NOW: QueryOptions = { consistency: "default", index: 0, waitMs: 0 };

/** A cache in front of fake servers, which answer with their request count. */
class Setting {
  readonly time = new VirtualTime();
  readonly cache: AnswerCache;
  /** The name and index of every query that reached the servers. */
  readonly asked: string[] = [];
  error: OperationalError | null = null;
  /** How many records an answer has. */
  records = 1;
  /** The servers' latency for non-blocking queries. */
  slownessMs = 0;
  /** Callbacks that fail the blocked queries. */
  readonly #waiting = new Set<(error: OperationalError) => void>();

  constructor(canFollow = true, mibMax = 34) {
    const { time } = this;
    this.cache = new AnswerCache({
      timers: time.timers,
      now: () => time.now(),
      canFollow: () => canFollow,
      fetchLimit: () => null,
      bytesMax: mibMax * 1024 * 1024,
    });
  }

  ask(
    key: string,
    options: Partial<QueryOptions> = {},
    isSimple = false,
  ): Answer<string[]> | Promise<Answer<string[]>> {
    const ask = async ({ index, waitMs }: QueryOptions): Promise<Answer<string[]>> => {
      this.asked.push(`${key} ${index}`);
      const ms = this.slownessMs + (index === 0 ? 0 : waitMs);
      if (ms > 0 && this.error === null)
        await new Promise<void>((resolve, reject) => {
          this.#waiting.add(reject);
          this.time.timers.after(ms, resolve);
        });
      if (this.error !== null) throw this.error;
      const record = String(this.asked.length).padEnd(1024);
      const read = { value: Array.from({ length: this.records }, () => record), index: 7, topics: [] };
      return { shared: { read, fresh: false, encodings: new Map() }, index: 7, knownLeader: true, lastContactMs: 0 };
    };
    return this.cache.ask({ key, datacenter: "", isSimple, ask }, { ...NOW, ...options });
  }

  /** Simulates the loss of all servers. */
  fail(): void {
    this.error = gone;
    for (const reject of this.#waiting) reject(gone);
  }

  /** Returns a cached answer's age in seconds, "new" for a fresh answer, or the error. */
  async told(key: string, cache?: CacheUse, isSimple = false): Promise<string | number> {
    let told: string | number = "nothing";
    const answer = Promise.resolve(this.ask(key, cache === undefined ? {} : { cache }, isSimple));
    answer.then(
      ({ ageMs }) => (told = ageMs === undefined ? "new" : ageMs / 1000),
      (error: OperationalError) => (told = error.code),
    );
    await this.time.advance(0);
    return told;
  }
}

const gone = new OperationalError("unreachable", "nobody listens there");

test("answer cache: identical queries share one request and one blocking query", async () => {
  const setting = new Setting();
  await Promise.all([setting.ask("a"), setting.ask("a"), setting.ask("a")]);
  assert.equal(await setting.told("a"), 0);
  assert.deepEqual(setting.asked, ["a 0", "a 7"]);
});

test("answer cache: a cached answer ages while the servers are unreachable, and is refreshed when they return", async () => {
  const setting = new Setting();
  await setting.ask("a");
  await setting.time.advance(60_000);
  setting.fail();
  await setting.time.advance(10_000);
  assert.equal(await setting.told("a"), 10);
  setting.error = null;
  // Nothing has changed there.
  await setting.time.advance(6000);
  assert.equal(await setting.told("a"), 0);
});

test("answer cache: a blocking query returns on timeout, on an unknown index, or at shutdown", async () => {
  const setting = new Setting();
  await setting.ask("a");
  const waits = (index: number): { ms: number | null } => {
    const startedMs = setting.time.now();
    const waited: { ms: number | null } = { ms: null };
    const answer = Promise.resolve(setting.ask("a", { index, waitMs: 30_000 }));
    void answer.then(() => (waited.ms = setting.time.now() - startedMs));
    return waited;
  };
  const seen = waits(7);
  const foreign = waits(99);
  await setting.time.advance(40_000);
  assert.deepEqual([seen.ms, foreign.ms], [30_000, 1000]);
  const last = waits(7);
  await setting.time.advance(5000);
  setting.cache.stop();
  await setting.time.advance(0);
  assert.equal(last.ms, 5000);
});

test("the answer cache queries a sleeping datacenter on every request, with no background watch", async () => {
  const setting = new Setting(false);
  assert.deepEqual([await setting.told("a"), await setting.told("a")], ["new", "new"]);
  void setting.ask("a", { index: 7, waitMs: 1000 });
  await setting.time.advance(HOUR_MS);
  assert.deepEqual(setting.asked, ["a 0", "a 0", "a 7"]);
});

test("answer cache: an unused answer is no longer refreshed, and expires after three days", async () => {
  const setting = new Setting();
  await setting.ask("a");
  await setting.time.advance(HOUR_MS);
  const asked = setting.asked.length;
  assert.ok(asked <= 5, `${asked} questions`);
  await setting.time.advance(HOUR_MS);
  assert.equal(setting.asked.length, asked);
  // The cached answer is still used if the servers fail, and without delay from then on.
  setting.error = gone;
  const age = await setting.told("a");
  assert.ok(typeof age === "number" && age > 6000, `${age}`);
  assert.equal(await setting.told("a"), age);
  await setting.time.advance(72 * HOUR_MS);
  assert.deepEqual([setting.cache.size, setting.time.timers.pending], [0, 0]);
  assert.equal(await setting.told("a"), "unreachable");
});

test("answer cache: total size is limited, and the least recently used answers are evicted", async () => {
  for (const [records, questions, most] of [
    [1, 2300, 2048],
    [1600, 100, 21],
  ] as const) {
    const setting = new Setting();
    setting.records = records;
    await setting.ask("first");
    for (let at = 0; at < questions; at += 1) {
      await setting.ask(`q${at}`);
      if (at % 10 === 0) await setting.ask("first");
    }
    assert.ok(setting.cache.size <= most && setting.cache.size > most / 2, `${records}: ${setting.cache.size}`);
    assert.equal(setting.asked.filter((question) => question === "first 0").length, 1);
    setting.error = gone;
    assert.equal(await setting.told("q0"), "unreachable");
    for (let at = 0; at < 2300; at += 1) await Promise.resolve(setting.ask(`none${at}`)).catch(() => {});
    assert.ok(setting.cache.size <= 2048, `${setting.cache.size} questions without an answer`);
  }
});

test("the answer cache counts the new size of an answer that grows", async () => {
  const setting = new Setting();
  for (let at = 0; at < 100; at += 1) await setting.ask(`q${at}`);
  setting.records = 1600;
  await setting.time.advance(400_000);
  assert.ok(setting.cache.size <= 21, `${setting.cache.size}`);
});

test("the answer cache serves a cached answer if servers are slow, but not if they refuse the query", async () => {
  const setting = new Setting(false);
  await setting.ask("a");
  setting.slownessMs = 20_000;
  let ageMs: number | undefined;
  void Promise.resolve(setting.ask("a")).then((answer) => (ageMs = answer.ageMs));
  await setting.time.advance(4000);
  assert.equal(ageMs, undefined);
  await setting.time.advance(400);
  assert.equal(ageMs, 4200);
  setting.fail();
  await setting.time.advance(0);
  setting.error = null;
  // Servers that did not answer last time get a shorter wait.
  ageMs = undefined;
  void Promise.resolve(setting.ask("a")).then((answer) => (ageMs = answer.ageMs));
  await setting.time.advance(600);
  assert.equal(ageMs, 4900);
  await setting.time.advance(20_000);
  setting.slownessMs = 0;
  setting.error = new OperationalError("not-found", "Query not found");
  assert.equal(await setting.told("a"), "not-found");
  setting.error = gone;
  assert.equal(await setting.told("a"), "unreachable");
});

test("answer cache: max-age and stale-if-error limit the age of answers without background refresh", async () => {
  const setting = new Setting();
  const told = (maxAge: number, staleIfError = -1): Promise<string | number> =>
    setting.told("a", { maxAgeMs: maxAge * 1000, staleIfErrorMs: staleIfError * 1000 }, true);
  assert.equal(await told(10), "new");
  await setting.time.advance(9000);
  assert.equal(await told(10), 9);
  await setting.time.advance(9000);
  assert.equal(await told(10), "new");
  assert.equal(await told(0), "new");
  await setting.time.advance(20_000);
  setting.error = gone;
  assert.equal(await told(30), 20);
  assert.equal(await told(10), "unreachable");
  assert.equal(await told(10, 15), "unreachable");
  assert.equal(await told(10, 25), 20);
  assert.deepEqual(setting.asked.slice(0, 3), ["a 0", "a 0", "a 0"]);
});

test("an answer that is too large for the cache evicts nothing, and its blocking query waits at a server", async () => {
  const setting = new Setting();
  await setting.ask("small");
  setting.records = 40_000;
  void setting.ask("large", { index: 7, waitMs: 1000 });
  await setting.time.advance(0);
  assert.deepEqual([setting.cache.size, setting.asked.slice(2)], [1, ["large 0", "large 7"]]);
});

/** Starts a blocking reader for each name, and returns the times at which they were answered. */
async function readers(setting: Setting, count: number): Promise<number[]> {
  const answered = [] as number[];
  const startedMs = setting.time.now();
  for (let at = 0; at < count; at += 1)
    void Promise.resolve(setting.ask(`w${at}`, { index: 7, waitMs: 60_000 })).then(() =>
      answered.push(setting.time.now() - startedMs),
    );
  await setting.time.advance(0);
  return answered;
}

test("blocking readers are answered when their wait ends, however many the cache has room for", async () => {
  const setting = new Setting();
  setting.records = 1600;
  const first = await readers(setting, 10);
  await setting.time.advance(20_000);
  // These evict the first entries in the middle of their wait.
  for (let at = 0; at < 100; at += 1) {
    void setting.ask(`more${at}`, { index: 7, waitMs: HOUR_MS });
    await setting.time.advance(0);
  }
  await setting.time.advance(HOUR_MS / 30);
  assert.ok(setting.cache.size <= 21, `${setting.cache.size}`);
  assert.deepEqual(first, Array(10).fill(60_000));
  assert.equal(setting.asked.filter((question) => question === "w0 7").length, 2);
});

test("new names do not evict an answer that a reader waits on, until that reader has its reply", async () => {
  const setting = new Setting(true, 256);
  await Promise.all(Array.from({ length: 2000 }, (_, at) => setting.ask(`w${at}`)));
  const answered = await readers(setting, 3000);
  for (let at = 0; at < 3000; at += 1) await setting.ask(`q${at}`);
  assert.deepEqual([answered.length, setting.cache.size, await setting.told("w0")], [0, 3000 + 2048, 0]);
  await setting.time.advance(60_000);
  assert.deepEqual([answered.length, setting.cache.size, await setting.told("w2999")], [3000, 2048, 0]);
});

test("blocking readers leave room in the cache for other answers", async () => {
  const setting = new Setting();
  setting.records = 1600;
  await readers(setting, 100);
  for (const key of ["a", "b", "c"]) await setting.ask(key);
  assert.deepEqual([await setting.told("a"), await setting.told("b"), await setting.told("c")], [0, 0, 0]);
});

test("an answer is kept up to date for as long as a reader waits on it", async () => {
  const setting = new Setting();
  void setting.ask("a", { index: 7, waitMs: 2 * HOUR_MS });
  await setting.time.advance(HOUR_MS);
  assert.equal(await setting.told("a"), 0);
});

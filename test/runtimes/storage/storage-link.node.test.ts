// When a request to a storage is given up or repeated, on a virtual clock.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { send, type StoreFetch, type StoreRequest } from "../../../runtimes/storage/request-retries.ts";
import { StorageLink } from "../../../runtimes/storage/storage-link.ts";

const TARGET = { url: new URL("https://storage.test/object"), followsRedirects: false };
const GET = { method: "GET", name: "object" };
const PUT = { method: "PUT", name: "object", body: new Uint8Array(1_000_000) };
const NEVER = new Promise<Response>(() => {});

const after = (seconds: number, status = 200): Promise<Response> =>
  new Promise((resolve) => setTimeout(() => resolve(new Response(null, { status })), seconds * 1000));

/** A reply that brings this many bytes in each second, and then ends in this way. */
function flowing(seconds: number, bytes: (second: number) => number, end: "closes" | "stalls" | "breaks" = "closes") {
  let second = 0;
  const pull = async (stream: ReadableStreamDefaultController): Promise<void> => {
    if (second < seconds) return after(1).then(() => stream.enqueue(new Uint8Array(bytes(second++))));
    if (end === "stalls") await NEVER;
    if (end === "breaks") throw new Error("the connection was reset");
    stream.close();
  };
  return Promise.resolve(new Response(new ReadableStream({ pull })));
}

/** Returns a function that sends requests side by side, and says how they ended. */
function storage(t: TestContext, fetch: StoreFetch, attempts = 1) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const sender = { fetch, attempts, link: new StorageLink(50_000) };
  return async (...requests: StoreRequest[]): Promise<{ seconds: number; errors: string[] }> => {
    const results: string[] = [];
    for (const request of requests)
      send(sender, TARGET, request).then(
        () => results.push(""),
        ({ message }) => results.push(message),
      );
    for (let seconds = 0; seconds < 5000; seconds++) {
      await settled();
      if (results.length === requests.length) return { seconds, errors: results.filter(Boolean) };
      t.mock.timers.tick(1000);
    }
    assert.fail("a request hangs");
  };
}

test("sixteen downloads that share 20 kbit/s take as long as they need", async (t) => {
  const run = storage(t, () => flowing(600, () => 160));
  assert.deepEqual(await run(...Array.from({ length: 16 }, () => GET)), { seconds: 600, errors: [] });
});

test("a download that trickles ends, however fast it began", async (t) => {
  const run = storage(t, () => flowing(4000, (second) => (second === 0 ? 10_000_000 : 1)));
  assert.deepEqual(await run(GET), { seconds: 52, errors: ["GET object: the reply arrives at less than 16 kbit/s"] });
});

test("a download that stops ends after the silence, while another one keeps the link busy", async (t) => {
  let count = 0;
  const run = storage(t, () => (count++ === 0 ? flowing(10, () => 9000, "stalls") : flowing(100, () => 9000)));
  assert.deepEqual(await run(GET, GET), { seconds: 100, errors: ["GET object: the reply stopped for 50s"] });
});

test("a silent storage gets three attempts at a read, and one at a write of any size", async (t) => {
  const run = storage(t, () => NEVER, 7);
  assert.deepEqual(await run(GET), { seconds: 152, errors: ["GET object: no reply within 50s"] });
  assert.deepEqual(await run(PUT), { seconds: 50, errors: ["PUT object: no reply within 50s"] });
});

test("an upload may move unseen at the lowest rate while the storage answers probes, but no slower", async (t) => {
  let seconds = 500;
  const run = storage(t, (_, { method }) => (method === "HEAD" ? after(3, 404) : after(seconds)));
  assert.deepEqual(await run(PUT), { seconds: 500, errors: [] });
  seconds = 4000;
  assert.deepEqual(await run(PUT), { seconds: 505, errors: ["PUT object: no reply within 505s"] });
});

test("an upload that hangs after a fast one ends soon, and the next gets all the time again", async (t) => {
  const times = [1, 4000, 400];
  const run = storage(t, (_, { method }) => after(method === "HEAD" ? 1 : times.shift()!));
  await run(PUT);
  assert.deepEqual(await run(PUT), { seconds: 50, errors: ["PUT object: no reply within 50s"] });
  assert.deepEqual(await run(PUT), { seconds: 400, errors: [] });
});

test("the time in which data moved does not use up the retries", async (t) => {
  const replies = [() => flowing(200, () => 9000, "breaks"), () => after(1), () => after(40, 503), () => after(40)];
  const run = storage(t, (_, { method }) => (method === "HEAD" ? after(1) : replies.shift()!()), 7);
  assert.deepEqual((await run(GET)).errors, []);
  assert.deepEqual((await run(PUT)).errors, []);
});

test("a small write is not repeated late, since it could replace a newer one", async (t) => {
  const run = storage(t, () => after(40, 503), 7);
  assert.equal((await run({ ...PUT, body: new Uint8Array(100) })).seconds, 40);
});

// Streams, WebSockets and blocking queries must not keep a datacenter awake, and must see the write that wakes it.
// Runner: 0.25 cores
import assert from "node:assert/strict";
import { before, test, type TestContext } from "node:test";
import { createClient, text as asText } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";
import { TestSocket } from "./socket.ts";

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

async function start(t: TestContext): Promise<LocalWorker> {
  const worker = await LocalWorker.start({ code });
  t.after(() => worker.stop());
  return worker;
}

interface Message {
  Event: string;
  ID: string;
  Changes?: { Op: string; Key: string; Value?: { Value: string } }[];
}
const shown = ({ Event, Changes = [] }: Message): string =>
  [
    Event,
    ...Changes.map(({ Op, Key, Value }) => `${Op} ${Key} ${Buffer.from(Value?.Value ?? "", "base64")}`.trim()),
  ].join(" ");

/** A stream of events. */
class Events {
  readonly #stream: AsyncGenerator<Message, void>;
  readonly #over = new AbortController();
  id = "";

  constructor(worker: LocalWorker, path: string, headers: Record<string, string> = {}) {
    const asked = worker.fetch(path, { headers, signal: this.#over.signal });
    this.#stream = (async function* messages() {
      const response = await asked;
      assert.equal(response.headers.get("content-type"), "text/event-stream", String(response.status));
      let text = "";
      for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
        text += new TextDecoder().decode(chunk);
        for (let end = text.indexOf("\n\n"); end >= 0; end = text.indexOf("\n\n")) {
          const data = text.slice(0, end).split("\n").at(-1) as string;
          text = text.slice(end + 2);
          if (data.startsWith("data: ")) yield JSON.parse(data.slice(6)) as Message;
        }
      }
    })();
  }

  async next(): Promise<string> {
    const { value } = await this.#stream.next();
    const message = value as Message;
    if (message.ID !== "") this.id = message.ID;
    return shown(message);
  }

  close(): void {
    this.#over.abort();
  }
}

/** The Worker holds a socket to the object for each client that waits. */
async function untilSockets(worker: LocalWorker, count: number): Promise<void> {
  await eventually("the sockets are open", async () => (await worker.json<number>("/test/sockets")) >= count);
}

test("a write to a sleeping Durable Object notifies each stream, WebSocket and blocking query once", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/app/a", "1");
  const events = new Events(worker, "/v1/watch/kv/app/?recurse");
  assert.equal(await events.next(), "state put app/a 1");
  const socket = new TestSocket(`${worker.base.replace("http", "ws")}/v1/watch/kv/app/a`);
  assert.equal(shown(JSON.parse(await socket.next())), "state put app/a 1");
  socket.send("next");
  const index = (await worker.fetch("/v1/kv/app/a")).headers.get("x-consul-index");
  const poll = worker.fetch(`/v1/kv/app/a?index=${index}&wait=60s`);
  // A query on an empty prefix must outlast the writes to other keys, and the wake-ups.
  const emptyIndex = (await worker.fetch("/v1/kv/empty/?recurse")).headers.get("x-consul-index");
  const empty = worker.fetch(`/v1/kv/empty/?recurse&index=${emptyIndex}&wait=120s`);
  // So must one on a missing key, and one on the names of services, which a new address ends.
  const block = async (path: string) => {
    const index = (await worker.fetch(path)).headers.get("x-consul-index");
    return { reply: worker.fetch(`${path}?index=${index}&wait=120s`), index: Number(index) };
  };
  const register = (Address: string) =>
    worker.put("/v1/catalog/register", { Node: "far", Address: "10.0.0.9", Service: { Service: "web", Address } });
  await register("10.0.0.1");
  const missing = await block("/v1/kv/empty/first");
  const names = await block("/v1/catalog/services");
  await untilSockets(worker, 6);
  const made = await worker.json<number>("/test/instances");
  for (const round of [1, 2]) {
    await worker.letSleep();
    await worker.put("/v1/kv/app/a", `after ${round}`);
    assert.equal(await events.next(), `change put app/a after ${round}`);
    assert.equal(shown(JSON.parse(await socket.next())), `change put app/a after ${round}`);
    socket.send("next");
    if (round === 1) {
      const [{ Value }] = (await (await poll).json()) as [{ Value: string }];
      assert.equal(Buffer.from(Value, "base64").toString(), "after 1");
    }
    // Each sleep creates exactly one new instance.
    assert.equal(await worker.json<number>("/test/instances"), made + round);
  }
  await worker.put("/v1/kv/empty/first", "1");
  assert.equal((await empty).status, 200);
  assert.equal((await missing.reply).status, 200);
  await register("10.0.0.2");
  assert.ok(Number((await names.reply).headers.get("x-consul-index")) > names.index);
  await worker.fetch("/v1/kv/app/a", { method: "DELETE" });
  assert.equal(await events.next(), "change delete app/a");
  assert.equal(shown(JSON.parse(await socket.next())), "change delete app/a");
  events.close();
  socket.close();
});

test("a Durable Object sleeps during a blocking query, which still returns on time", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/a", "1");
  const index = (await worker.fetch("/v1/kv/a")).headers.get("x-consul-index");
  const startMs = Date.now();
  const poll = worker.fetch(`/v1/kv/a?index=${index}&wait=14s`);
  await untilSockets(worker, 1);
  const made = await worker.json<number>("/test/instances");
  await worker.letSleep();
  const answer = await poll;
  assert.ok(Date.now() - startMs >= 14_000);
  assert.equal(answer.headers.get("x-consul-index"), index);
  assert.equal(((await answer.json()) as { LockIndex: number }[]).length, 1);
  assert.equal(await worker.json<number>("/test/instances"), made + 1);
});

test("a Durable Object writes to its storage to confirm each consistent read, also in a blocking query", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/a", "1");
  const proofs: number[] = [];
  for (const query of ["consistent", "index=1", "consistent&index=1", "consistent&index=1000&wait=100ms"]) {
    assert.equal((await worker.fetch(`/v1/kv/a?${query}`)).status, 200);
    proofs.push(await worker.json<number>("/test/select?what=v FROM meta WHERE k = 'barrier'"));
  }
  // A poll reads the current state and the next change. One write after its arrival confirms both.
  assert.deepEqual(proofs, [1, 1, 2, 3]);
});

test("a service watch survives the Durable Object's sleep, and can resume from its last event ID", async (t) => {
  const worker = await start(t);
  const register = (ID: string): Promise<Response> =>
    worker.put("/v1/catalog/register", { Node: ID, Address: "10.0.0.1", Service: { Service: "web", Port: 80 } });
  await register("a");
  const events = new Events(worker, "/v1/watch/health/service/web?passing");
  assert.equal(await events.next(), "state put a/web");
  const again = new Events(worker, "/v1/watch/health/service/web?passing", { "last-event-id": events.id });
  assert.equal(await again.next(), "progress");
  again.close();
  await worker.letSleep();
  await worker.put("/v1/kv/other", "wakes it, and is nothing to this watch");
  await register("b");
  assert.equal(await events.next(), "change put b/web");
  events.close();
});

test("a watch's WebSocket sends one message per client request, and skips intermediate changes", async (t) => {
  const worker = await start(t);
  const socket = new TestSocket(`${worker.base.replace("http", "ws")}/v1/watch/kv/?recurse`);
  assert.equal(shown(JSON.parse(await socket.next())), "state");
  for (const value of ["1", "2", "3"]) await worker.put("/v1/kv/a", value);
  socket.send("ping");
  assert.equal(await socket.next(), "pong");
  socket.send("next");
  socket.send("next");
  assert.equal(shown(JSON.parse(await socket.next())), "change put a 3");
  socket.send("what");
  await assert.rejects(async () => {
    for (;;) await socket.next();
  }, /closed: 1003/);
});

test("a Worker refuses an unsupported watch in the same way as other runtimes", async (t) => {
  const worker = await start(t);
  const refused = await worker.fetch("/v1/watch/kv/a?since=nonsense");
  assert.equal(refused.status, 400);
  assert.match(await refused.text(), /Invalid Last-Event-ID/);
  assert.equal((await worker.fetch("/v1/watch/status/leader")).status, 404);
  const wait = await worker.fetch("/v1/kv/a?index=1&wait=nonsense");
  assert.deepEqual([wait.status, await wait.text()], [400, "Invalid wait time"]);
});

test("a Worker ends its streams when it loses the Durable Object, and clients resume from their last ID", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/a", "1");
  const events = new Events(worker, "/v1/watch/kv/a");
  assert.equal(await events.next(), "state put a 1");
  const poll = worker.fetch("/v1/kv/b?index=100&wait=20s");
  await worker.evict();
  await assert.rejects(events.next());
  assert.equal((await poll).status, 404);
  await worker.put("/v1/kv/a", "2");
  const again = new Events(worker, "/v1/watch/kv/a", { "last-event-id": events.id });
  assert.equal(await again.next(), "change put a 2");
  again.close();
});

test("the client gets a large state and a large change compressed", async (t) => {
  const worker = await start(t);
  const large = "a setting, ".repeat(30_000);
  let bytes = 0;
  const client = createClient({
    async fetch(url, init) {
      const { pathname, search } = new URL(url);
      const headers = { "Accept-Encoding": "gzip" };
      const response = await worker.fetch(pathname + search, { headers, signal: init.signal });
      assert.match(pathname, /^\/v1\/watch/);
      const counted = new TransformStream<Uint8Array, Uint8Array>({
        transform(piece, stream) {
          bytes += piece.length;
          stream.enqueue(piece);
        },
      });
      return new Response(response.body!.pipeThrough(counted), response);
    },
  });
  t.after(() => client.close());
  const put = async (key: string, body: string) =>
    assert.equal(await (await worker.fetch(`/v1/kv/${key}`, { method: "PUT", body })).json(), true);
  for (const key of ["a", "b", "c"]) await put(key, large);
  // The first has a stream of its own, and the others make it a compact one.
  await client.kv.follow("a", asText).ready();
  const replicas = ["a", "b", "c"].map((key) => client.kv.follow(key, asText));
  for (const replica of replicas) assert.equal((await replica.ready()).value, large);
  await put("b", `${large}!`);
  await eventually("the change", () => replicas[1]!.lookup().value === `${large}!`);
  assert.ok(bytes < large.length / 10, `${bytes} bytes`);
});

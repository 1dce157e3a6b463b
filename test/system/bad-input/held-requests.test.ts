// The per-client limit of Bun and Deno, which counts held requests rather than connections.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldRequests } from "../../../runtimes/held-requests.ts";
import { jsonReply, type Reply, reply } from "../../../src/http/reply.ts";
import { WebRequest } from "../../../src/http/web-request.ts";

/** Replies are held until the test gives them, except that of `/now`. */
function setUp(max: number) {
  const held: { answer(reply: Reply): void }[] = [];
  const limit = new HeldRequests(max);
  const handle = limit.guard((request) =>
    request.target === "/now" ? jsonReply("1") : new Promise((answer) => held.push({ answer })),
  );
  const get = (target: string, address: string, signal: AbortSignal | null = null) =>
    handle(new WebRequest(new Request(`http://h${target}`, { signal }), () => address));
  return { get, held, limit };
}

const statusOf = async (answer: Reply | Promise<Reply>): Promise<number> => (await answer).status;
const isHeld = (answer: Reply | Promise<Reply>): boolean => answer instanceof Promise;

test("only the client address at its request limit gets 429, until one of its requests ends", async () => {
  const { get, held } = setUp(2);
  const one = get("/wait", "a");
  const two = get("/wait", "a");
  assert.ok(isHeld(one) && isHeld(two));
  for (const target of ["/wait", "/now"]) assert.equal(await statusOf(get(target, "a")), 429);
  assert.equal(await statusOf(get("/now", "b")), 200);
  assert.ok(isHeld(get("/wait", "b")));
  held[0]?.answer(jsonReply("1"));
  assert.equal(await statusOf(one), 200);
  assert.equal(await statusOf(get("/now", "a")), 200);
  assert.ok(isHeld(get("/wait", "a")));
  assert.equal(await statusOf(get("/now", "a")), 429);
});

test("requests that are answered at once do not count against a client's request limit", async () => {
  const { get } = setUp(1);
  for (let i = 0; i < 5; i++) assert.equal(await statusOf(get("/now", "a")), 200);
});

test("a disconnect frees the request's slot, even if a reply comes later", async () => {
  const { get, held } = setUp(1);
  const leaving = new AbortController();
  const waiting = get("/wait", "a", leaving.signal);
  assert.ok(isHeld(waiting));
  assert.equal(await statusOf(get("/now", "a")), 429);
  leaving.abort();
  assert.equal(await statusOf(get("/now", "a")), 200);
  held[0]?.answer(jsonReply("1"));
  await waiting;
  assert.ok(isHeld(get("/wait", "a")));
  assert.equal(await statusOf(get("/now", "a")), 429, "the slot was freed only once");
});

for (const end of ["closed by the agent", "cancelled by its reader"])
  test(`a stream counts against a client's request limit until it is ${end}`, async () => {
    const { get, held } = setUp(1);
    let close: () => void = () => {};
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start(controller) {
        controller.enqueue(new Uint8Array([1]));
        close = () => controller.close();
      },
    });
    const waiting = get("/wait", "a");
    held[0]?.answer(reply(200, [], body));
    const reader = ((await waiting).body as ReadableStream<Uint8Array>).getReader();
    assert.deepEqual((await reader.read()).value, new Uint8Array([1]));
    assert.equal(await statusOf(get("/now", "a")), 429);
    if (end === "closed by the agent") {
      close();
      assert.equal((await reader.read()).done, true);
    } else await reader.cancel();
    assert.equal(await statusOf(get("/now", "a")), 200);
  });

test("a new request limit per client applies at once, and 0 means unlimited", async () => {
  const { get, limit } = setUp(1);
  void get("/wait", "a");
  assert.equal(await statusOf(get("/now", "a")), 429);
  limit.max = 2;
  assert.equal(await statusOf(get("/now", "a")), 200);
  limit.max = 0;
  for (let i = 0; i < 5; i++) assert.ok(isHeld(get("/wait", "a")));
});

// Per-client limits on runtimes whose servers expose requests rather than connections.
import assert from "node:assert/strict";
import { test } from "node:test";
import { WebAnswers } from "../../../runtimes/web-listener.ts";
import { jsonReply, type Reply, reply } from "../../../src/http/reply.ts";

interface Held {
  answer(reply: Reply): void;
}

/** Replies are held until the test releases them. Each context is a client address. */
function setUp(max: number): { answers: WebAnswers<string>; held: Held[]; silent: string[] } {
  const held: Held[] = [];
  const silent: string[] = [];
  const answers = new WebAnswers<string>(
    (request) =>
      request.target === "/now" ? jsonReply("1") : new Promise((resolve) => held.push({ answer: resolve })),
    max,
    { address: (_request, address) => address, held: (_request, address, on) => silent.push(`${address} ${on}`) },
  );
  return { answers, held, silent };
}

const get = (signal?: AbortSignal): Request => new Request("http://h/x", signal === undefined ? {} : { signal });
const statusOf = async (answer: Response | Promise<Response>): Promise<number> => (await answer).status;
const isHeld = (answer: Response | Promise<Response>): boolean => answer instanceof Promise;

test("only the client address at its request limit gets 429, until one of its requests ends", async () => {
  const { answers, held, silent } = setUp(2);
  const one = answers.answer(get(), "/wait", "a");
  const two = answers.answer(get(), "/wait", "a");
  assert.ok(isHeld(one) && isHeld(two));
  for (const target of ["/wait", "/now"]) assert.equal(await statusOf(answers.answer(get(), target, "a")), 429);
  assert.equal(await statusOf(answers.answer(get(), "/now", "b")), 200);
  assert.ok(isHeld(answers.answer(get(), "/wait", "b")));
  held[0]?.answer(jsonReply("1"));
  assert.equal(await statusOf(one), 200);
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 200);
  assert.ok(isHeld(answers.answer(get(), "/wait", "a")));
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 429);
  assert.deepEqual(silent, ["a true", "a true", "b true", "a false", "a true"]);
});

test("requests that are answered at once do not count against a client's request limit", async () => {
  const { answers, silent } = setUp(1);
  for (let i = 0; i < 5; i++) assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 200);
  assert.deepEqual(silent, []);
});

test("a disconnect ends the request and frees its slot, even if a reply comes later", async () => {
  const { answers, held } = setUp(1);
  const leaving = new AbortController();
  const waiting = answers.answer(get(leaving.signal), "/wait", "a");
  assert.ok(isHeld(waiting));
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 429);
  leaving.abort();
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 200);
  assert.equal((await waiting).body, null);
  await new Promise<void>((cancel) => held[0]?.answer(reply(200, [], new ReadableStream({ cancel: () => cancel() }))));
});

for (const end of ["closed by the agent", "cancelled by its reader"])
  test(`a stream counts against a client's request limit until it is ${end}`, async () => {
    const { answers, held } = setUp(1);
    let close: () => void = () => {};
    const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start(controller) {
        controller.enqueue(new Uint8Array([1]));
        close = () => controller.close();
      },
    });
    const waiting = answers.answer(get(), "/wait", "a");
    held[0]?.answer(reply(200, [], body));
    const reader = ((await waiting).body as ReadableStream<Uint8Array>).getReader();
    assert.deepEqual((await reader.read()).value, new Uint8Array([1]));
    assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 429);
    if (end === "closed by the agent") {
      close();
      assert.equal((await reader.read()).done, true);
    } else await reader.cancel();
    assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 200);
  });

test("a new request limit per client applies at once, and 0 means unlimited", async () => {
  const { answers } = setUp(1);
  void answers.answer(get(), "/wait", "a");
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 429);
  answers.limit(2);
  assert.equal(await statusOf(answers.answer(get(), "/now", "a")), 200);
  answers.limit(0);
  for (let i = 0; i < 5; i++) assert.ok(isHeld(answers.answer(get(), "/wait", "a")));
});

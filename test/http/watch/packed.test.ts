// `?gzip` sends the large messages of a stream as frames, and the client's parser reads them.
import assert from "node:assert/strict";
import { createClient } from "../../../src/client/admin.ts";
import { messagesOf } from "../../../src/client/watch/watch-stream.ts";
import { gzipWhole } from "../../../src/host/gzip-whole.ts";
import { asFrames, frameOf } from "../../../src/http/watch/packed.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { testWith } from "../../support/each-test.ts";

let agent: TestAgent;
const test = testWith({
  before: async () => {
    agent = await startTestAgent();
  },
  after: () => agent.stop(),
});

const LARGE = "a setting, ".repeat(10_000);
const GZIP = { "accept-encoding": "gzip" };
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Opens a stream. `next` returns the value in its next message, and the piece that brought it. */
async function open(target: string, headers: Record<string, string>) {
  const { body } = await agent.running.handle(agent.request("GET", target, undefined, headers));
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  let piece: Uint8Array | undefined;
  const messages = messagesOf(async () => {
    const result = await reader.read();
    piece = result.value;
    return result;
  });
  return {
    async next() {
      const { Changes } = (await messages.next()).value!;
      return { value: atob((Changes![0]!.Value as { Value: string }).Value), piece: piece! };
    },
    close: () => reader.cancel(),
  };
}

for (const target of ["/v1/watch/kv/a?gzip", "/v1/watch?of=kv/a&gzip", "/v1/watch?compact&of=kv/a&gzip"])
  test(`${target} compresses a large state and a large change, but not a small one`, async () => {
    await agent.fetch("PUT", "/v1/kv/a", LARGE);
    const stream = await open(target, GZIP);
    const state = await stream.next();
    await agent.fetch("PUT", "/v1/kv/a", "small");
    const small = await stream.next();
    await agent.fetch("PUT", "/v1/kv/a", `${LARGE}!`);
    const large = await stream.next();
    await stream.close();
    assert.deepEqual([state.value, small.value, large.value], [LARGE, "small", `${LARGE}!`]);
    assert.ok(state.piece.length < 2000 && large.piece.length < 2000);
    assert.match(new TextDecoder().decode(small.piece), /^event: change\n/);
  });

test("a reader gets plain events unless it both asks for frames and accepts gzip", async () => {
  await agent.fetch("PUT", "/v1/kv/a", LARGE);
  for (const stream of [await open("/v1/watch/kv/a", GZIP), await open("/v1/watch/kv/a?gzip", {})]) {
    assert.match(new TextDecoder().decode((await stream.next()).piece), /^event: state\n/);
    await stream.close();
  }
});

test("the readers of one change share its compression, and nothing is kept afterwards", async () => {
  let calls = 0;
  const encode = asFrames((text) => (calls++, gzipWhole(text)));
  await Promise.all([encode(LARGE), encode(LARGE), encode(`${LARGE}!`)]);
  assert.equal(calls, 2);
  await encode(LARGE);
  assert.equal(calls, 3);
});

async function parsed(bytes: Uint8Array, pieceBytes: number): Promise<unknown[]> {
  let at = 0;
  const read = async (): Promise<ReadableStreamReadResult<Uint8Array>> =>
    at < bytes.length ? { done: false, value: bytes.slice(at, (at += pieceBytes)) } : { done: true, value: undefined };
  const found = [];
  for await (const { Reason } of messagesOf(read)) found.push(Reason);
  return found;
}

const event = (Reason: string): string => `data: ${JSON.stringify({ Reason })}\n\n`;

test("frames and text may be split anywhere, and a frame that is cut off yields nothing", async () => {
  const frames = [...(await frameOf(event("größer"))), ...(await frameOf(event("c") + event("d")))];
  const bytes = Uint8Array.from([...bytesOf(event("ä")), ...frames, ...bytesOf(event("e")), ...frames.slice(0, 20)]);
  for (const pieceBytes of [1, 2, 7, 50, bytes.length])
    assert.deepEqual(await parsed(bytes, pieceBytes), ["ä", "größer", "c", "d", "e"]);
});

test("a frame that a proxy has treated as text is refused like a reply that is no stream", async () => {
  const changed = bytesOf(new TextDecoder().decode(await frameOf(event(LARGE))));
  await assert.rejects(parsed(changed, 100), { status: 200, message: /a proxy may have changed its bytes/ });
});

test("behind such a proxy, the client's stream of changes asks for plain events", async () => {
  await agent.fetch("PUT", "/v1/kv/a", LARGE);
  const asked: boolean[] = [];
  const fetch = async (url: string) => {
    const { pathname, search, searchParams } = new URL(url);
    asked.push(searchParams.has("gzip"));
    const { body } = await agent.running.handle(agent.request("GET", pathname + search, undefined, GZIP));
    const text = (body as ReadableStream).pipeThrough(new TextDecoderStream());
    return new Response(text.pipeThrough(new TextEncoderStream()), {
      headers: { "Content-Type": "text/event-stream" },
    });
  };
  const { changes } = createClient({ fetch });
  for (const messages of [changes.watch(["kv/a"]), changes.watch(["kv/a"])]) {
    assert.equal(atob((await messages.next()).value.Changes[0].Value.Value), LARGE);
    await messages.return();
  }
  assert.deepEqual(asked, [true, false, false]);
});

test("a frame is refused if it is too large, packed or unpacked, with and without zlib", async () => {
  const frames = [await frameOf(new Uint8Array(2 ** 26 + 1).fill(32)), bytesOf("\0ffffffff")];
  const check = async () => {
    for (const frame of frames) await assert.rejects(parsed(frame, 10_000), { status: 200 });
    assert.deepEqual(await parsed(await frameOf(event(LARGE)), 100), [LARGE]);
  };
  await check();
  Reflect.set(globalThis, "EdgeRuntime", "test");
  await check().finally(() => Reflect.deleteProperty(globalThis, "EdgeRuntime"));
});

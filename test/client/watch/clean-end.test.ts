// An agent that stops ends its streams between two messages.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/admin.ts";
import { text } from "../../../src/client/index.ts";
import { FakeClock, until } from "../fake-clock.ts";

/** Each stream sends one state. The first `ends` of them then end. The clock stands still, so no pause is ever over. */
function stopping(ends: number) {
  const since: unknown[] = [];
  const fetch = async (url: string) => {
    const Index = since.push(new URL(url).searchParams.get("since"));
    const message = JSON.stringify({ Event: "state", ID: `${Index}.x`, Index, Part: 0 });
    const start = (stream: ReadableStreamDefaultController) => {
      stream.enqueue(new TextEncoder().encode(`data: ${message}\n\n`));
      if (Index <= ends) stream.close();
    };
    return new Response(new ReadableStream({ start }), { headers: { "Content-Type": "text/event-stream" } });
  };
  return { since, client: createClient({ fetch, clock: new FakeClock() }) };
}

test("a replica resumes at once after a clean end, without an error", async () => {
  const { since, client } = stopping(1);
  const flag = client.kv.follow("flag", text, { background: true });
  await until(() => (assert.ifError(flag.lookup().error), flag.lookup().index === 2));
  assert.deepEqual(since, [null, "1.x"]);
  await client.close();
});

test("a stream that keeps ending is a failure, and no tight loop", async () => {
  const { since, client } = stopping(100);
  const flag = client.kv.follow("flag", text, { background: true });
  await until(() => !!flag.lookup().error);
  assert.equal(since.length, 2);
  await client.close();
});

test("a stream of changes resumes after a clean end", async () => {
  const { since, client } = stopping(1);
  for await (const { Index } of client.changes.watch(["kv/flag"])) if (Index === 2) break;
  assert.deepEqual(since, [null, "1.x"]);
});

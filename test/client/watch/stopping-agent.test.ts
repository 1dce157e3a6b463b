// The last message of an agent that stops.
import assert from "node:assert/strict";
import { test } from "node:test";
import { messagesOf } from "../../../src/client/watch/watch-stream.ts";
import { stopTextOf } from "../../../src/http/reply.ts";
import { startTestAgent } from "../../support/agent.ts";

test("the client takes the end message of an agent that stops for a clean end", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  const body = (await agent.running.handle(agent.request("GET", "/v1/watch/kv/a"))).body as ReadableStream;
  await body.cancel();
  assert.match(stopTextOf(body), /^event: end\n/);
  const reader = new Response(stopTextOf(body)).body!.getReader();
  assert.equal((await messagesOf(() => reader.read()).next()).done, true);
});

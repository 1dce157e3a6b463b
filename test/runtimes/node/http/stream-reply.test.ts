import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { test } from "node:test";
import { pump } from "../../../../runtimes/node/http/stream-reply.ts";

test("a streamed response is cancelled if its client disconnects during a read", async () => {
  let isCancelled = false;
  // A destroyed stream emits "close" only after its handle closes, which never happens here.
  const client = new Writable({ destroy: () => {} });
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      client.destroy();
      controller.enqueue(Uint8Array.of(1));
    },
    cancel() {
      isCancelled = true;
    },
  });
  assert.equal(await pump(body, client, undefined, () => true), false);
  assert.equal(isCancelled, true);
});

// The queue in a program that is short of memory or of time.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { createClient } from "../../../src/client/index.ts";
import { names } from "../watch/world.ts";

test("a program with a small heap gets the refusal of a full queue, and does not run out of memory", async () => {
  const program = `
    import { createClient } from ${JSON.stringify(import.meta.resolve("../../../src/client/index.ts"))};
    const { kv } = createClient({ fetch: () => new Promise(() => {}), silenceMs: Infinity });
    for (let at = 0; at < 200_000; at++) {
      kv.put("flags/" + at, "on").catch((error) => (console.log(error.message), process.exit()));
      if (at % 100 === 0) await new Promise(setImmediate);
    }`;
  const flags = ["--max-old-space-size=128", "--input-type=module", "-e", program];
  const { stdout } = await promisify(execFile)(process.execPath, flags);
  assert.match(stdout, /\d+ calls wait for this agent already, so this one was not sent/);
});

test("a program's own stall does not count as the agent's silence", async () => {
  const { promise: isAwake, resolve: wake } = Promise.withResolvers<void>();
  const { kv } = createClient({ fetch: () => isAwake.then(() => Response.json(true)), silenceMs: 500 });
  const writes = Promise.all(names(40).map((key) => kv.put(key, "")));
  // Timers that are overdue run before the replies that have arrived meanwhile.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
  await new Promise((resolve) => setTimeout(resolve));
  wake();
  assert.ok((await writes).every(Boolean));
});

test("one tick of fake timers ends a call to a silent agent", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const read = createClient({ fetch: () => new Promise(() => {}) }).kv.get("a");
  t.mock.timers.tick(20_000);
  await assert.rejects(read, /no answer within 20000 ms/);
});

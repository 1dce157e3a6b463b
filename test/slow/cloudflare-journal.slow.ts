// A merged stream with the journal lets a Worker's datacenter sleep, and gets the write that wakes it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, type JournalRow } from "../../src/client/admin.ts";
import { bundle, HARNESS, LocalWorker } from "../runtimes/cloudflare/local-worker.ts";

const ASLEEP_MS = 14_000;

test("Worker: the journal follows writes across a sleep, and forgets the earlier ones", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  const { changes } = createClient({ fetch: (url) => worker.fetch(url.slice(url.indexOf("/v1/"))) });
  const stream = changes.watch(["changes?kind=kv", "kv/"]);
  for (let round = 0; ; round++) {
    const key = `k${round}`;
    await worker.put(`/v1/kv/${key}`, "1");
    for (const heard = new Set(); heard.size < 2;) {
      const { value } = await stream.next();
      if (value?.Changes?.some(({ Value }) => (Value as JournalRow).Key === key)) heard.add(value.Of);
    }
    if (round > 0 && (await changes.recent({ kinds: ["kv"] })).length === 1) break;
    assert.ok(round < 4, "the datacenter never slept");
    await sleep(ASLEEP_MS);
  }
  await stream.return();
});

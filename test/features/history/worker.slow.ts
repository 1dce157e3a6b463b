// A merged stream with the journal lets a Worker's datacenter sleep, and gets the write that wakes it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, type JournalRow } from "../../../src/client/admin.ts";
import { bundle, HARNESS, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";

test("a Worker's journal keeps its history and streams new writes after hibernation", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  const { changes, history, kv, snapshot } = createClient({
    fetch: (url, init) => worker.fetch(url.slice(url.indexOf("/v1/")), init),
  });
  const stream = changes.watch(["changes?kind=kv", "kv/"]);
  for (const round of [0, 1]) {
    const key = `k${round}`;
    await worker.put(`/v1/kv/${key}`, "1");
    for (const heard = new Set(); heard.size < 2;) {
      const { value } = await stream.next();
      if (value?.Changes?.some(({ Value }) => (Value as JournalRow).Key === key)) heard.add(value.Of);
    }
    assert.equal((await changes.recent({ kinds: ["kv"] })).length, round + 1);
    assert.equal(await worker.json<number>("/test/instances"), round + 1);
    await worker.letSleep();
  }
  await stream.return();

  const backup = new Uint8Array(await new Response((await snapshot.save()).value).arrayBuffer());
  // These fill several segments.
  for (const digit of "1234") await kv.put("large", digit.repeat(400_000));
  await snapshot.restore(backup);
  await worker.evict();
  const { value } = await history.kv("large");
  const [, , at] = value.Rows.map(({ Index }) => Index);
  assert.deepEqual([value.Rows.length, value.Begins.Index], [5, 0]);
  assert.equal(await worker.text(`/v1/kv/large?raw&at=${at}`), "3".repeat(400_000));

  await kv.put("large", "4".repeat(400_000));
  await snapshot.restore(backup);
  await worker.evict();
  const { value: saved, index: cas } = await history.kv("large");
  assert.ok(await history.undoRestore(saved.Rows[0]!.Index, { cas }));
  assert.equal(await worker.text("/v1/kv/large?raw"), "4".repeat(400_000));
  await history.forget("large");
  await worker.evict();
  await assert.rejects(kv.get("large", { at }), { status: 410 });
});

test("a frequently changing key does not evict other keys' history on a Worker", async (t) => {
  const worker = await LocalWorker.start({
    code: await bundle(HARNESS),
    bindings: { CONFIG: 'journal { max_size = "4MB" }' },
  });
  t.after(() => worker.stop());
  const indexOf = async (key: string) =>
    (await worker.json<{ ModifyIndex: number }[]>(`/v1/kv/${key}`))[0]!.ModifyIndex;
  await worker.put("/v1/kv/cold", "old");
  const cold = await indexOf("cold");
  await worker.put("/v1/kv/cold", "new");
  for (let count = 100; count < 250; count++) {
    await worker.put("/v1/kv/hot", `${count}`.repeat(10_000));
    if (count % 40 === 0) await worker.evict();
  }
  assert.equal(await worker.text(`/v1/kv/cold?raw&at=${cold}`), "old");
  assert.equal((await worker.fetch(`/v1/kv/hot?at=${cold + 20}`)).status, 410);
  assert.equal(await worker.text(`/v1/kv/hot?raw&at=${(await indexOf("hot")) - 1}`), "248".repeat(10_000));
});

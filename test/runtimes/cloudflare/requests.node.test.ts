// What crowds of readers cost in workerd: equal stale reads, and a client that follows many keys.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import { FakeClock } from "../../client/fake-clock.ts";
import { AclWorker, readKeys, SECRET } from "./acl-worker.ts";

let acl: AclWorker;
before(async () => {
  acl = await AclWorker.start({});
  await acl.manage("/v1/kv/a", 1);
});
after(() => acl?.worker.stop());

test("500 equal stale reads call the object about once a second, at once or in turn", async (t) => {
  const read = async () => assert.equal(await (await acl.ask(SECRET, "/v1/kv/a?stale&raw")).text(), "1");
  for (const width of [50, 1]) {
    await acl.worker.resetUsage();
    const startMs = performance.now();
    for (let done = 0; done < 500; done += width) await Promise.all(Array.from({ length: width }, read));
    const seconds = (performance.now() - startMs) / 1000;
    const { requests } = await acl.worker.usage();
    t.diagnostic(`${width} at once: ${requests} calls in ${seconds.toFixed(1)} s`);
    // A call that takes half a second is made again.
    assert.ok(requests <= 2 * Math.ceil(seconds), `${requests} calls in ${seconds} s`);
  }
});

test("a stale read sees a write through its Worker, and never another token's answer", async () => {
  const reader = await acl.token(readKeys("b"));
  const stranger = await acl.token(readKeys("c"));
  for (const value of [1, 2, 3]) {
    await acl.manage("/v1/kv/b", value);
    assert.equal(await (await acl.ask(reader.secret, "/v1/kv/b?stale&raw")).text(), `${value}`);
    assert.equal(await acl.status(stranger.secret, "/v1/kv/b?stale&raw"), 403);
  }
  await reader.delete();
  assert.equal(await acl.status(reader.secret, "/v1/kv/b?stale&raw"), 403);
});

test("a client refreshes ten keys with one request to the Worker and one to the object", async () => {
  const { secret } = await acl.token(readKeys("k"));
  const clock = new FakeClock();
  const client = createClient({ address: acl.worker.base, token: secret, clock });
  const values = async () => {
    const seen = [];
    for (let at = 0; at < 10; at++)
      seen.push((await client.kv.follow(`k${at}`, text, { background: false }).ready()).value);
    return seen.join("");
  };
  assert.equal(await values(), "");
  for (const key of [2, 7]) await acl.manage(`/v1/kv/k${key}`, key);
  await clock.advance(6000);
  await acl.worker.resetUsage();
  assert.equal(await values(), "27");
  const { workerRequests, requests } = await acl.worker.usage();
  assert.deepEqual([workerRequests, requests], [1, 1]);
});

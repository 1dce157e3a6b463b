// A holder that wakes up runs before its timers do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import { FakeClock, whilst } from "../fake-clock.ts";
import { FakeStore } from "../fake-store.ts";

function world() {
  const clock = new FakeClock();
  return { clock, client: createClient({ fetch: new FakeStore().agent.fetch, clock }) };
}

const looks: Record<string, (lost: AbortSignal) => void> = {
  aborted: (lost) => assert.equal(lost.aborted, true),
  reason: (lost) => assert.match(String(lost.reason), /within its TTL/),
  throwIfAborted: (lost) => assert.throws(() => lost.throwIfAborted(), /within its TTL/),
};

for (const pause of ["freeze", "suspend"] as const) {
  for (const [name, look] of Object.entries(looks))
    test(`after a ${pause} beyond the TTL, ${name} tells at once that a lock or a slot is lost`, async () => {
      const { clock, client } = world();
      const held = [await client.lock("k"), await acquireSemaphore(client, "s", 2, clock)];
      let events = 0;
      for (const { lost } of held) lost.addEventListener("abort", () => events++);
      clock[pause](14_000);
      for (const { lost } of held) lost.throwIfAborted();
      clock[pause](31_000);
      for (const { lost } of held) look(lost);
      assert.equal(events, 2);
      for (const each of held) await each.release();
    });

  test(`after a ${pause}, a leader that stops for its signal runs again, and one that has finished does not`, async () => {
    const { clock, client } = world();
    const seen: unknown[] = [];
    const work = ({ signal }: { signal: AbortSignal }) => {
      clock[pause](45_000);
      seen.push(seen.length ? "finished" : signal.aborted);
    };
    await whilst(clock, 100, client.lead("k", work, { onError() {} }));
    assert.deepEqual(seen, [true, "finished"]);
  });
}

test("a wall clock that is set back neither ends nor extends a lock", async () => {
  const { clock, client } = world();
  const lock = await client.lock("k");
  clock.suspend(-3_600_000);
  assert.equal(lock.lost.aborted, false);
  clock.freeze(15_000);
  assert.equal(lock.lost.aborted, true);
  await lock.release();
});

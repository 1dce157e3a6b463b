// How long a lookup in the client's cache takes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { FakeClock } from "./fake-clock.ts";
import { FakeConsul } from "./fake-consul.ts";
import { assertUnlessBusy } from "../support/time-bounds.ts";

test("client cache: a lookup takes microseconds", async () => {
  const clock = new FakeClock();
  const consul = new FakeConsul(clock);
  const client = createClient({ fetch: consul.fetch, clock });
  consul.instances = Array.from({ length: 1_000 }, (_, at) => ({ id: `i${at}` }));
  const service = client.discover("web", { background: true });
  await service.ready();
  let found = 0;
  const start = performance.now();
  for (let lookup = 0; lookup < 100_000; lookup += 1) found += service.lookup().value.length;
  const microseconds = ((performance.now() - start) * 1_000) / 100_000;
  assert.equal(found, 100_000_000);
  assertUnlessBusy(microseconds < 20, `a lookup took ${microseconds} µs`);
  await client.close();
});

// During a rolling deployment, an app's copies have the released client and this one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import * as current from "../../../src/client/index.ts";
import { releasedClient } from "./released.ts";

const LIMITS = { prefix: "shop/limits/", limit: 5, windowMs: 600_000, timeoutMs: 20_000 };

test("a limiter of the last release shares its counts with ours", async () => {
  await using agent = await startTestAgent();
  const [old, ours] = [await releasedClient(), current].map(({ createClient, createRateLimiter }) =>
    createRateLimiter(createClient({ fetch: agent.fetch }), LIMITS),
  );
  const left = async (hit: Promise<current.RateLimit>) => ((await hit).allowed ? (await hit).remaining : "refused");
  assert.equal(await left(old!.hit("ada ü")), 4);
  assert.equal(await left(ours!.hit("ada ü", { cost: 2 })), 2);
  assert.equal(await left(old!.hit("ada ü")), 1);
  assert.equal(await left(ours!.hit("ada ü", { cost: 2 })), "refused");
  assert.equal(await left(ours!.peek("ada ü")), 1);
  await ours!.reset("ada ü");
  assert.equal(await left(old!.hit("ada ü")), 4);

  const burst = await Promise.all(Array.from({ length: 50 }, (_, at) => (at % 2 ? old : ours)!.hit("bob")));
  assert.equal(burst.filter(({ allowed }) => allowed).length, 5);
  assert.equal((await agent.client.kv.list("")).value.length, 2);
});

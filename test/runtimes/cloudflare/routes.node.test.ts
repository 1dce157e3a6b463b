// Routes on a Worker that has no settings, and what they cost.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RouteHealth } from "../../../src/types/route-health.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

test("a Worker without settings compiles routes, and writes no row for that", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  await worker.put("/v1/config", { Kind: "service-resolver", Name: "api", Redirect: { Service: "api-2" } });
  await worker.letSleep();
  await worker.fetch("/v1/status/leader");
  await worker.resetUsage();
  const { Chain } = await worker.json<{ Chain: { StartNode: string } }>("/v1/discovery-chain/api");
  assert.equal(Chain.StartNode, "resolver:api-2.default.default.dc1");
  assert.equal((await worker.usage()).rowsWritten, 0);
});

test("a Worker that has just woken checks a subset whose filter has a pattern", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  const Subsets = { new: { Filter: 'Service.ID matches "-2$"' } };
  await worker.put("/v1/config", { Kind: "service-resolver", Name: "api", DefaultSubset: "new", Subsets });
  for (const [ID, states] of [
    ["api-1", ["failing"]],
    ["api-2", []],
  ] as const) {
    await worker.put("/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service: { ID, Service: "api" } });
    await worker.letSleep();
    const { Problems } = await worker.json<RouteHealth>("/v1/routes/health");
    assert.deepEqual(
      Problems.map(({ State }) => State),
      states,
    );
  }
});

test("without routing entries, the check of routes does not load the other entries", async (t) => {
  const worker = await LocalWorker.start({ code: await bundle(HARNESS) });
  t.after(() => worker.stop());
  const rowsRead = async (): Promise<number> => {
    await worker.letSleep();
    await worker.fetch("/v1/kv/a");
    await worker.resetUsage();
    assert.equal((await worker.fetch("/v1/routes/health")).status, 200);
    return (await worker.usage()).rowsRead;
  };
  for (let at = 0; at < 40; at++) await worker.put("/v1/config", { Kind: "service-defaults", Name: `s${at}` });
  const rows = await rowsRead();
  assert.ok(rows < 20, `${rows} rows`);
});

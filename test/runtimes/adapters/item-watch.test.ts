// A watch of the driver that cannot start at once. unstorage never asks its driver for a second one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createStorage } from "unstorage";
import driverOf from "../../../runtimes/adapters/unstorage-driver.ts";
import { world } from "../../client/watch/world.ts";

for (const status of [500, 403])
  test(`a watch that begins while the agent answers ${status} reports changes afterwards`, async (t) => {
    const w = await world(t);
    const { warn } = console;
    const warnings: string[] = [];
    console.warn = (line) => warnings.push(line);
    t.after(() => void (console.warn = warn));
    w.intercept = () => new Response("not now", { status });
    const storage = createStorage({ driver: driverOf({ base: "shop", client: w.client }) });
    const events: string[] = [];
    const watch = () => storage.watch((event, name) => events.push(`${event} ${name}`));
    if (status === 403) await assert.rejects(w.whilst(watch(), 6_000), { status });
    await w.whilst(watch(), 6_000);
    assert.equal(warnings.length, status === 403 ? 0 : 1);
    await w.put("shop/during", "1");
    w.intercept = undefined;
    await w.until(() => events.length, 30_000);
    await w.put("shop/after", "1");
    await w.until(() => events.length > 1, 1_000);
    assert.deepEqual(events, ["update during", "update after"]);
    await storage.dispose();
    await w.until(() => w.open.size === 0);
  });

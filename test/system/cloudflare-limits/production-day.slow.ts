// A simulated day of a small deployment fits the free plan three times. bench/cloudflare-day.ts prints the counts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundle } from "../../runtimes/cloudflare/local-worker.ts";
import { FREE_PLAN } from "./account.ts";
import { DAY_VARIABLES, SMALL } from "./production-day.ts";
import { runStage } from "./run-stage.ts";

test("a day of a small deployment stays under a third of each free cap, and does all its work", async (t) => {
  const options = { variables: DAY_VARIABLES, limits: FREE_PLAN, sleepsAfterMs: 10_000 };
  const used = await runStage(await bundle(), options, "productionDay", { size: SMALL, hours: 24 });
  t.diagnostic(JSON.stringify(used));
  for (const quota of ["requests", "rowsWritten", "rowsRead"] as const)
    assert.ok(used[quota] < FREE_PLAN[quota] / 3, `${quota}: ${used[quota]}`);
  assert.ok(used.workerRequests < FREE_PLAN.requests / 3);

  assert.ok(used.runsMin >= 8600, `a check ran only ${used.runsMin} times`);
  assert.deepEqual(used.alerts, Array.from({ length: SMALL.outages }, () => ["alert.opened", "alert.closed"]).flat());
  assert.equal(used.counted, SMALL.locks);
  assert.ok(used.lagMsMax < 10_000, `a flag was ${used.lagMsMax} ms late`);
  assert.ok(used.backupWrites > SMALL.writes / 2, `${used.backupWrites} writes to the bucket`);
});

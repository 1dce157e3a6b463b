// What idle instances under `run` use of a Worker's free plan, in workerd and in real time. The default time includes
// the full syncs of client agents. docs/operating/cloudflare-costs.md is made from these counts.
//
//   node bench/idle-instances.ts [--minutes 35] [--only direct,takeover,agents]
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { createClient } from "../src/client/index.ts";
import { FREE_CAPS } from "../src/doctor/cloudflare-costs.ts";
import type { QuotaReport } from "../src/types/usage.ts";
import { launch, server } from "../test/features/deploy/processes.ts";
import { bundle, LocalWorker } from "../test/runtimes/cloudflare/local-worker.ts";
import { Spoke } from "../test/runtimes/cloudflare/spoke-process.ts";
import { freePorts } from "../test/support/ports.ts";
import { toolCommand } from "../test/support/process.ts";

interface Setup {
  readonly instances: number;
  /** Each instance has a client agent of its own. */
  readonly hasAgents?: boolean;
  /** Each instance holds or awaits one lock with this setting. */
  readonly takeoverMs?: number;
}

const SETUPS: Record<string, Setup> = {
  direct: { instances: 1 },
  takeover: { instances: 2, takeoverMs: 5000 },
  agents: { instances: 10, hasAgents: true },
};
const SETTLE_MS = 70_000;
const DAY_MS = 86_400_000;

const { values } = parseArgs({ options: { minutes: { type: "string", default: "35" }, only: { type: "string" } } });
const measureMs = 60_000 * Number(values.minutes);
const code = await bundle();

async function startInstance(t: TestContext, hub: string, at: number, { hasAgents, takeoverMs }: Setup): Promise<void> {
  const agent = hasAgents ? await Spoke.make({ hub, node: `machine-${at}`, dc: "dc1" }) : null;
  t.after(() => agent?.dispose());
  await agent?.start();
  const address = agent?.base ?? hub;
  const [port] = (await freePorts(1)) as [number];
  const flags = ["-name=api", `-id=api-${at}`, "-address=127.0.0.1", `-port=${port}`, "-check=/health"];
  launch(t, [...toolCommand("node"), "run", ...flags, "--", ...server(port)], address);
  if (takeoverMs === undefined) return;
  const client = createClient({ address });
  t.after(() => client.close());
  client.lock("locks/leader", { takeoverMs }).catch(() => {});
}

async function measure(t: TestContext, setup: Setup): Promise<Record<string, string>> {
  const worker = await LocalWorker.start({ code });
  try {
    const healthy = async (): Promise<number> =>
      (await worker.json<unknown[]>("/v1/health/service/api?passing")).length;
    const awakeMs = async (): Promise<number> =>
      (await worker.json<QuotaReport>("/v1/operator/quotas")).Days.reduce((sum, day) => sum + day.AwakeMs, 0);
    for (let at = 0; at < setup.instances; at++) await startInstance(t, worker.base, at, setup);
    while ((await healthy()) < setup.instances) await sleep(1000, null, { signal: t.signal });
    await sleep(SETTLE_MS);
    const awakeBeforeMs = await awakeMs();
    await worker.resetUsage();
    await sleep(measureMs);
    const used = await worker.usage();
    const share = (count: number, cap: number): string => {
      const aDay = (count * DAY_MS) / measureMs;
      return `${Math.round(aDay)} (${((100 * aDay) / cap).toFixed(1)}%)`;
    };
    return {
      "requests to objects": share(used.requests, FREE_CAPS.Requests),
      "requests to the Worker": share(used.workerRequests, FREE_CAPS.Requests),
      "rows written": share(used.rowsWritten, FREE_CAPS.RowsWritten),
      "rows read": share(used.rowsRead, FREE_CAPS.RowsRead),
      "seconds awake": share(((await awakeMs()) - awakeBeforeMs) / 1000, FREE_CAPS.AwakeMs / 1000),
      "healthy at the end": `${await healthy()} of ${setup.instances}`,
    };
  } finally {
    // The hooks run in order, so the instances stop first.
    t.after(() => worker.stop());
  }
}

// A test's context stops the processes.
void test("a day of idle instances, with the share of the free plan's cap", async (t) => {
  const wanted = Object.entries(SETUPS).filter(([name]) => values.only?.split(",").includes(name) ?? true);
  console.table(Object.fromEntries(await Promise.all(wanted.map(async ([name, of]) => [name, await measure(t, of)]))));
});

// Counts the calls that fifty idle watches cause on a link to a Worker, over an hour of virtual time.
//   node bench/linked-watches.ts
import { billedLink, WAYS } from "../test/rpc/reads/billed-link.ts";

async function measure(way: string, note = "", options: Parameters<typeof billedLink>[0] = {}): Promise<void> {
  const link = await billedLink({ size: 3, ...options });
  const [agents, datacenter] = await WAYS[way]!(link);
  console.log(`at ${way}${note}: ${await link.callsADay(agents, datacenter, 60)} calls a day`);
  await link.cluster.stop();
}

for (const way of Object.keys(WAYS)) await measure(way);
await measure("three servers", ", without sleeps", { sleeps: false });

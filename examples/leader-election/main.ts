// Leader election: only one copy of this program leads at a time. A former leader's writes are refused, even before it
// notices the loss. Run `npm run build`, then start several copies of `node examples/leader-election/main.ts`.
import { createClient } from "proconsul/client";
import { setTimeout as sleep } from "node:timers/promises";

const name = process.argv[2] ?? `copy-${process.pid}`;
const consul = createClient({ address: process.env.CONSUL_HTTP_ADDR ?? "http://127.0.0.1:8500" });
// Closing the client hands the lead to another copy.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => void consul.close());

console.log(`${name} is ready to lead`);
await consul.lead("example/leader", async ({ signal, fence, guard }) => {
  console.log(`${name} leads with fencing token ${fence}`);
  while (!signal.aborted) {
    // The guard makes the whole transaction fail unless we still hold the lock.
    const write = { KV: { Verb: "set", Key: "example/work", Value: `${name} at fence ${fence}` } };
    // To throw would give up the lead, and a short outage is no reason for that.
    await consul.txn([guard, write], { signal }).catch((error) => console.error(`${name}: ${String(error)}`));
    await sleep(1_000, undefined, { signal }).catch(() => {});
  }
  console.log(`${name} no longer leads`);
});

// Leader election: only one copy of this program leads at a time. A former leader's writes are refused, even before it
// notices the loss. Run `npm run build`, then start several copies of `node examples/leader-election/main.ts`.
import { createClient } from "proconsul/client";
import { setTimeout as sleep } from "node:timers/promises";

const name = process.argv[2] ?? `copy-${process.pid}`;
const consul = createClient({ address: process.env.CONSUL_HTTP_ADDR ?? "http://127.0.0.1:8500" });
const stop = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());

while (!stop.signal.aborted) {
  try {
    console.log(`${name} is ready to lead`);
    // Waits for the lock. Returns null if the program is stopping.
    await using lock = await consul.lock("example/leader", { value: name, signal: stop.signal, monitorRetries: 3 });
    if (lock === null) break;
    console.log(`${name} leads with fence ${lock.fence}`);
    while (!lock.lost.aborted && !stop.signal.aborted) {
      // The guard makes the whole transaction fail unless we still hold the lock.
      const write = { KV: { Verb: "set", Key: "example/work", Value: `${name} at fence ${lock.fence}` } };
      const { ok } = await consul.txn([lock.guard, write]);
      if (!ok) break;
      await sleep(1_000, undefined, { signal: AbortSignal.any([lock.lost, stop.signal]) }).catch(() => {});
    }
    console.log(`${name} no longer leads`);
  } catch (error) {
    console.error(`${name}: ${String(error)}`);
    await sleep(1_000);
  }
}
await consul.close();

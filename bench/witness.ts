// Counts what a witness uses while one of its two servers is down: when idle, for each write and for each read.
//
//   node bench/witness.ts [seconds]
import { setTimeout as sleep } from "node:timers/promises";
import { eventuallyWorks } from "../test/support/eventually.ts";
import { bundle, LocalWorker } from "../test/runtimes/cloudflare/local-worker.ts";
import { GroupProcesses } from "../test/system/clusters/group.ts";

const SECONDS = Number(process.argv[2] ?? 60);
const OPERATIONS = 100;
/** The leader slows its heartbeats after ten seconds alone. */
const SETTLE_MS = 15_000;

const worker = await LocalWorker.start({
  code: await bundle(),
  bindings: { WITNESS_FOR: "dc1", PROCONSUL_TOKEN: "t" },
});
const settings = `witness { address = "${worker.base}" token = "t" } autopilot { server_stabilization_time = "1s" }`;
const group = await GroupProcesses.start(["node", "node"], { words: ["-hcl", settings] });

/** Prints the usage during `work`, times `scale`. */
async function count(what: string, scale: number, work: () => Promise<unknown>): Promise<void> {
  await worker.resetUsage();
  await work();
  const { requests, rowsWritten, rowsRead } = await worker.usage();
  const [asked, written, read] = [requests, rowsWritten, rowsRead].map((used) => +(used * scale).toFixed(1));
  console.log(`${what}: ${asked} requests, ${written} rows written, ${read} rows read`);
}

try {
  const health = async (): Promise<string> =>
    (await (await group.settled()).send("GET", "/v1/operator/autopilot/health")).text;
  await eventuallyWorks("the witness votes", async () => /"FailureTolerance": ?1/.test(await health()));
  const leader = await group.settled();
  await group.servers.find((server) => server !== leader)?.signal("SIGKILL");
  await sleep(SETTLE_MS);
  await count("an idle day", 86_400 / SECONDS, () => sleep(SECONDS * 1000));
  for (const [what, method, path] of [
    ["a write", "PUT", "/v1/kv/a"],
    ["a read", "GET", "/v1/kv/a"],
    ["a stale read", "GET", "/v1/kv/a?stale"],
  ] as const)
    await count(what, 1 / OPERATIONS, async () => {
      for (let done = 0; done < OPERATIONS; done++) {
        const { status, text } = await leader.send(method, path, method === "PUT" ? `${done}` : undefined);
        if (status !== 200) throw new Error(`${what}: ${status} ${text}`);
      }
    });
} finally {
  await group.stop();
  await worker.stop();
}

// Measures `lead` with `takeoverMs: 5000`, with three servers at their default timings and each candidate in a process:
// how soon a killed holder is replaced, and which faults a holder survives. A round takes about a minute.
//   node bench/client/takeover.ts [ROUNDS]
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../src/client/index.ts";
import { Group } from "../cluster/group.ts";

const TAKEOVER_MS = 5000;
/** The default of Consul, and ours. */
const MULTIPLIER = 5;

async function contend(addresses: string[]): Promise<void> {
  process.once("disconnect", () => process.exit());
  const work = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
    process.send!("leads");
    await once(signal, "abort");
    process.send!("lost");
  };
  await createClient({ addresses }).lead("bench/leader", work, { takeoverMs: TAKEOVER_MS, onError() {} });
}

async function round(): Promise<Record<string, string>> {
  const group = await Group.start("node", null, { multiplier: MULTIPLIER });
  const children: ChildProcess[] = [];
  // The candidates talk to the Raft leader first, which is the worst case.
  const addresses = [...new Set([group.leader, ...group.servers])].map(({ base }) => base);
  const candidate = (): ChildProcess => children[children.push(fork(import.meta.filename, addresses)) - 1]!;
  /** Ends at a random moment between two renewals. */
  const settle = (): Promise<void> => sleep(3000 + (Math.random() * TAKEOVER_MS) / 2);
  try {
    const first = candidate();
    await once(first, "message");
    const holder = candidate();
    await settle();
    const killedMs = performance.now();
    first.kill("SIGKILL");
    await once(holder, "message");
    const row: Record<string, string> = { "ms to replace a killed holder": (performance.now() - killedMs).toFixed() };
    let losses = 0;
    holder.on("message", (message) => void (message === "lost" && (losses += 1)));
    const outcomeOf = async (fault: () => Promise<unknown>): Promise<string> => {
      await settle();
      const before = losses;
      await fault();
      await sleep(TAKEOVER_MS);
      return losses === before ? "kept" : "lost";
    };
    const pause = (signal: (name: "SIGSTOP" | "SIGCONT") => unknown) => async (): Promise<void> => {
      signal("SIGSTOP");
      await sleep(2000);
      signal("SIGCONT");
    };
    row["holder paused for 2 s"] = await outcomeOf(pause((name) => holder.kill(name)));
    row["Raft leader paused for 2 s"] = await outcomeOf(pause((name) => void group.leader.signal(name)));
    const leader = (await group.follower.get("/v1/status/leader")) as string;
    const victim = group.servers.find(({ serverPort }) => leader.endsWith(`:${serverPort}`))!;
    row["Raft leader killed"] = await outcomeOf(() => victim.end());
    return row;
  } finally {
    for (const child of children) child.kill("SIGKILL");
    await group.stop();
  }
}

if (process.send) await contend(process.argv.slice(2));
else for (let left = Number(process.argv[2] ?? 5); left > 0; left--) console.log(JSON.stringify(await round()));

// The `proconsul` command on Node.
import type { Runtime } from "./agent-instance.ts";
import { run } from "./program.ts";
import { listenDns } from "./dns.ts";
import { listenHttp } from "./http.ts";
import { httpPeers, listenPeers } from "./peers.ts";
import { startSecond, tellReady } from "./systemd.ts";

/** The parts of an agent that are particular to this runtime. */
export const runtime: Runtime = { name: "node", listenHttp, listenPeers, httpPeers, listenDns, tellReady };

/** Runs a command, then exits the process. @param args the arguments after the program name */
export async function main(args: readonly string[]): Promise<void> {
  // Under systemd, the agent may run in a second process. This process exits once the agent is ready (systemd.ts).
  if (args[0] === "agent" && startSecond()) return;
  await run(args, runtime);
}

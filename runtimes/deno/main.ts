// The `proconsul` command on Deno.
import type { Runtime } from "../node/agent-instance.ts";
import { run } from "../node/program.ts";
import { listenDns } from "./dns.ts";
import { listenHttp } from "./http.ts";
import { httpPeers, listenPeers } from "./peers.ts";
import { tellReady } from "./systemd.ts";

/** The parts of an agent that are particular to this runtime. */
export const runtime: Runtime = { name: "deno", listenHttp, listenPeers, httpPeers, listenDns, tellReady };

/** Runs a command, then exits the process. @param args the arguments after the program name */
export const main = (args: readonly string[]): Promise<void> => run(args, runtime);

// The `proconsul` command on Bun.
import { run } from "../node/program.ts";
import { listenDns } from "./dns.ts";
import { listenHttp } from "./http.ts";
import { httpPeers, listenPeers } from "./peers.ts";
import { tellReady } from "./systemd.ts";

/** Runs a command, then exits the process. @param args the arguments after the program name */
export const main = (args: readonly string[]): Promise<void> =>
  run(args, { name: "bun", listenHttp, listenPeers, httpPeers, listenDns, tellReady });

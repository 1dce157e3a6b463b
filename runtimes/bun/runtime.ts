// The parts of an agent that are particular to Bun.
import type { Runtime } from "../node/agent-instance.ts";
import { listenDns } from "./dns.ts";
import { listenHttp } from "./http.ts";
import { httpPeers, listenPeers } from "./peers.ts";

/** What an agent listens and calls with. */
export const runtime: Runtime = { name: "bun", listenHttp, listenPeers, httpPeers, listenDns };

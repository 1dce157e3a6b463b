// The parts of an agent that are particular to Node.
import type { Runtime } from "./agent-instance.ts";
import { listenDns } from "./dns.ts";
import { listenHttp } from "./http.ts";
import { httpPeers, listenPeers } from "./peers.ts";

/** What an agent listens and calls with. */
export const runtime: Runtime = { name: "node", listenHttp, listenPeers, httpPeers, listenDns };

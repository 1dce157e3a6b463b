// The kinds of WebSocket that a datacenter object accepts. Each has its own file.
import { compactWatchSockets } from "./compact-watch-sockets.ts";
import { spokes } from "./spoke-sockets.ts";
import { pollSockets } from "./blocking-query-sockets.ts";
import { replicaSockets } from "./replica-sockets.ts";
import type { SocketPurpose } from "./sockets.ts";
import { tunnelSockets } from "./tunnel-sockets.ts";
import { watchSockets } from "./watch-sockets.ts";

/** The handlers for all kinds of socket. The first that serves a request gets it. */
export const PURPOSES: readonly SocketPurpose[] = [
  compactWatchSockets,
  watchSockets,
  pollSockets,
  replicaSockets,
  spokes,
  tunnelSockets,
];

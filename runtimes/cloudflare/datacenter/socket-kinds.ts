// The kinds of WebSocket that a datacenter object accepts. Each has its own file.
import { leaves } from "./leaf-sockets.ts";
import { pollSockets } from "./blocking-query-sockets.ts";
import { replicaSockets } from "./replica-sockets.ts";
import type { SocketPurpose } from "./sockets.ts";
import { watchSockets } from "./watch-sockets.ts";

/** The handlers for all kinds of socket. */
export const PURPOSES: readonly SocketPurpose[] = [watchSockets, pollSockets, replicaSockets, leaves];

// What WebSockets to a datacenter's object are for, each in a file of its own.
import { leaves } from "./leaf-sockets.ts";
import { pollSockets } from "./blocking-query-sockets.ts";
import { replicaSockets } from "./replica-sockets.ts";
import type { SocketPurpose } from "./sockets.ts";
import { watchSockets } from "./watch-sockets.ts";

/** All of them. */
export const PURPOSES: readonly SocketPurpose[] = [watchSockets, pollSockets, replicaSockets, leaves];

// Types and checks for incoming calls from other agents, shared by all runtimes.
import type { TlsConnection } from "../src/platform.ts";
import { FORWARD_PATH } from "../src/rpc/forward/forward-request.ts";
import { MESSAGE_PATH } from "../src/rpc/wire/raft-message-sender.ts";
import { ENROLL_PATH } from "../src/rpc/seal/tls-policy.ts";

/** Answers a call: `RunningAgent.peer`. `from` is the IP address that the connection comes from. */
export type PeerHandle = (
  path: string,
  body: Uint8Array,
  from: string,
  connection?: TlsConnection,
) => Promise<Uint8Array>;

/** Maximum size of a call. The largest is a snapshot restore. */
export const PEER_BODY_BYTES_MAX: number = 1100 * 1024 * 1024;

/** Maximum size of a call on most paths. The largest is a part of a snapshot, which has 1 MiB. */
export const SMALL_CALL_BYTES_MAX: number = 4 * 1024 * 1024;

/** Anybody may ask to enrol, so the call must be small. */
const ENROLL_BYTES_MAX = 256 * 1024;

/**
 * The paths of restores and of writes. A value is as large as the settings of the agent that accepted it allow, and a
 * server that refused a log entry would never catch up.
 */
const LARGE_PATHS: ReadonlySet<string> = new Set([FORWARD_PATH, MESSAGE_PATH]);

/** Maximum size of a call to this path. */
export const callBytesMax = (path: string): number =>
  LARGE_PATHS.has(path) ? PEER_BODY_BYTES_MAX : path === ENROLL_PATH ? ENROLL_BYTES_MAX : SMALL_CALL_BYTES_MAX;

const PREFIXES = ["/raft/", "/rpc/"];

/** Whether the server port serves this path. Gossip has its own ports. */
export const isPeerPath = (path: string): boolean => PREFIXES.some((prefix) => path.startsWith(prefix));

/** Returns a hint for an API request sent to the wrong port, or "" for other paths. */
export const apiIsElsewhere = (path: string): string =>
  path === "/" || path.startsWith("/v1/")
    ? "This port is for calls between agents. The HTTP API has a port of its own: 8500, unless ports.http says otherwise.\n"
    : "";

/**
 * Detects a cross-origin browser request from `Origin` and `Sec-Fetch-Site`. Browsers let any page POST arbitrary bytes
 * to local ports. Agents send no origin, and a proxy on the page's own origin passes on `same-origin`.
 */
export const isForeignPage = (origin: string | null | undefined, site: string | string[] | null | undefined): boolean =>
  typeof origin === "string" && site !== "same-origin";

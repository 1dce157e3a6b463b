// Types and checks for incoming calls from other agents, shared by all runtimes.

/** Answers a call: `RunningAgent.peer`. `from` is the IP address that the connection comes from. */
export type PeerHandle = (path: string, body: Uint8Array, from: string) => Promise<Uint8Array>;

/** Maximum size of a call. The largest is a snapshot restore. */
export const PEER_BODY_BYTES_MAX: number = 1100 * 1024 * 1024;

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

// The gossip listener on Node, Bun and Deno. Each pool has its own port (8301 and 8302, as in Consul), which accepts
// only HTTP POSTs to that pool's path.
import type { IncomingMessage, ServerResponse } from "node:http";
import { memoryShare } from "../../../src/util/memory-budget.ts";
import { memoryLimit } from "../host/memory-limit.ts";
import { BodyBudget } from "../../peer-body-budget.ts";
import { isForeignPage, type PeerHandle } from "../../peer-call-limits.ts";
import {
  answerCall,
  type CallListenerOptions,
  callServer,
  openCallListener,
  type PeerListener,
  refuseCall,
  refuseOther,
} from "./listener.ts";

/** Options for `listenGossip`. */
export interface GossipListenOptions extends CallListenerOptions {
  /** `/gossip/1/lan` or `/gossip/1/wan`. */
  path: string;
}

/** Enough for the full state of the largest pool. memberlist has the same limit. */
export const GOSSIP_BODY_BYTES_MAX: number = 20 * 1024 * 1024;

/** Enough for many members to join at once. */
const room = new BodyBudget(
  Math.min(16 * GOSSIP_BODY_BYTES_MAX, memoryShare({ memoryBytes: memoryLimit() }, "peerBodies")),
);

/** Longer than the callers' idle timeout, so that a connection is not closed just as it is reused. */
const IDLE_MS = 60_000;
const BODY_MS = 60_000;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export async function listenGossip(handle: PeerHandle, { path, ...at }: GossipListenOptions): Promise<PeerListener> {
  const server = callServer(
    at,
    { idleMs: IDLE_MS, bodyMs: BODY_MS },
    (message, response) => void serve(handle, path, message, response),
  );
  return openCallListener(server, at);
}

async function serve(
  handle: PeerHandle,
  path: string,
  message: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  try {
    if (message.url !== path) return refuseOther(response, message.url as string);
    if (message.method !== "POST") return refuseCall(response, 405);
    if (isForeignPage(message.headers.origin, message.headers["sec-fetch-site"])) return refuseCall(response, 403);
    const body = await room.hold(message, read(message));
    if (body === null) return refuseCall(response, 413);
    const answer = await handle(path, body, message.socket.remoteAddress ?? "");
    answerCall(response, answer);
  } catch {
    // The caller disconnected.
    response.destroy();
  }
}

/** Reads the whole body. Returns null if it is too large. @throws if it is cut short. */
function read(message: IncomingMessage): Promise<Uint8Array | null> {
  if (Number(message.headers["content-length"] ?? 0) > GOSSIP_BODY_BYTES_MAX) return Promise.resolve(null);
  return new Promise((resolve, reject) => {
    const chunks: Uint8Array[] = [];
    let total = 0;
    message.on("data", (chunk: Uint8Array) => {
      total += chunk.length;
      if (total <= GOSSIP_BODY_BYTES_MAX) chunks.push(chunk);
      else resolve(null);
    });
    message.on("end", () => resolve(chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks)));
    message.on("error", reject);
    message.on("aborted", () => reject(new Error("aborted")));
  });
}

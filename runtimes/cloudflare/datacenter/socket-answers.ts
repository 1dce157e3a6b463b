// What the sockets of blocking queries and of replicas share: how to read a reply's index, and how to send a body.
import { WAIT_INDEX_HEADER } from "../../../src/http/blocking-and-consistency.ts";
import { decodeTail } from "../../../src/http/canonical-path.ts";
import type { Reply } from "../../../src/index.ts";
import type { StateStore } from "../../../src/state/store.ts";
import type { KeyFields } from "../../../src/types/key-fields.ts";
import { deadlineOf } from "../answer-deadline.ts";
import type { Lease } from "../object-protocol.ts";
import type { ObjectSocket } from "../object-state.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an answer's first deadline is sent with its lease" }>;

/** Maximum size of a frame. */
const FRAME_BYTES = 512 * 1024;

/**
 * True for a prefix without keys, whose index rises with writes elsewhere (`src/endpoint/empty-prefix.ts`). False while
 * it may still have keys that have expired but are not deleted yet, because their deletion must wake those who wait.
 */
export function isEmptyList(state: StateStore, target: string, { status }: Reply): boolean {
  if (status !== 404 || !/^\/v1\/kv\/.*[?&](?:recurse|keys)\b/.test(target)) return false;
  if (state.kvFirstDeadlineMs > state.wall()) return true;
  const prefix = decodeTail(target.slice("/v1/kv/".length, target.indexOf("?")));
  let isEmpty = true;
  state.visitKeys(prefix, prefix, () => (isEmpty = false));
  return isEmpty;
}

/**
 * A lease says how long the Worker or a replica may hold an answer. This adds to it the time at which the first key in
 * the reply expires.
 */
export function withDeadline(lease: Lease, target: string, { headers }: Reply, body: Uint8Array): Lease {
  const ExpiresAtMs = deadlineOf(target, headers, body);
  return ExpiresAtMs === Infinity ? lease : { ...lease, ExpiresAtMs };
}

/** Returns the index to block on, or 0 if the reply is an error or has no index. */
export function indexOf({ status, headers }: Reply): number {
  if (status !== 200 && status !== 404) return 0;
  return Number(headers[headers.indexOf("X-Consul-Index") + 1]) || 0;
}

/**
 * A reply to `?held` may have a header with a second index, which ignores the changes that wake no blocking query.
 * Returns that index, and the other headers.
 */
export function splitWaitIndex({ headers }: Reply): { waitIndex: number | undefined; headers: readonly string[] } {
  const at = headers.indexOf(WAIT_INDEX_HEADER);
  if (at < 0) return { waitIndex: undefined, headers };
  return { waitIndex: Number(headers[at + 1]), headers: headers.filter((_, each) => each !== at && each !== at + 1) };
}

/** Sends the head as JSON, with the number of frames that follow it, and then the body in those frames. */
export function sendAnswer<Head extends { Frames: number }>(
  socket: ObjectSocket,
  head: Omit<Head, "Frames">,
  body: Uint8Array = new Uint8Array(0),
): void {
  socket.send(JSON.stringify({ ...head, Frames: Math.ceil(body.length / FRAME_BYTES) }));
  for (let at = 0; at < body.length; at += FRAME_BYTES) socket.send(body.slice(at, at + FRAME_BYTES));
}

// Estimates the traffic of a simulated pool.
import { recordSize, textSize, UPDATE_BYTES, updateSize } from "../../src/gossip/update-size.ts";
import type { GossipAnswer, PoolState, Request, Update } from "../../src/gossip/types.ts";

/** Envelope and fields of a message. */
const MESSAGE_BYTES = 48;

const COORDINATE_BYTES = 100;

function updatesSize(updates: readonly Update[]): number {
  let size = 0;
  for (const update of updates) size += updateSize(update);
  return size;
}

function stateSize(state: PoolState): number {
  let size = updatesSize(state.events);
  for (const { member } of state.members) size += UPDATE_BYTES + recordSize(member);
  return size;
}

/** Bytes of a whole message, without transport and encryption. */
export function messageSize(message: Request | GossipAnswer): number {
  switch (message.type) {
    case "ping":
    case "indirect-ping":
    case "rumours":
    case "nack":
      return MESSAGE_BYTES + updatesSize(message.updates);
    case "ack":
      return MESSAGE_BYTES + updatesSize(message.updates) + (message.coordinate === null ? 0 : COORDINATE_BYTES);
    case "push-pull":
    case "push-pull-answer":
      return MESSAGE_BYTES + stateSize(message.state);
    case "digest":
      return MESSAGE_BYTES + 5 * message.hashes.length + stateSize(message.state);
    case "digest-answer":
      return MESSAGE_BYTES + 2 * message.parts.length + stateSize(message.state);
    case "who-holds":
    case "holder":
      return MESSAGE_BYTES;
    case "refused":
      return MESSAGE_BYTES + textSize(message.text);
  }
}

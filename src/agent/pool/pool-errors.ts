// API errors for requests that a pool rejects.
import type { GossipRejectReason } from "../../gossip/types.ts";
import { OperationalError } from "../../types/error.ts";

/** Converts the gossip machine's reject reason into an error. */
export function rejection(reason: GossipRejectReason, limits: { userEventBytes: number }): OperationalError {
  switch (reason) {
    case "leaving":
      return new OperationalError("shutting-down", "the agent is leaving the pool, or has left it");
    case "too-large":
      return new OperationalError("refused", `user event exceeds the limit of ${limits.userEventBytes} bytes`);
    case "unknown-member":
      return new OperationalError("refused", "no member of that name");
  }
}

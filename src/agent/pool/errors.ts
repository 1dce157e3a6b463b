// Why a pool does not do what its agent asks, in the words of the API.
import type { RejectReason } from "../../gossip/types.ts";
import { OperationalError } from "../../types/error.ts";

/** The error for a reason of the gossip machine's. */
export function rejection(reason: RejectReason, limits: { userEventBytes: number }): OperationalError {
  switch (reason) {
    case "leaving":
      return new OperationalError("shutting-down", "the agent is leaving the pool, or has left it");
    case "too-large":
      return new OperationalError("refused", `user event exceeds the limit of ${limits.userEventBytes} bytes`);
    case "unknown-member":
      return new OperationalError("refused", "no member of that name");
  }
}

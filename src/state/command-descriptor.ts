// What a command declares about itself.
import type { ErrorCode } from "../types/error.ts";

/** Why a command was refused. The message is deterministic: Consul's text without "raft apply failed: ". */
export interface Refusal {
  code: ErrorCode;
  message: string;
}

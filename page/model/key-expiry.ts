// The words for a key's deadline, and what the editor's choice of one means.
import { parseTtl, TTL_HINT } from "../../src/util/ttl.ts";
import type { KeyContent } from "./key-writes.ts";
import { countdown } from "./words.ts";

/** "expires in 42 s". It rounds up, so that "0 s" never shows. */
export const timeLeftText = (leftMs: number): string =>
  leftMs > 0 ? `expires in ${countdown(Math.ceil(leftMs / 1000) * 1000)}` : "expired";

export type ExpiryChoice = "keep" | "never" | "ttl";

/**
 * The choice in force. Until the reader picks one, a key stays as it is. If an expiring key has gone, a new one in its
 * place needs a TTL, or an explicit "never".
 */
export function choiceOf(picked: ExpiryChoice | null, expires: boolean, didExpire: boolean): ExpiryChoice {
  if (picked !== null && picked !== "keep") return picked;
  return expires ? "keep" : didExpire ? "ttl" : "never";
}

/** What a write must carry for a choice. Null if the TTL is not valid. */
export function deadlineOf(choice: ExpiryChoice, ttl: string): Pick<KeyContent, "ExpiresAt" | "ttlMs"> | null {
  if (choice !== "ttl") return choice === "never" ? { ExpiresAt: null } : {};
  const ttlMs = parseTtl(ttl.trim());
  return ttlMs === null ? null : { ttlMs };
}

export const ttlHelp = (ttl: string): string =>
  `${ttl.trim() ? "This is not a valid TTL" : "For the TTL"}: ${TTL_HINT}.`;

// What the object needs to know about tokens. The agent's gate authorizes each request, but the Worker and the replicas
// hold answers while the object sleeps. They must therefore be told which rights an answer was filtered for, and how
// long those rights are valid.
import { TokenRights } from "../../../src/agent/acl/token-rights.ts";
import type { Agent } from "../../../src/agent/agent.ts";
import type { Lease } from "../object-protocol.ts";

/** The rights of a token, or of the default token for "". Null if ACLs are off or the token is invalid. */
export async function rightsOf({ gate, tokens }: Agent, token: string): Promise<TokenRights | null> {
  const rights = await gate.identify(token || tokens.default);
  return rights instanceof TokenRights ? rights : null;
}

/**
 * Returns the lease for an answer: which rights it was filtered for, and until when it may be held. The answer must be
 * read after `rights` were resolved.
 */
export function leaseOf({ gate, timers }: Agent, rights: TokenRights | null): Lease {
  if (rights === null) return gate.isOn ? { UntilMs: 0 } : {};
  const untilMs = Math.min(rights.token?.expiresAtMs ?? Infinity, Date.now() + rights.staleAtMs - timers.now);
  return { Rights: rights.fingerprint, ...(untilMs < Infinity && { UntilMs: untilMs }) };
}

/** Runs a blocking read. Cancels it and returns null if the rights end first, or have ended already. */
export async function untilRightsExpire<T>(
  rights: TokenRights | null,
  over: AbortSignal,
  read: (signal: AbortSignal) => T | Promise<T>,
): Promise<T | null> {
  if (rights === null) return read(over);
  const reading = new AbortController();
  let end = (): void => {};
  const ended = new Promise<null>((resolve) => (end = () => resolve(null)));
  const forget = rights.watch(end);
  over.addEventListener("abort", end);
  try {
    return await Promise.race([read(reading.signal), ended]);
  } finally {
    forget();
    over.removeEventListener("abort", end);
    reading.abort();
  }
}

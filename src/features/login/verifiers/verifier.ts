// What the kinds of auth methods have in common.
import type { Timers } from "../../../host/timers.ts";
import type { Platform } from "../../../platform.ts";
import type { LoginIdentity } from "../binding-rules.ts";

/** How auth methods reach the network and the clocks. */
export interface LoginHost {
  readonly platform: Pick<Platform, "now" | "wall" | "fetch" | "http">;
  readonly timers: Timers;
  /** Ends the requests that are under way, when the agent stops. */
  readonly signal?: AbortSignal;
}

/**
 * One configured auth method. Both functions reject with an OperationalError `refused`. Its reason must not quote the
 * JWT or a remote reply, which might repeat the JWT.
 */
export interface Verifier {
  /** Finds the configuration mistakes that can be detected only with cryptography or a network request. */
  check(): Promise<void>;
  verify(jwt: string): Promise<LoginIdentity>;
}

/** Follows a path through parsed JSON. Returns undefined if the value is missing or null. */
export function valueAt(json: unknown, ...path: readonly string[]): unknown {
  let value = json;
  for (const key of path) {
    if (typeof value !== "object" || value === null) return undefined;
    if (!Object.prototype.propertyIsEnumerable.call(value, key)) return undefined;
    value = (value as Record<string, unknown>)[key];
  }
  return value ?? undefined;
}

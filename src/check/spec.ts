// The form of a check that the scheduler and the runner share: its kind, target and times in milliseconds.
import type { UserMap } from "../types/records.ts";

/** The `Type` of a check in the API. */
export type CheckKind = CheckTarget["kind"];

/** Settings common to all kinds of check. */
export interface CheckTiming {
  /** Time from the end of one run to the start of the next; 0 for ttl and alias. */
  intervalMs: number;
  /** How long one run may take; 0 means the kind's default. */
  timeoutMs: number;
  /** Consecutive successes (passing or warning) needed for a failed check to recover. */
  successBeforePassing: number;
  /** Consecutive failures before the status becomes warning; 0 means `failuresBeforeCritical`. */
  failuresBeforeWarning: number;
  /** Consecutive failures before the status becomes critical. */
  failuresBeforeCritical: number;
  /** How long the check may be critical before its service is removed; 0 means forever. */
  deregisterCriticalServiceAfterMs: number;
  /** How many bytes of output are kept; 0 means the agent's own limit. */
  outputBytesMax: number;
}

/** TLS settings for a check. */
export interface CheckTls {
  /** The name that the certificate must match; "" means the target's host name. */
  tlsServerName: string;
  tlsSkipVerify: boolean;
}

export type CheckTarget =
  | { kind: "ttl"; ttlMs: number }
  | ({
      kind: "http";
      url: string;
      /** "" means GET. */
      method: string;
      headers: UserMap<string[]>;
      body: string;
      disableRedirects: boolean;
    } & CheckTls)
  | ({ kind: "tcp"; address: string; useTls: boolean } & CheckTls)
  /** `service` is the gRPC service to check; "" means the whole server. */
  | ({ kind: "grpc"; address: string; service: string; useTls: boolean } & CheckTls)
  | ({ kind: "h2ping"; address: string; useTls: boolean } & CheckTls)
  /** An empty `node` is the local node. An empty `serviceId` targets the node itself. */
  | { kind: "alias"; node: string; serviceId: string }
  /** The program and its arguments, run without a shell. */
  | { kind: "script"; args: string[] }
  | SystemTarget;

type SystemTarget =
  | { kind: "udp"; address: string }
  /** A program that runs in a container, without a shell. */
  | { kind: "docker"; container: string; args: string[] }
  | { kind: "os_service"; service: string };

/** A check that needs an operating system, so the platform runs it. */
export type SystemCheckSpec = CheckTiming & SystemTarget;

export type CheckSpec = CheckTiming & CheckTarget;

/** True if the specs are deeply equal. */
export function isSameSpec(a: CheckSpec, b: CheckSpec): boolean {
  return a === b || canonical(a) === canonical(b);
}

/** JSON with sorted keys, because user-supplied maps may be in any order. */
function canonical(value: unknown): string {
  return JSON.stringify(value, (_key, item: unknown) => {
    if (typeof item !== "object" || item === null || Array.isArray(item)) return item;
    return Object.entries(item).sort(([a], [b]) => (a < b ? -1 : 1));
  });
}

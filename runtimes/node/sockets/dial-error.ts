// Connection errors in Go's wording, which is familiar to Consul's users.
import { OperationalError } from "../../../src/types/error.ts";
import { reasonOf } from "../../../src/util/error-reason.ts";

/** Go's messages for the most common failures. */
const DIAL_WHY: Record<string, string> = {
  ECONNREFUSED: "connect: connection refused",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ENOTFOUND: "no such host",
};

/** Says why a connection failed, without its address. */
export const dialReason = (error: NodeJS.ErrnoException): string => DIAL_WHY[codeOf(error)] ?? reasonOf(error);

/** The error for a failed attempt to connect to `host:port`. */
export function dialError(address: string, error: NodeJS.ErrnoException): OperationalError {
  return new OperationalError("unreachable", `dial tcp ${address}: ${dialReason(error)}`, {
    cause: error,
    isRefused: codeOf(error) === "ECONNREFUSED",
  });
}

/** A name with several addresses yields one error for each. Their code is used only if they all agree. */
function codeOf(error: NodeJS.ErrnoException): string {
  const { errors } = error as { errors?: unknown };
  if (!Array.isArray(errors) || errors.length === 0) return error.code ?? "";
  const codes = new Set(errors.map((each) => (each as NodeJS.ErrnoException).code ?? ""));
  return codes.size === 1 ? ([...codes][0] as string) : "";
}

/** The error for a connection attempt that timed out. */
export function dialTimeout(address: string): OperationalError {
  return new OperationalError("timeout", `dial tcp ${address}: i/o timeout`);
}

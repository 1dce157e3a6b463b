// Converts errors to replies in Consul's format: the error code selects the status, and the message is the body.
import { ERROR_HEADER, type ErrorCode, fullCodeOf, OperationalError } from "../types/error.ts";
import { type Reply, textReply } from "./reply.ts";

/** The codes that have a specific status. All others get 500, like most errors in Consul. */
const STATUS: Partial<Record<ErrorCode, number>> = {
  "invalid-request": 400,
  "not-found": 404,
  "method-not-allowed": 405,
  "payload-too-large": 413,
  "permission-denied": 403,
  "rate-limited": 429,
  conflict: 409,
  migrating: 503,
  "shutting-down": 503,
};

/** The header of a refusal with status 429 that names no time of its own. */
export const RETRY_AFTER: readonly string[] = ["Retry-After", "1"];

/** An operational error with extra reply headers. */
export class HttpError extends OperationalError {
  readonly headers: readonly string[];
  constructor(error: OperationalError, headers: readonly string[]) {
    super(error.code, error.message, {
      cause: error,
      subcode: error.subcode,
      ...(error.status === undefined ? {} : { status: error.status }),
    });
    this.headers = headers;
  }
}

/** The HTTP status for an error. */
export const statusOf = (error: OperationalError): number => error.status ?? STATUS[error.code] ?? 500;

/** The reply for anything that a handler throws. Unexpected errors get a 500 and are passed to `report`. */
export function errorReply(error: unknown, report: (error: unknown) => void): Reply {
  if (error instanceof OperationalError) {
    const status = statusOf(error);
    const headers = [...(error instanceof HttpError ? error.headers : []), ERROR_HEADER, fullCodeOf(error)];
    if (error.retryAfterS !== undefined)
      return textReply(status, error.message, [...headers, "Retry-After", String(error.retryAfterS)]);
    return textReply(status, error.message, status === 429 ? [...headers, ...RETRY_AFTER] : headers);
  }
  report(error);
  return textReply(500, "Internal error: the agent's log has the details");
}

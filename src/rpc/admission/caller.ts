// What admission control knows of the client behind a request, and what it tells a client whose request it drops.
import { OperationalError } from "../../types/error.ts";

/** A request that waits in a queue for this long shows overload. A shorter wait is a burst. */
export const OVERLOAD_MS = 1000;

/** An HTTP request or a DNS lookup. The agent's own work has none, so it never waits. */
export interface Caller {
  /** DNS has queues of its own, because its clients cannot wait as long as others. */
  readonly isDns?: boolean;
  /** When nobody needs the answer any more, on the monotonic clock. */
  readonly deadlineMs?: number;
  /** The size of its body, once that has been read. */
  bodyBytes?: number;
  /** Later requests have passed it while it was unread. Its client may have given it up, and written again. */
  readonly isOutOfOrder?: boolean;
  /** It was out of order, and its client had hung up. */
  hasGivenUp?: boolean;
  /** Work for it has begun, so its further requests neither wait nor are dropped. */
  isAdmitted: boolean;
  /** As `HttpRequest.onHangUp`. */
  onHangUp?(listener: () => void): (() => void) | undefined;
}

/** Why work was shed: a DNS query would have been too late, a client gave up, or a body had no memory to wait in. */
export type ShedReason = "dns" | "abandoned" | "memory";

/** Returns a function for one shared error. Under overload there is no time for a stack trace each. */
export function shedError(message: string): () => OperationalError {
  let error: OperationalError | undefined;
  return () => (error ??= new OperationalError("rate-limited", message, { subcode: "overloaded" }));
}

/** The error for a request whose client hung up while it waited. One that has only closed its sending side reads it. */
export const abandoned: () => OperationalError = shedError(
  "The agent is overloaded, and the client closed the connection while the request waited. It was not carried out: try again, and keep the connection open",
);

/** The error of a request whose deadline has passed. Its code makes no agent retry it, or doubt a server. */
export const expired = (): OperationalError =>
  new OperationalError("refused", "the request's deadline has passed", { subcode: "hung-up" });

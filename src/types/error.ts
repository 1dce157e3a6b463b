// The class of all operational errors. Agents identify each other's errors by `code`, never by text. Only
// `http/error-replies` maps them to Consul's replies. Bugs raise failed assertions instead.

export type ErrorCode =
  /** The request is malformed or has invalid content: Consul's 400. */
  | "invalid-request"
  /** A client error for which Consul returns 500 rather than 400 (bad KV key, unknown node, bad session). */
  | "refused"
  | "not-found"
  | "method-not-allowed"
  | "payload-too-large"
  | "permission-denied"
  | "rate-limited"
  | "conflict"
  /** This build or runtime lacks the feature named in the message. */
  | "unsupported"
  | "no-leader"
  | "not-leader"
  /** A request for the primary reached another datacenter. It had no effect. */
  | "not-primary"
  /** A migration from Consul keeps the store from serving the request. It had no effect. */
  | "migrating"
  /** The datacenter is unknown. */
  | "no-path-to-datacenter"
  /** The datacenter is known, but none of its servers replies. The request had no effect. */
  | "datacenter-unreachable"
  | "unreachable"
  | "timeout"
  | "disk-full"
  | "storage-failed"
  /** A proposal was lost with its leader: it may or may not be applied later. */
  | "outcome-unknown"
  | "shutting-down";

/** Tells apart errors of one code. A new code would not do, because agents of earlier versions act on the old one. */
export type ErrorSubcode =
  /** With `permission-denied`: nobody could look the token up, so the refusal says nothing about it. */
  | "token-unresolved"
  /** With `refused`: the reply to a forwarded query that its caller has abandoned. */
  | "hung-up"
  /** With `unreachable`: the server has not caught up since its start. */
  | "not-caught-up"
  /** With `refused`: the reply is a redirect, whose status the runtime hides. */
  | "redirected"
  /** With `rate-limited`: the storage has used up a quota, and takes nothing more until that is renewed. */
  | "quota";

export interface ErrorOptions {
  cause?: unknown;
  /** Tells this error from others of its code. */
  subcode?: ErrorSubcode | undefined;
  /** Overrides the code's default HTTP status. */
  status?: number;
  /** With `unreachable`: the connection was refused. */
  isRefused?: boolean;
  /** The remote agent returned this error; it is not a transport failure. */
  isAnswer?: boolean;
  /** With `rate-limited`: how long to wait, in seconds. Other agents are not told. */
  retryAfterS?: number;
}

export class OperationalError extends Error {
  override readonly name: string = "OperationalError";
  readonly code: ErrorCode;
  // Optional, so that the errors of released versions still fit this type.
  readonly subcode?: ErrorSubcode | undefined;
  readonly retryAfterS?: number | undefined;
  readonly status: number | undefined;
  readonly isRefused: boolean;
  readonly isAnswer: boolean;
  constructor(code: ErrorCode, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.subcode = options.subcode;
    this.retryAfterS = options.retryAfterS;
    this.status = options.status;
    this.isRefused = options.isRefused === true;
    this.isAnswer = options.isAnswer === true;
  }
}

/** True if the storage refused a call because a quota is used up. */
export const isOverQuota = (error: unknown): error is OperationalError =>
  error instanceof OperationalError && error.subcode === "quota";

/** A client error for which Consul returns 500. */
export const refused = (message: string): OperationalError => new OperationalError("refused", message);

/** A malformed request. */
export const invalid = (message: string, cause?: unknown): OperationalError =>
  new OperationalError("invalid-request", message, { cause });

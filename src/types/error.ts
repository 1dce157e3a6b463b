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

export interface ErrorOptions {
  cause?: unknown;
  /** Overrides the code's default HTTP status. */
  status?: number;
  /** With `unreachable`: the connection was refused. */
  isRefused?: boolean;
  /** The remote agent returned this error; it is not a transport failure. */
  isAnswer?: boolean;
}

export class OperationalError extends Error {
  override readonly name: string = "OperationalError";
  readonly code: ErrorCode;
  readonly status: number | undefined;
  readonly isRefused: boolean;
  readonly isAnswer: boolean;
  constructor(code: ErrorCode, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.status = options.status;
    this.isRefused = options.isRefused === true;
    this.isAnswer = options.isAnswer === true;
  }
}

/** A client error for which Consul returns 500. */
export const refused = (message: string): OperationalError => new OperationalError("refused", message);

/** A malformed request. */
export const invalid = (message: string, cause?: unknown): OperationalError =>
  new OperationalError("invalid-request", message, { cause });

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

/** Tells apart errors of one code. Unlike a new code, a new subcode changes nothing for agents that lack it. */
export type ErrorSubcode =
  /** With `permission-denied`: nobody could look the token up, so the refusal says nothing about it. */
  | "token-unresolved"
  /** With `refused`: the reply to a forwarded query that its caller has abandoned. */
  | "hung-up"
  /** With `unreachable`: the server has not caught up since its start. */
  | "not-caught-up"
  /** With `unreachable`: the server at that address has another node ID, or belongs to another cluster. */
  | "wrong-server"
  /** With `refused`: the reply is a redirect, whose status the runtime hides. */
  | "redirected"
  /** With `rate-limited` or `outcome-unknown`: the storage takes nothing more until its quota is renewed. */
  | "quota"
  /** With `rate-limited`: the request was shed. With `outcome-unknown`: Cloudflare failed it, perhaps too late. */
  | "overloaded"
  /** With `permission-denied`: the request's token is unknown, deleted or expired. */
  | "token-unknown"
  /** With `permission-denied`: the token that the request asks about does not exist. */
  | "no-such-token"
  /** With `permission-denied`: the request has no token, and the anonymous token lacks a right. */
  | "token-missing"
  /** With `permission-denied`: the token is valid, but lacks a right. */
  | "right-missing"
  /** With `permission-denied`: the request does not have the Worker's secret. */
  | "secret-wrong"
  /** With `permission-denied`: the Worker is closed, because it has no secret. */
  | "secret-unset"
  /** With `permission-denied`: ACLs hide some rows from the replication token. */
  | "data-hidden"
  /** With `no-leader`: the server cannot check tokens until it has caught up. */
  | "token-unchecked"
  /** With `unreachable`: the read replica has lost its leader, or lags. */
  | "replica-cut-off"
  /** With `conflict`: replication waits for an operator to accept a loss. */
  | "awaits-follow"
  /** With `conflict`: a new one-way rule would delete or replace keys of the receiver. */
  | "own-keys"
  /** With `unsupported`: ACLs are off. */
  | "acls-disabled"
  /** With `refused`: `connect.enabled` is off. */
  | "mesh-disabled"
  /** With `not-found`: the leader has no backup block. */
  | "backups-disabled"
  /** With `refused`: no config entry has that kind. */
  | "kind-unknown"
  /** With `unsupported`: the server's version lacks the endpoint. */
  | "endpoint-unknown"
  /** With `refused` or `unsupported`: an upgrade or a migration must finish first. */
  | "not-yet-usable"
  /** With `refused`: the restore can be tried again. */
  | "restore-interrupted"
  /** With `unsupported`: `doctor` asked Consul for a route that it lacks. */
  | "route-unknown"
  /** With `unsupported`: a check of `doctor` has no meaning on this runtime. */
  | "not-applicable"
  /** With `unsupported`: what listens at a gossip port takes no calls of members. */
  | "no-member-calls"
  /** With `refused`: a sealed call's time is too far from the peer's. */
  | "clock-skew"
  /** With `refused`: the two agents share no gossip key. */
  | "gossip-key"
  /** Of a call: the peer refuses this agent's certificate. */
  | "own-certificate"
  /** Of a call: this agent refuses the peer's certificate. */
  | "peer-certificate"
  /** Of a call: what answers is not an agent of this datacenter. */
  | "foreign-peer"
  /** Of a call: time ran out before it was sent. */
  | "no-answer";

/** A code with its subcode, as headers and reports carry it. Readers must expect others from later versions. */
export type FullCode = ErrorCode | `${ErrorCode}/${ErrorSubcode}`;

/** The header of an error reply that has its full code. */
export const ERROR_HEADER = "X-Proconsul-Error";

/** That header, for a `Response`. */
export const codeHeader = (code: FullCode): Record<string, string> => ({ [ERROR_HEADER]: code });

/** An `OperationalError` or a `ClientError`. */
export type Coded = Partial<Record<"code" | "subcode", string | undefined>>;

/** Joins an error's code and subcode. They may come from a peer, so this drops what a header cannot hold. */
export const fullCodeOf = ({ code = "", subcode }: Coded): string =>
  (subcode ? `${code}/${subcode}` : code).slice(0, 100).replace(/[^\w/-]/g, "");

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
  /** With `clock-skew`: how far the clock of the agent that refused is ahead. */
  offsetMs?: number | undefined;
}

export class OperationalError extends Error {
  override readonly name: string = "OperationalError";
  readonly code: ErrorCode;
  /** Tells this error from others of its code. Later versions add values. */
  readonly subcode?: ErrorSubcode | undefined;
  readonly retryAfterS?: number | undefined;
  readonly offsetMs?: number | undefined;
  readonly status: number | undefined;
  readonly isRefused: boolean;
  readonly isAnswer: boolean;
  constructor(code: ErrorCode, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.subcode = options.subcode;
    this.retryAfterS = options.retryAfterS;
    this.offsetMs = options.offsetMs;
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

/** The refusal of a request whose body is above its route's limit. */
export const bodyTooLarge = (bytesMax: number): OperationalError =>
  new OperationalError("payload-too-large", `Request body too large, max size: ${bytesMax} bytes`);

// A request as one value. HTTP, DNS, the agent's own work and calls from other agents all build one and give it to
// `route.ts`, which carries it to its endpoint.
import type { TokenSecret } from "../acl/rights.ts";
import type { CommandEndpoint, QueryEndpoint } from "../endpoint/endpoint.ts";
import type { WriteId } from "../state/command.ts";
import { OperationalError } from "../types/error.ts";
import type { ActionEndpoint } from "./action.ts";
import type { Caller } from "./admission/caller.ts";
import type { QueryOptions } from "./answer.ts";

/** The token and the target datacenter of a request. */
export interface Origin {
  readonly token: TokenSecret;
  /** Empty for the agent's own datacenter. */
  readonly datacenter: string;
  /** Absent for the agent's own work. */
  readonly source?: RequestSource | undefined;
  /** The client that waits for it. */
  readonly caller?: Caller | undefined;
}

/** Where a request started, for the record. It is reported by other agents, so no decision may depend on it. */
export interface RequestSource {
  /** The address of the HTTP client, or "". */
  readonly remoteAddress: string;
  /** Absent if the request started at this agent. */
  readonly agentName?: string;
  /** Calls `gone` if the client goes away. Returns a function that cancels this. */
  onGone?(gone: () => void, isHint?: boolean): () => void;
}

/** A request for an endpoint of type `E`. */
export interface RpcRequest<E, A> extends Origin {
  readonly endpoint: E;
  readonly args: A;
  /** How many times it has been forwarded to another datacenter. */
  readonly hops: number;
  /** Another agent has sent it. Only metrics depend on this. */
  readonly isReceived?: boolean;
  /** How to read. With `stale`, any server answers a command that needs no log entry. */
  readonly read: QueryOptions;
  /** The ID of a write. Null until the write is first forwarded, because it cannot arrive twice before that. */
  readonly write: WriteId | null;
}

/** A request for a query. */
export type QueryRequest<A, R> = RpcRequest<QueryEndpoint<A, R>, A>;
/** A request for a command. */
export type CommandRequest<A, R> = RpcRequest<CommandEndpoint<A, R>, A>;
/** A request for an action. */
export type ActionRequest<A, R> = RpcRequest<ActionEndpoint<A, R>, A>;
/** An endpoint of any kind. */
export type AnyEndpoint =
  | QueryEndpoint<unknown, unknown>
  | CommandEndpoint<unknown, unknown>
  | ActionEndpoint<unknown, unknown>;
/** A request of any kind. */
export type AnyRequest = RpcRequest<AnyEndpoint, unknown>;

/** A default read that does not block. */
export const READ_NOW: QueryOptions = { consistency: "default", index: 0, waitMs: 0 };
/** A stale read that does not block. */
export const READ_STALE: QueryOptions = { consistency: "stale", index: 0, waitMs: 0 };

/** A blocking query that was held for `heldMs` has that much less left to wait. */
export const afterHold = <A, R>(request: QueryRequest<A, R>, heldMs: number): QueryRequest<A, R> =>
  request.read.index === 0
    ? request
    : { ...request, read: { ...request.read, waitMs: Math.max(0, request.read.waitMs - heldMs) } };

/** The origin of a request to the agent's own datacenter. */
export const askedBy = (token: TokenSecret): Origin => ({ token, datacenter: "" });

/** Builds a request that starts at this agent. */
export function newRequest<E, A>(
  endpoint: E,
  args: A,
  { token, datacenter, source, caller }: Origin,
  read: QueryOptions = READ_NOW,
): RpcRequest<E, A> {
  return { endpoint, args, token, datacenter, source, caller, hops: 0, read, write: null };
}

/**
 * The `onGone` of a caller that has left already. Work often has several steps, and each listens again. It calls `gone`
 * a moment later, so that the listener can finish setting up.
 */
export function alreadyGone(gone: () => void): () => void {
  let isWanted = true;
  void Promise.resolve().then(() => isWanted && gone());
  return () => void (isWanted = false);
}

/** How to learn that nobody waits for a request any more. Undefined if its caller cannot tell. */
export const onGoneOf = ({ read, source }: Pick<AnyRequest, "read" | "source">): QueryOptions["onGone"] =>
  read.onGone ?? source?.onGone?.bind(source);

/** The error of work that has ended because nobody waits for it. */
export const callerGone = (): OperationalError => new OperationalError("refused", "The client has gone");

/**
 * Fails work that stops without an outcome when its caller leaves. A listener counts a request that is not a GET
 * against its client's limit until there is a reply.
 */
export function failsIfGone<T>(work: T | Promise<T>, onGone: QueryOptions["onGone"]): T | Promise<T> {
  if (onGone === undefined || !(work instanceof Promise)) return work;
  return new Promise((resolve, reject) => {
    work.then(resolve, reject).finally(onGone(() => reject(callerGone())));
  });
}

/** Builds an `onGone` callback from an abort signal. */
export function onAbort(signal: AbortSignal | undefined): (gone: () => void) => () => void {
  return (gone) => {
    if (signal?.aborted === true) return alreadyGone(gone);
    signal?.addEventListener("abort", gone, { once: true });
    return () => signal?.removeEventListener("abort", gone);
  };
}

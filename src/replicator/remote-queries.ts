// The queries that replicators send. Each is an ordinary request to an endpoint in another datacenter.
import type { QueryEndpoint } from "../endpoint/endpoint.ts";

/** How long a blocking query waits at the source. This also determines how soon a dead link is noticed. */
export const QUESTION_WAIT_MS = 10_000;

/** A query to another datacenter. */
export interface RemoteQuery<A = unknown, R = unknown> {
  readonly datacenter: string;
  readonly endpoint: QueryEndpoint<A, R>;
  readonly args: A;
  /** Block until the answer is newer than this index. 0 returns immediately. */
  readonly index: number;
  /** The answer is a whole list, and the same for the same index. So it need not be sent again. */
  readonly isWholeList?: true;
}

/** The result of a query. */
export interface QuestionAnswer<R = unknown> {
  readonly value: R;
  readonly index: number;
}

// Every route of the API is one row. A handler reaches data only through endpoints, which declare the permissions.
import type { Context } from "./handler-context.ts";
import type { Reply } from "./reply.ts";

export type RouteMethod = "GET" | "PUT" | "POST" | "DELETE";

export interface RouteRow {
  readonly method: RouteMethod;
  /** A path that ends in `/*` matches everything below it, and the remainder is the route's argument. */
  readonly path: string;
  /** The name of the argument, for paths that end in `/*`. */
  readonly tail?: string;
  /** Query parameters the route reads, besides `dc`, `token` and `pretty`. */
  readonly params: readonly string[];
  /** What the route does, in one line. */
  readonly summary: string;
  /** The route accepts an idempotency key. Every command that it runs must then declare `replay`. */
  readonly takesIdempotencyKey?: true;
  handle(context: Context): Reply | Promise<Reply>;
}

/** The parameters of a read of replicated state that cannot be asked for an earlier time with `?at`. */
export const PRESENT_PARAMS: readonly string[] = [
  "index",
  "wait",
  "quiet",
  "stale",
  "consistent",
  "leader",
  "cached",
  "max_stale",
];
/** The parameters that other reads of replicated state take. */
export const READ_PARAMS: readonly string[] = [...PRESENT_PARAMS, "at"];
/** The parameters that catalog and health lists take. */
export const LIST_PARAMS: readonly string[] = ["near", "node-meta", "filter", ...READ_PARAMS];

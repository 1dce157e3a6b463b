// Executes prepared queries: https://developer.hashicorp.com/consul/api-docs/query#execute-prepared-query
import type { Read, ReadOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";
import type { QueryResult } from "../types.ts";

/** Methods for executing prepared queries. */
export interface QueryArea {
  /** Null when no query has this id or name and no template matches it. */
  execute(
    idOrName: string,
    options?: ReadOptions & { limit?: number; connect?: boolean },
  ): Promise<Read<QueryResult | null>>;
}

/** Creates the methods for executing prepared queries. */
export function queryArea(transport: Transport): QueryArea {
  return {
    execute: (id, options) =>
      transport.read(
        `query/${segment(id)}/execute`,
        options,
        { limit: options?.limit, connect: options?.connect && "true" },
        null,
      ),
  };
}

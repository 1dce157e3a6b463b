// Manages prepared queries: https://developer.hashicorp.com/consul/api-docs/query
import type { PreparedQuery } from "../../types/records.ts";
import type { QueryDefinition } from "../definitions.ts";
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment } from "../transport.ts";

/** Methods for managing prepared queries. */
export interface QueryAdminArea {
  list(options?: ReadOptions): Promise<Read<PreparedQuery[]>>;
  /** Returns the new query's id. */
  create(query: QueryDefinition, options?: RequestOptions): Promise<string>;
  /** Null when there is no such query. */
  read(id: string, options?: ReadOptions): Promise<Read<PreparedQuery | null>>;
  update(id: string, query: QueryDefinition, options?: RequestOptions): Promise<void>;
  delete(id: string, options?: RequestOptions): Promise<void>;
  /** Returns the query that a template renders for this name. */
  explain(idOrName: string, options?: ReadOptions): Promise<Read<{ Query: PreparedQuery } | null>>;
}

/** Creates the methods for managing prepared queries. */
export function queryAdminArea(transport: Transport): QueryAdminArea {
  const path = (id: string): string => `query/${segment(id)}`;
  return {
    list: (options) => transport.read("query", options),
    async create(query, options) {
      return (await transport.write<{ ID: string }>("POST", "query", options, {}, query)).ID;
    },
    async read(id, options) {
      const read = await transport.read<PreparedQuery[]>(path(id), options, {}, []);
      return { ...read, value: read.value[0] ?? null };
    },
    update: (id, query, options) => transport.write("PUT", path(id), options, {}, query),
    delete: (id, options) => transport.write("DELETE", path(id), options),
    explain: (id, options) => transport.read(`${path(id)}/explain`, options, {}, null),
  };
}

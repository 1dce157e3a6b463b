// Creates, replaces and deletes prepared queries (https://developer.hashicorp.com/consul/api-docs/query). The endpoint
// executes them and renders templates.

import type { PreparedQuery, Unindexed } from "../../types/records.ts";
import { text } from "../../util/shape-check.ts";
import { type CommandDescriptor, refuse } from "./descriptor.ts";
import { sameRecord } from "../deep-equal.ts";
import { fold, isKeyPart } from "../row-key.ts";
import { isTemplate, queryForm } from "../tables/queries.ts";
import type { Transaction } from "./in-progress.ts";

/** Creates a query or replaces the one with its ID. The result is that ID. */
export const querySetCommand: CommandDescriptor<{ type: "query.set"; query: Unindexed<PreparedQuery> }, string> = {
  type: "query.set",
  formatVersion: 1,
  metric: ["prepared-query", "upsert"],
  fields: { query: queryForm },
  apply(tx, { query: input }) {
    const { queries, sessions } = tx.tables;
    if (input.ID === "") return refuse("Missing Query ID");
    if (!isKeyPart(input.ID) || !isKeyPart(input.Session)) return refuse("Invalid query: an ID must not contain NUL");
    const existing = queries.get(input.ID) ?? null;
    const sameId = (other: PreparedQuery | undefined): boolean =>
      other === undefined || other === (existing ?? undefined);
    if (input.Name !== "" && !sameId(queries.named(input.Name))) {
      return refuse(`name '${input.Name}' aliases an existing query name`);
    }
    if (input.Name === "" && isTemplate(input) && !sameId(queries.template(""))) {
      return refuse("a query template with an empty name already exists");
    }
    // Lookups try IDs before names, so a name that equals an ID could never be found.
    if (queries.get(input.Name) !== undefined) {
      return refuse(`name '${input.Name}' aliases an existing query ID`);
    }
    if (input.Session !== "" && sessions.get(input.Session) === undefined) {
      return refuse(`invalid session ${JSON.stringify(input.Session)}`);
    }
    if (existing !== null && sameRecord(existing, input)) return input.ID;
    const after: PreparedQuery = {
      ID: input.ID,
      Name: input.Name,
      Session: input.Session,
      Token: input.Token,
      Template: input.Template,
      Service: input.Service,
      DNS: input.DNS,
      CreateIndex: existing?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    };
    tx.write({ table: "queries", key: fold(input.ID), before: existing, after });
    return input.ID;
  },
};

/** Removes a query. */
export function queryRemove(tx: Transaction, query: PreparedQuery): void {
  tx.write({ table: "queries", key: fold(query.ID), before: query, after: null });
}

/** Removes the query with this ID, if there is one. */
export const queryDeleteCommand: CommandDescriptor<{ type: "query.delete"; id: string }, true> = {
  type: "query.delete",
  formatVersion: 1,
  metric: ["prepared-query", "delete"],
  fields: { id: text },
  apply(tx, { id }) {
    const query = tx.tables.queries.get(id);
    if (query !== undefined) queryRemove(tx, query);
    return true;
  },
};

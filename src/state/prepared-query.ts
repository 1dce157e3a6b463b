// Creates, replaces and deletes prepared queries (https://developer.hashicorp.com/consul/api-docs/query). The endpoint
// executes them and renders templates.

import type { PreparedQuery } from "../types/records.ts";
import type { Refusal, Unindexed } from "./command.ts";
import { sameRecord } from "./equal.ts";
import { GroupIndex } from "./group-index.ts";
import { fold, isKeyPart } from "./key.ts";
import { createOrderedMap } from "./ordered-map.ts";
import type { OrderedMap } from "./ordered-map.ts";
import type { Transaction } from "./transaction.ts";

/** True if the query is a template, which matches every name that starts with its own name. */
export function isTemplate(query: Unindexed<PreparedQuery>): boolean {
  return query.Template.Type !== "";
}

/** Queries; the key is the ID. */
export class QueryTable {
  readonly records: OrderedMap<PreparedQuery> = createOrderedMap<PreparedQuery>();
  /** Named queries, including templates, by folded name. */
  readonly #byName: Map<string, PreparedQuery> = new Map();
  /** Templates by folded prefix; one may have the empty prefix. */
  readonly #templates: Map<string, PreparedQuery> = new Map();
  /** How many of those prefixes have each length. */
  readonly #lengths: Map<number, number> = new Map();
  readonly #bySession: GroupIndex<PreparedQuery> = new GroupIndex();

  write(key: string, before: PreparedQuery | null, after: PreparedQuery | null): void {
    if (before !== null) {
      const name = fold(before.Name);
      if (name !== "") this.#byName.delete(name);
      if (isTemplate(before) && this.#templates.delete(name)) this.#count(name.length, -1);
      if (before.Session !== "") this.#bySession.delete(fold(before.Session), key);
    }
    if (after === null) {
      this.records.delete(key);
      return;
    }
    this.records.set(key, after);
    const name = fold(after.Name);
    if (name !== "") this.#byName.set(name, after);
    if (isTemplate(after)) {
      this.#templates.set(name, after);
      this.#count(name.length, 1);
    }
    if (after.Session !== "") this.#bySession.set(fold(after.Session), key, after);
  }

  #count(length: number, by: 1 | -1): void {
    const count = (this.#lengths.get(length) ?? 0) + by;
    if (count === 0) this.#lengths.delete(length);
    else this.#lengths.set(length, count);
  }

  get(id: string): PreparedQuery | undefined {
    return this.records.get(fold(id));
  }

  named(name: string): PreparedQuery | undefined {
    return this.#byName.get(fold(name));
  }

  template(prefix: string): PreparedQuery | undefined {
    return this.#templates.get(fold(prefix));
  }

  /** The template whose prefix is the longest match for the name. */
  templateFor(name: string): PreparedQuery | undefined {
    const folded = fold(name);
    let longest = -1;
    let found: PreparedQuery | undefined;
    // Try only the lengths in use. Looking up every prefix of a long name would take seconds.
    for (const length of this.#lengths.keys()) {
      if (length <= longest || length > folded.length) continue;
      const template = this.#templates.get(folded.slice(0, length));
      if (template !== undefined) [found, longest] = [template, length];
    }
    return found;
  }

  /** The queries that are deleted when the session ends. */
  boundTo(session: string): readonly PreparedQuery[] {
    return this.#bySession.list(fold(session));
  }
}

/** Creates a query or replaces the one with its ID. */
export function querySet(tx: Transaction, input: Unindexed<PreparedQuery>): Refusal | null {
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
  if (existing !== null && sameRecord(existing, input)) return null;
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
  return null;
}

/** Removes a query. */
export function queryRemove(tx: Transaction, query: PreparedQuery): void {
  tx.write({ table: "queries", key: fold(query.ID), before: query, after: null });
}

/** Removes the query with this ID, if there is one. */
export function queryDelete(tx: Transaction, id: string): void {
  const query = tx.tables.queries.get(id);
  if (query !== undefined) queryRemove(tx, query);
}

function refuse(message: string): Refusal {
  return { code: "refused", message };
}

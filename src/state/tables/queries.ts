// The table of prepared queries, indexed by ID, name, template prefix and session.

import type { PreparedQuery, Unindexed } from "../../types/records.ts";
import { flag, type Validator, integer, list, map, nullable, record, text } from "../../util/shape-check.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { fold } from "../row-key.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";
import { partOf } from "../topic.ts";

/** All prepared queries. */
export const QUERIES_TOPIC = "queries";

/** One prepared query, by ID. */
export function queryTopic(id: string): string {
  return "query:" + fold(id);
}

/** The query that has this name. */
export const queryNameTopic = (name: string): string => partOf(QUERIES_TOPIC, "name:" + fold(name));

/** Longer prefixes share the topic of their beginning, so that a long name does not make a long list of topics. */
const PREFIX_CHARS_MAX = 64;

const templateTopic = (prefix: string): string =>
  partOf(QUERIES_TOPIC, "template:" + fold(prefix.slice(0, PREFIX_CHARS_MAX)));

/** The templates that match a name with a prefix of at least this length. */
export function templateTopics(name: string, lengthMin: number): string[] {
  const topics = [] as string[];
  const last = Math.min(name.length, PREFIX_CHARS_MAX);
  for (let length = Math.min(lengthMin, last); length <= last; length++)
    topics.push(templateTopic(name.slice(0, length)));
  return topics;
}

/** The form of a prepared query in a command. */
export const queryForm: Validator<Unindexed<PreparedQuery>> = record<Unindexed<PreparedQuery>>({
  ID: text,
  Name: text,
  Session: text,
  Token: text,
  Template: record({ Type: text, Regexp: text, RemoveEmptyTags: flag }),
  Service: record<PreparedQuery["Service"]>({
    Service: text,
    SamenessGroup: text,
    Failover: record<PreparedQuery["Service"]["Failover"]>({
      NearestN: integer,
      Datacenters: nullable(list(text)),
      Targets: nullable(list(record({ Peer: text, Datacenter: text }))),
    }),
    OnlyPassing: flag,
    IgnoreCheckIDs: nullable(list(text)),
    Near: text,
    Tags: nullable(list(text)),
    NodeMeta: nullable(map(text)),
    ServiceMeta: nullable(map(text)),
    Connect: flag,
    Peer: text,
  }),
  DNS: record({ TTL: text }),
});

/** True if the query is a template, which matches every name that starts with its own name. */
export function isTemplate(query: Unindexed<PreparedQuery>): boolean {
  return query.Template.Type !== "";
}

/** Queries; the key is the ID. */
export class QueryTable extends RowTable<PreparedQuery> {
  /** Named queries, including templates, by folded name. */
  readonly #byName: Map<string, PreparedQuery> = new Map();
  /** Templates by folded prefix; one may have the empty prefix. */
  readonly #templates: Map<string, PreparedQuery> = new Map();
  /** How many of those prefixes have each length. */
  readonly #lengths: Map<number, number> = new Map();
  readonly #bySession: GroupIndex<PreparedQuery> = new GroupIndex();

  override write(key: string, before: PreparedQuery | null, after: PreparedQuery | null): void {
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
      if (template !== undefined) {
        found = template;
        longest = length;
      }
    }
    return found;
  }

  /** The queries that are deleted when the session ends. */
  boundTo(session: string): readonly PreparedQuery[] {
    return this.#bySession.list(fold(session));
  }
}

/** The descriptor of the `queries` table. */
export const queries: TableDescriptor<PreparedQuery, QueryTable> = {
  formatVersion: 1,
  position: 5,
  label: "PreparedQuery",
  form: withIndexes(queryForm),
  key: (query) => fold(query.ID),
  create: () => new QueryTable(),
  topics(change) {
    const topics = [QUERIES_TOPIC];
    for (const query of [change.before, change.after]) {
      if (query === null) continue;
      topics.push(queryTopic(query.ID), queryNameTopic(query.Name));
      if (isTemplate(query)) topics.push(templateTopic(query.Name));
    }
    return topics;
  },
  topicExists: { query: (table, id) => table.records.has(id) },
};

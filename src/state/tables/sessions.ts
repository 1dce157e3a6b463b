// The table of sessions, indexed by ID, node and check.

import type { Session, Unindexed } from "../../types/records.ts";
import { flag, type Validator, integer, list, nullable, optional, record, text } from "../../util/shape-check.ts";
import { fold, join, keyOf } from "../row-key.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { RowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** All sessions. */
export const SESSIONS_TOPIC = "sessions";

/** One session. */
export function sessionTopic(id: string): string {
  return "session:" + fold(id);
}

/** The sessions of one node. */
export function nodeSessionsTopic(node: string): string {
  return "node-sessions:" + fold(node);
}

/** The form of a session in a command. */
export const sessionForm: Validator<Unindexed<Session>> = record<Unindexed<Session>>({
  ID: text,
  Name: text,
  Node: text,
  LockDelay: integer,
  Behavior: text,
  TTL: text,
  Checks: optional(list(text)),
  NodeChecks: nullable(list(text)),
  ServiceChecks: nullable(list(record({ ID: text, Namespace: text }))),
  OutlivesNode: optional(flag),
  StrictTTL: optional(flag),
});

const nameTerm = (node: string, name: string): string => join(fold(node), name);

/** Sessions, keyed by ID. */
export class SessionTable extends RowTable<Session> {
  readonly #byNode = this.index((session) => [fold(session.Node)]);
  readonly #byCheck = this.index((session) => checkIds(session).map((id) => keyOf(session.Node, id)));
  /** By node and name. Only checks of type "session" need it, so it is built on first use. */
  #byName: GroupIndex<Session> | undefined;

  override write(key: string, before: Session | null, after: Session | null): void {
    super.write(key, before, after);
    if (before !== null) this.#byName?.delete(nameTerm(before.Node, before.Name), key);
    if (after !== null) this.#byName?.set(nameTerm(after.Node, after.Name), key, after);
  }

  get(id: string): Session | undefined {
    return this.records.get(fold(id));
  }

  /** The sessions of a node, by ID. */
  onNode(node: string): Session[] {
    return this.#byNode.list(fold(node));
  }

  /** The first session of a node that has this name, by ID. */
  named(node: string, name: string): Session | undefined {
    if (this.#byName === undefined) {
      const index = (this.#byName = new GroupIndex<Session>());
      this.records.visit(null, null, (session, key) => index.set(nameTerm(session.Node, session.Name), key, session));
    }
    return this.#byName.list(nameTerm(node, name))[0];
  }

  /** True when a session is on the node. */
  hasOnNode(node: string): boolean {
    return this.#byNode.has(fold(node));
  }

  /** The sessions bound to a check, by ID. */
  boundTo(node: string, checkId: string): Session[] {
    return this.#byCheck.list(keyOf(node, checkId));
  }
}

/** The distinct IDs of a session's checks. Those in the legacy `Checks` field come first, as in Consul. */
export function checkIds(session: Unindexed<Session>): string[] {
  const ids = new Set<string>(session.Checks);
  for (const id of session.NodeChecks ?? []) ids.add(id);
  for (const check of session.ServiceChecks ?? []) ids.add(check.ID);
  return [...ids];
}

/** The descriptor of the `sessions` table. */
export const sessions: TableDescriptor<Session, SessionTable> = {
  formatVersion: 1,
  position: 4,
  label: "Session",
  form: withIndexes(sessionForm),
  key: (session) => fold(session.ID),
  create: () => new SessionTable(),
  topics(change) {
    const session = change.after ?? change.before;
    return session === null ? [] : [SESSIONS_TOPIC, sessionTopic(session.ID), nodeSessionsTopic(session.Node)];
  },
  topicExists: {
    session: (table, id) => table.records.has(id),
    "node-sessions": (table, node) => table.hasOnNode(node),
  },
};

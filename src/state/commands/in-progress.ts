// The command being applied. Every write goes through it, so its list of changes is complete and can be rolled back.

import type { Change } from "../change.ts";
import type { KVEntry, NodeService } from "../../types/records.ts";
import { fold } from "../row-key.ts";
import type { Tables } from "../tables.ts";

const KEY_TOPICS_MAX = 2048;

/** A tree that was deleted in bulk. */
interface DeletedTree {
  readonly prefix: string;
  /** The position of its first change. One follows for each key. */
  readonly at: number;
  readonly keys: readonly string[];
  /** It touches the topic of its prefix in place of one for each key. That also wakes the watchers of missing keys. */
  readonly isOneTopic: boolean;
  undo(): void;
}

/** The writes of one apply. */
export class Transaction {
  readonly index: number;
  readonly tables: Tables;
  /** The time that decides which keys are overdue. For a command, it is that of its log entry. */
  readonly atMs: number;
  readonly changes: Change[] = [];
  readonly trees: DeletedTree[] = [];
  /** The IDs of the sessions that `endSessions` will invalidate. Queuing them avoids recursion. */
  readonly doomed: string[] = [];
  /** The topics of the services on one node, until a service is written. Thousands of its checks may need them. */
  concerns: { readonly node: string; readonly topics: readonly string[] } | null = null;

  constructor(tables: Tables, index: number, atMs: number = 0) {
    this.tables = tables;
    this.atMs = atMs;
    this.index = index;
  }

  /** Writes one row. */
  write(change: Change): void {
    this.tables.write(change);
    this.changes.push(change);
    if (change.table === "services") this.concerns = null;
  }

  /** Deletes all entries under a prefix in bulk. They must be in memory. */
  deleteTree(prefix: string, entries: readonly KVEntry[]): void {
    const at = this.changes.length;
    this.trees.push({
      prefix,
      at,
      isOneTopic: entries.length > KEY_TOPICS_MAX,
      ...this.tables.deleteTree(entries, this.changes),
    });
  }

  /** Writes a service instance, and updates `service-names` if the names or their tags changed. */
  writeService(key: string, before: NodeService | null, after: NodeService | null): void {
    const { services } = this.tables;
    const gainsTag = after !== null && services.lacksTagOf(after);
    this.write({ table: "services", key, before, after });
    const keepsName = before !== null && after !== null && fold(before.Service) === fold(after.Service);
    if (before !== null) this.deriveName(before.Service, services.lacksTagOf(before) || (keepsName && gainsTag));
    if (after !== null && !keepsName) this.deriveName(after.Service, gainsTag);
  }

  /** Updates one row of `service-names`. The caller knows whether its tags changed, so none are compared. */
  deriveName(name: string, hasOtherTags: boolean): void {
    const key = fold(name);
    const before = this.tables.services.names.get(key) ?? null;
    const after = this.tables.services.deriveName(key, hasOtherTags);
    if (before === after) return;
    this.write({ table: "service-names", key, before, after });
  }

  /** Undoes every write. */
  rollback(): void {
    const { changes, trees } = this;
    for (let tree; (tree = trees.pop()) !== undefined;) {
      this.#undoFrom(tree.at + tree.keys.length);
      tree.undo();
      changes.length = tree.at;
    }
    this.#undoFrom(0);
    this.doomed.length = 0;
    this.concerns = null;
  }

  #undoFrom(at: number): void {
    while (this.changes.length > at) this.tables.unwrite(this.changes.pop()!);
  }
}

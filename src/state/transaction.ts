// The command being applied. Every write goes through it, so its list of changes is complete and can be rolled back.

import type { Change } from "./change.ts";
import { sameData } from "./equal.ts";
import type { NodeService } from "../types/records.ts";
import { fold } from "./key.ts";
import type { Tables } from "./tables.ts";

/** The writes of one apply. */
export class Transaction {
  readonly index: number;
  readonly tables: Tables;
  readonly changes: Change[] = [];
  /** The IDs of the sessions that `endSessions` will invalidate. Queuing them avoids recursion. */
  readonly doomed: string[] = [];
  /** The topics of the services on one node, until a service is written. Thousands of its checks may need them. */
  concerns: { readonly node: string; readonly topics: readonly string[] } | null = null;

  constructor(tables: Tables, index: number) {
    this.tables = tables;
    this.index = index;
  }

  /** Writes one row. */
  write(change: Change): void {
    this.tables.write(change);
    this.changes.push(change);
    if (change.table === "services") this.concerns = null;
  }

  /** Writes a service instance, and updates `service-names` if the names or their tags changed. */
  writeService(key: string, before: NodeService | null, after: NodeService | null): void {
    this.write({ table: "services", key, before, after });
    if (before !== null) this.deriveName(before.Service);
    if (after !== null && (before === null || fold(before.Service) !== fold(after.Service))) {
      this.deriveName(after.Service);
    }
  }

  /** Updates one row of `service-names`. */
  deriveName(name: string): void {
    const key = fold(name);
    const before = this.tables.services.names.get(key) ?? null;
    const after = this.tables.services.deriveName(key);
    if (sameData(before, after)) return;
    this.write({ table: "service-names", key, before, after });
  }

  /** Undoes every write. */
  rollback(): void {
    for (let i = this.changes.length - 1; i >= 0; i--) this.tables.unwrite(this.changes[i]!);
    this.changes.length = 0;
    this.doomed.length = 0;
    this.concerns = null;
  }
}

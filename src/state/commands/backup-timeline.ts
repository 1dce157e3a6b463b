// Keeps the identity under which this datacenter writes to a backup archive: see features/backup/DESIGN.md.

import { text } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Timeline } from "../tables/timeline.ts";
import type { Transaction } from "./in-progress.ts";

/** Sets the timeline's ID. The result is false if it already has one. */
export const timelineStartCommand: CommandDescriptor<{ type: "timeline.start"; id: string }, boolean> = {
  type: "timeline.start",
  formatVersion: 2,
  ignoresFreeze: true,
  metric: ["timeline", "start"],
  fields: { id: text },
  apply(tx, { id }) {
    const before = tx.tables.timeline.record;
    if (before !== null && before.ID !== "") return false;
    write(tx, id, before?.Origin ?? "");
    return true;
  },
};

/** Keeps this datacenter's own ID after a restore, and notes where the snapshot came from. */
export function timelineRestored(tx: Transaction, own: Timeline | null): void {
  const restored = tx.tables.timeline.record;
  if (own === null && restored === null) return;
  const other = restored?.ID === own?.ID ? "" : restored?.ID;
  write(tx, own?.ID ?? "", other || (own?.Origin ?? ""));
}

function write(tx: Transaction, ID: string, Origin: string): void {
  const before = tx.tables.timeline.record;
  const after = { ID, Origin, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table: "timeline", key: "", before, after });
}

// Tests whether the subject of a topic still exists. If not, the topic's index is a tombstone and may be reaped.

import { TABLES } from "./schema.ts";
import type { Tables } from "./tables.ts";

/** For each kind of topic, one test for each table that can hold its subject. */
const TESTS = new Map<string, ((tables: Tables, name: string) => boolean)[]>();
for (const table of TABLES) {
  for (const [kind, exists] of Object.entries(table.topicExists ?? {})) {
    TESTS.getOrInsert(kind, []).push((tables, name) => exists(tables.open(table), name));
  }
}

/** True for the topic of a whole table, and for a topic that still has rows. Names in topics are already folded. */
export function topicExists(tables: Tables, topic: string): boolean {
  const colon = topic.indexOf(":");
  const tests = colon < 0 ? undefined : TESTS.get(topic.slice(0, colon));
  if (tests === undefined) return true;
  const name = topic.slice(colon + 1);
  for (const exists of tests) if (exists(tables, name)) return true;
  return false;
}

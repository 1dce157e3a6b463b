// Makes the compiler name each place that copies, compares or caches keys when a key gets a new field.
// See "How to add a field to a key" in `state/DESIGN.md`.
import type { KVEntry } from "./records.ts";

/** The fields that keys have always had. Never add one here: no place would be asked about it. */
type FirstField = "Key" | "Value" | "Flags" | "Session" | "LockIndex" | "CreateIndex" | "ModifyIndex";

/** What a file does with each later field of a key, in words. It does not compile while one is missing. */
export type KeyFields<Decisions extends Record<Exclude<keyof KVEntry, FirstField>, string>> = Decisions;

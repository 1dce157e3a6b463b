// Reads the note in the store that the recovery file has been saved. Below format 4, it is a token's description.
import { describedMark, markAccessor } from "../../state/before-format-4.ts";
import type { StateStore } from "../../state/store.ts";
import type { SavedMark } from "../../state/tables/datacenter-facts.ts";

/** Null if no file has been saved. */
export const savedMark = (state: StateStore, datacenter: string): SavedMark | null =>
  state.datacenterFacts === null
    ? describedMark(state.aclToken(markAccessor(datacenter)).value)
    : state.datacenterFacts.RecoveryFile;

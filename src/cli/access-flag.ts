// The flags `-access` and `-force` of the commands that restore.
import type { FlagSpec } from "../config/flag-parser.ts";
import { ACCESS_MODES, type AccessMode } from "../types/restore-access.ts";
import { type Invocation, UsageError } from "./command.ts";

/** The flag `-force`. */
export const forceRestoreFlag: FlagSpec = {
  name: "force",
  type: "bool",
  usage: "Restores even if the leader seems to lack the memory. The system may then kill the servers.",
};

/** The flag `-access`. */
export const accessFlag: FlagSpec = {
  name: "access",
  type: "string",
  placeholder: "mode",
  usage:
    'What a restore does to tokens and policies: "keep" the current ones, "merge" the old ones into them, or "replace" them. A datacenter from init never brings back a deleted token unless you set this. Others replace.',
};

/** The mode that the flag gives. @throws UsageError */
export function accessOf({ flags }: Invocation): AccessMode | undefined {
  const mode = ACCESS_MODES.find((each) => each === flags.string("access"));
  if (mode === undefined && flags.has("access")) throw new UsageError('-access must be "keep", "merge" or "replace"');
  return mode;
}

// What a command declares about itself. The check before the log, the apply, the freeze and the metrics all work from
// these descriptors. See "How to add a command" in DESIGN.md.

import type { ErrorCode } from "../../types/error.ts";
import type { Fields } from "../../util/shape-check.ts";
import type { IndexTable } from "../index-table.ts";
import type { Transaction } from "./in-progress.ts";

/** Describes commands of type `C`, whose result is `Value` unless they are refused. */
export interface CommandDescriptor<C extends { type: string }, Value> {
  /** The tag of the command in the log. It must never change after a release. */
  readonly type: C["type"];
  /**
   * The group format version that introduced the command (`FORMAT_VERSIONS` in version.ts). Below that format version
   * it is not proposed.
   */
  readonly formatVersion: number;
  /**
   * Set if later format versions have added to the command. Returns the format version that this one needs, whatever
   * its form.
   */
  formatVersionOf?(command: C): number;
  /** Set if the command concerns the servers themselves, so that a frozen store still applies it. */
  readonly ignoresFreeze?: true;
  /** Set if the command is part of an import that can replace the rows of any table, including tokens. */
  readonly importsRows?: true;
  /** The metric `fsm.<name>` measures the apply, under the label `op` if there is one. */
  readonly metric: readonly [name: string, op?: string];
  /** The form of each field. A field added in a later version must be `optional`: stored logs lack it. */
  readonly fields: Fields<Omit<C, "type">>;
  /** Must not throw for a command that has this form. After a refusal, its writes are rolled back. */
  apply(tx: Transaction, command: C, topics: IndexTable): Value | Refusal;
}

/** Why a command was refused. The message is deterministic: Consul's text without "raft apply failed: ". */
export interface Refusal {
  code: ErrorCode;
  message: string;
}

/** A refusal for which Consul returns 500. */
export const refuse = (message: string): Refusal => ({ code: "refused", message });

/** Tells a refusal from a result. No result may have a field named `code`. */
export function isRefusal(outcome: unknown): outcome is Refusal {
  return typeof outcome === "object" && outcome !== null && "code" in outcome;
}

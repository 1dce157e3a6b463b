// The commands that change ACL records. They exist from level 2 on.

import type { AclAuthMethod, AclBindingRule, AclPolicy, AclRole, AclToken } from "../../types/acl.ts";
import type { Indexed } from "../../types/records.ts";
import type { AclChanges } from "./ranges.ts";

export type Input<Row> = Omit<Row, keyof Indexed>;

/** With `isNew` the row must not exist yet. Without it, the row must exist. */
export type AclAction =
  | { type: "acl.token-set"; token: Input<AclToken>; isNew: boolean }
  | { type: "acl.token-delete"; id: string }
  /** Deletes at most `limit` tokens that have expired at `nowMs`. */
  | { type: "acl.token-reap"; nowMs: number; limit: number }
  | { type: "acl.policy-set"; policy: Input<AclPolicy>; isNew: boolean }
  | { type: "acl.policy-delete"; id: string }
  | { type: "acl.role-set"; role: Input<AclRole>; isNew: boolean }
  | { type: "acl.role-delete"; id: string }
  | { type: "acl.auth-method-set"; method: Input<AclAuthMethod> }
  /** In a secondary, global tokens stay: they come from a method of the same name in the primary. */
  | { type: "acl.auth-method-delete"; id: string; isPrimary: boolean }
  | { type: "acl.binding-rule-set"; rule: Input<AclBindingRule>; isNew: boolean }
  | { type: "acl.binding-rule-delete"; id: string }
  /** `methodIndex` is the ModifyIndex of the auth method that verified the login. */
  | { type: "acl.login"; token: Input<AclToken>; methodIndex: number }
  /** `resetIndex` must be the index of the previous bootstrap, or 0 if there was none. */
  | { type: "acl.bootstrap"; token: Input<AclToken>; resetIndex: number }
  /** Creates whichever of these records are missing. A `management` token counts as a bootstrap. */
  | {
      type: "acl.initialize";
      policies: Input<AclPolicy>[];
      anonymous: Input<AclToken>;
      management: Input<AclToken> | null;
    }
  /**
   * Applies changes from the primary, provided that its epoch is still `epoch`. If `changes` is null, the command
   * records that the first copy of all tokens is complete. That counts as this datacenter's bootstrap.
   */
  | { type: "acl.replicate"; epoch: number; changes: AclChanges | null };

/**
 * The result of an ACL command: its type and the ID of its row. A repeated write gets the first receipt. The type stops
 * a caller from reusing the write name of another command to read a token of its choice.
 */
export type AclReceipt = `${AclAction["type"]} ${string}`;

// What PUT /v1/operator/lock-out takes and returns. A lock-out shuts out a compromised machine: the other agents get
// new keys, and its tokens are deleted. Not in Consul.

/** What to lock out. */
export interface LockOutRequest {
  /** The compromised node, or "" to replace only the CA. */
  readonly Node: string;
  readonly ReplaceAuthority: boolean;
  /** For a compromised server: the secret of the management token that replaces all others. */
  readonly NewToken: string;
  /** Goes on although the node is unknown, or running agents would be cut off. */
  readonly Force: boolean;
  readonly DryRun: boolean;
}

/** An agent that did not get the new keys. */
export interface MissedAgent {
  readonly Node: string;
  readonly Datacenter: string;
  readonly Reason: string;
  readonly Running: boolean;
  /** It may fetch them later. Otherwise it needs a new invitation. */
  readonly Recovers: boolean;
}

/** A token, without its secret. */
export interface NamedToken {
  readonly AccessorID: string;
  readonly Description: string;
}

/** What a lock-out has done, or would do. Each list has at most 1,000 entries. */
export interface LockOutReport {
  readonly Nodes: readonly string[];
  /** How many agents have the new keys, and how many do not. */
  readonly Updated: number;
  readonly MissedCount: number;
  readonly Missed: readonly MissedAgent[];
  /** The datacenters that keep their keys, and why. */
  readonly Skipped: readonly { readonly Datacenter: string; readonly Reason: string }[];
  readonly DeletedTokens: readonly NamedToken[];
  /** Tokens that a compromised server knew, and with which it can get in again. Other datacenters need them. */
  readonly OpenTokens: readonly NamedToken[];
  readonly DeletedInvitations: readonly string[];
  /** The services that ran on the machine. It still has their tokens. */
  readonly Services: readonly string[];
  /** Some agents were started with a secret, which no longer lets an agent without data join. */
  readonly OutdatesSecrets?: boolean;
}

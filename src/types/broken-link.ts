// What the leader tells `doctor` and the alerts about replication that fails.

/** Another datacenter, from which the leader fails to read. */
export interface BrokenLink {
  Source: string;
  /** What is not copied: `acl`, `config-entries` or `kv`. */
  Kinds: string[];
  /** When it last worked. Null if it has not under this leader. */
  WorkedMs: number | null;
  Error: string;
  /** The error's full code. */
  Code?: string;
}

/** A server that an invited Worker has refused, because it belongs to a second cluster. */
export interface RefusedCluster {
  Datacenter: string;
  Node: string;
  ID: string;
  /** In epoch milliseconds. */
  AtMs: number;
}

/** What to do about a new one-way rule that would cost the receiver keys of its own. */
export const OWN_KEYS_REMEDY: string =
  "To keep them, give the kv_replication rule another to_prefix, or write them at the source. " +
  "To give them up, delete them, or add overwrite = true to the rule. Reload the servers after a change of the rule";

// The reply of GET /v1/operator/backup, which Consul does not have.

/** The state of continuous backups, as the leader sees it. */
export interface BackupStatus {
  Healthy: boolean;
  /** Why it is not healthy, or "". */
  Reason: string;
  /** Set if it is not healthy: whether a server lacks the leader's archive or key. */
  readonly SettingsDiffer?: boolean;
  /** The archive's URL, without secrets. */
  To: string;
  Datacenter: string;
  Timeline: string;
  /** The key that encrypts, or "" if there is none. */
  KeyID: string;
  /** How long a deleted value can stay in the archive, as long as proofs pass. */
  RetentionMs: number;
  /** The newest index that can be restored. 0 if this leader does not know it yet. */
  StoredIndex: number;
  /** The age of the oldest write that a restore would lack. 0 if there is none, and null if it is unknown. */
  LagMs: number | null;
  /** The age of the newest proven snapshot: one that a replay of the archive has verified. Null if there is none. */
  ProvenAgeMs: number | null;
  /** Failures since this server became the leader. */
  Failures: number;
  /** The newest of those, even if it is over. */
  LastFailure?: { Message: string; AgeMs: number };
}

/** In the `Reason` of a leader that refuses to start an archive without a key. */
export const NO_KEY = "nothing is stored without a key";

// What a secondary with ACLs of its own loses when it first copies its primary. Not in Consul.

/** A record that the primary lacks, or has with other content. */
export interface LostRecord {
  readonly Kind: "policy" | "role" | "token" | "config entry";
  readonly Name: string;
}

/** The reply of /v1/operator/primary/follow. */
export interface JoinPreview {
  readonly Datacenter: string;
  readonly PrimaryDatacenter: string;
  /** While this is above 0, the datacenter copies no ACLs and no config entries. */
  readonly LostCount: number;
  /** The first 1,000. */
  readonly Lost: readonly LostRecord[];
  /** Stands for all of those records. A confirmation must repeat it. */
  readonly Digest: string;
}

/** The command that shows the preview, and confirms it. */
export const FOLLOW_COMMAND = "proconsul operator primary follow";

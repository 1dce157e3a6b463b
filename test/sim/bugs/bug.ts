// A bug that is planted to see whether the simulator finds it.

/** One replacement in one file of the product. */
export interface Edit {
  /** Relative to the repository root. */
  readonly file: string;
  /** Must occur exactly once. */
  readonly find: string;
  readonly replace: string;
}

export interface Bug {
  /** For `--bug`. */
  readonly name: string;
  /** What it breaks, and where such a bug was reported. */
  readonly what: string;
  readonly edits: readonly Edit[];
  /** The number of datacenters needed to trigger it. */
  readonly datacenters?: number;
  /** A file in test/sim/scenarios that shows it, because random faults rarely do. */
  readonly scenario?: string;
  /** It shows only when agents are upgraded. */
  readonly upgrade?: true;
  /** It shows only with ACLs on. */
  readonly acl?: true;
  /** It shows only with alerts on. */
  readonly alerts?: true;
  /** It shows only in the copies of an application. */
  readonly apps?: true;
  /** It shows only in applications with several addresses. */
  readonly failover?: true;
  /** With `failover`: it shows only beside an agent of 0.8.0. */
  readonly oldAgent?: true;
  /** With `failover`: it shows only in locks with `takeoverMs`. */
  readonly shortLocks?: true;
  /** It shows only with expiring keys and counters. */
  readonly expiring?: true;
  /** It shows only while servers form a cluster under faults. */
  readonly forming?: true;
  /** It shows only with backups on. */
  readonly backup?: true;
  /** It shows only on machines that `init` set up. */
  readonly setup?: true;
  /** With `setup`: it shows only when snapshots are restored or tokens deleted. */
  readonly restores?: true;
  /** It shows only on thin or far links. */
  readonly slowLinks?: true;
  /** It shows only with read replicas. */
  readonly readReplicas?: true;
}

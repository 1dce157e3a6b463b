// The interface between a replicator (`replicator.ts`) and the kind of data that it replicates.

/** How to process an answer. */
export interface ReplicationPlan<B> {
  /** The next batch to write, bounded in size. Null if nothing in the answer is left to write. */
  batch: B | null;
  /**
   * The next step. `plan` compares the same answer with the local store again, `ask` fetches more data immediately, and
   * `wait` waits for changes.
   */
  next: "plan" | "ask" | "wait";
  /** The source index reached once the batch is written. */
  index: number;
}

/** The reason why an answer cannot be used. */
export interface ReplicationProblem {
  problem: string;
  /** A full error code, if `doctor` has a remedy for it. */
  code?: string;
}

/** One kind of replicated data. It may read the local store and track its position, but performs no I/O. */
export interface ReplicatedKind<Q, R, B> {
  /** Discards in-memory progress and resumes from the stored state. */
  begin(): void;
  /** Returns the next query. */
  question(): Q;
  /** Compares an answer with the local store. */
  plan(answer: R): ReplicationPlan<B> | ReplicationProblem;
}

// The report of a conversion between Consul's snapshots and ours.

/** One kind of data that a conversion could not carry over. */
export interface LeftOut {
  /** A plural phrase, such as "peerings". */
  What: string;
  Count: number;
  /** The first few names. Never secrets. */
  Names: string[];
}

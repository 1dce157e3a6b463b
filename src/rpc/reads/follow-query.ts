// Follows a query with one blocking read after another. The rules for the index are Consul's:
// https://developer.hashicorp.com/consul/api-docs/features/blocking#implementation-details

/** A query that is followed, and what becomes of its answers. */
export interface FollowedQuery {
  /** The index of an answer that the caller has already. */
  readonly index?: number;
  /** How many attempts have failed before the start. */
  readonly failures?: number;
  isOver(): boolean;
  /** Reads an answer that is newer than `index`, uses it, and returns its index. With 0 it does not block. */
  read(index: number, failures: number): Promise<number>;
  /** Reports an error, and resolves when the next attempt is due. `failures` counts this one too. */
  failed(error: unknown, failures: number): Promise<void>;
  /** Called in the same turn in which `isOver` returned true. */
  ended?(): void;
}

/** Resolves when the query is no longer wanted. */
export async function follow(query: FollowedQuery): Promise<void> {
  let { index = 0, failures = 0 } = query;
  while (!query.isOver()) {
    try {
      const answered = await query.read(index, failures);
      // A lower index means that the store was restored, so start over. Otherwise use at least 1, so the read blocks.
      index = answered < index ? 0 : Math.max(1, answered);
      failures = 0;
    } catch (error) {
      // Do not block, or the caller would learn that the servers are back only with the next change.
      index = 0;
      await query.failed(error, ++failures);
    }
  }
  query.ended?.();
}

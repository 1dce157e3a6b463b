// Helpers for the many small reads that the impact of a plan needs.
import { ClientError } from "../../../client/transport.ts";

const AT_ONCE = 8;

/** Works on a few items at once. After a failure it starts no more, and rejects once the others have ended. */
export async function forEach<T>(items: Iterable<T>, work: (item: T) => Promise<void>): Promise<void> {
  const queue = [...items].reverse();
  const failures: unknown[] = [];
  const run = async (): Promise<void> => {
    while (queue.length > 0 && failures.length === 0) await work(queue.pop()!).catch((error) => failures.push(error));
  };
  await Promise.all(Array.from({ length: AT_ONCE }, run));
  if (failures.length > 0) throw failures[0];
}

/** For `catch`: null if the token is refused. */
export function nullIfRefused(error: unknown): null {
  if (error instanceof ClientError && error.status === 403) return null;
  throw error;
}

/** For `catch`: null for any failed request, where the answer is only a help. */
export function nullIfFailed(error: unknown): null {
  if (error instanceof ClientError) return null;
  throw error;
}

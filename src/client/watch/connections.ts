// Limits the connections to an agent, which allows 200 from one machine.
import { READS_MAX } from "../retries-and-timeouts.ts";

/** Counts a lasting connection, unless `most` are open. Returns the function to call, once, when it has ended. */
export type Reserve = (most: number) => (() => void) | undefined;

/** Runs a short read when it is its turn. */
export type ReadQueue = <T>(read: () => Promise<T>) => Promise<T>;

/**
 * Returns the `Reserve` for an agent's address.
 * @param scope holds the counts. In `globalThis`, they outlast a hot reload and cover all copies of this module.
 */
export function reserver(scope: object, address: string): Reserve {
  return (most) => {
    const counts = ((scope as Record<symbol, Map<string, number>>)[Symbol.for("proconsul.connections")] ??= new Map());
    const open = (): number => counts.get(address) ?? 0;
    if (open() >= most) return;
    counts.set(address, open() + 1);
    return () => (open() > 1 ? counts.set(address, open() - 1) : counts.delete(address));
  };
}

/** Returns a queue that runs `READS_MAX` reads at a time, in order. */
export function readQueue(): ReadQueue {
  const waiting: (() => void)[] = [];
  let count = 0;
  return async (read) => {
    if (count++ >= READS_MAX) await new Promise<void>((resolve) => waiting.push(resolve));
    return read().finally(() => {
      count--;
      waiting.shift()?.();
    });
  };
}

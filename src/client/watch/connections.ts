// Limits the connections of a whole process to an agent, which allows 200 from one machine.
import { isEdgeRuntime } from "../clock.ts";
import { FEEDS_MAX, IDLE_MS, NEWER_CLIENTS_MIN, READS_MAX, WATCH_READS_MAX } from "../retries-and-timeouts.ts";

/** Counts a lasting connection, unless `most` are open. Returns the function to call, once, when it has ended. */
export type Reserve = (most: number) => (() => void) | undefined;

/** Runs a short read when it is its turn. */
export type ReadQueue = <T>(read: () => Promise<T>, isOfWatch?: boolean) => Promise<T>;

/** One client's share of the connections. */
export interface Connections {
  readonly reserve: Reserve;
  /** Whether connections have run short lately, and several newer clients have had watches. */
  readonly areWanted: () => boolean;
  /** Each datacenter has its own, so that a silent one does not hold up the others. */
  readsOf(datacenter?: string): Reads;
}

/** A client's short reads from one datacenter. */
export interface Reads {
  readonly queue: ReadQueue;
  /** Grows while the agent works through a backlog. */
  readonly progress: () => number;
}

/** What all clients of one address share. */
interface Shared {
  open: number;
  clients: number;
  refusedAt: number;
  readonly queues: Map<unknown, ReadQueue>;
}

const byClock = new WeakMap<object, object>();

/** @param clock the program's own, if any. It may stand still, so only clients on that clock share limits. */
export function connections(address: string, now: () => number, clock?: object): Connections {
  const isEdge = isEdgeRuntime();
  if (clock && !byClock.has(clock)) byClock.set(clock, {});
  // In `globalThis`, the counts outlast a hot reload and cover all copies of this module.
  const scope = (isEdge ? {} : clock ? byClock.get(clock) : globalThis) as Record<symbol, Map<unknown, Shared>>;
  const all = (scope[Symbol.for("proconsul.connections")] ??= new Map());
  const shared = cached<Shared>(all, address, () => ({ open: 0, clients: 0, refusedAt: -Infinity, queues: new Map() }));
  const ownReads = new Map<unknown, Reads>();
  let rank = 0;

  const sharedQueue = (datacenter?: string): ReadQueue =>
    cached(shared.queues, datacenter, () => {
      // A Worker's request must not wait for another's promise. The reads of one tick belong to one request.
      if (isEdge) void Promise.resolve().then(() => shared.queues.delete(datacenter));
      return readQueue(READS_MAX);
    });

  const newReads = (datacenter?: string): Reads => {
    const ofWatches = readQueue(WATCH_READS_MAX);
    let pending = 0;
    let progress = 0;
    return {
      async queue(read, isOfWatch) {
        const inTurn: typeof read = () => sharedQueue(datacenter)(read);
        pending++;
        const answer = await (isOfWatch && !isEdge ? ofWatches(inTurn) : inTurn()).finally(() => pending--);
        if (pending >= WATCH_READS_MAX) progress++;
        return answer;
      },
      progress: () => progress,
    };
  };

  return {
    reserve(most) {
      rank ||= ++shared.clients;
      if (shared.open >= most) {
        shared.refusedAt = now();
        return;
      }
      shared.open++;
      return () => shared.open--;
    },
    areWanted: () => now() - shared.refusedAt < IDLE_MS && shared.clients - rank >= NEWER_CLIENTS_MIN,
    readsOf: (datacenter) => cached(ownReads, datacenter, () => newReads(datacenter)),
  };
}

/** Returns the entry for a key, and makes it if needed. A full map forgets its oldest entry. */
function cached<T>(map: Map<unknown, T>, key: unknown, make: () => T): T {
  if (!map.has(key)) map.set(key, make());
  if (map.size > FEEDS_MAX) map.delete(map.keys().next().value);
  return map.get(key)!;
}

/** Returns a queue that runs `most` reads at a time, in order. */
function readQueue(most: number): ReadQueue {
  const waiting: (() => void)[] = [];
  let count = 0;
  return async (read) => {
    if (count++ >= most) await new Promise<void>((resolve) => waiting.push(resolve));
    return read().finally(() => {
      count--;
      waiting.shift()?.();
    });
  };
}

// Wakes queries on an empty prefix when another key in the folder above changes, as Consul does. A Spring application
// that has just started waits on an empty prefix, and would see its first changed setting only after that wait. If more
// than `WOKEN_MAX` wait, none is woken, because a change that they cannot see must not cost thousands of answers.
import type { StoreWaiters, WatchHandle } from "../../state/topic-waiters.ts";

const WOKEN_MAX = 32;

interface Folder {
  readonly waiting: Set<() => void>;
  watch: WatchHandle | null;
}

/** The queries that wait beside each folder. A folder has one watch, however many wait. */
export class Neighbours {
  readonly #watches: StoreWaiters;
  readonly #folders = new Map<string, Folder>();

  constructor(watches: StoreWaiters) {
    this.#watches = watches;
  }

  /** Returns the function that ends the wait. */
  add(topic: string, wake: () => void): () => void {
    const folder = this.#folders.get(topic) ?? { waiting: new Set(), watch: null };
    this.#folders.set(topic, folder);
    if (folder.watch === null) this.#watch(topic, folder);
    folder.waiting.add(wake);
    return () => {
      if (!folder.waiting.delete(wake) || folder.waiting.size > 0) return;
      folder.watch?.cancel();
      this.#folders.delete(topic);
    };
  }

  #watch(topic: string, folder: Folder): void {
    folder.watch = this.#watches.add([topic], 0, () => {
      this.#watch(topic, folder);
      // A copy, because a query that finds nothing new joins again.
      if (folder.waiting.size <= WOKEN_MAX) for (const wake of Array.from(folder.waiting)) wake();
    });
  }
}

// The rules for a lock that applications with several addresses contend for.
import type { Lock } from "../../../src/client/index.ts";
import type { Reference } from "../check/reference.ts";
import type { World } from "../world.ts";
import type { App } from "./callers.ts";

export const LOCK = "once/lock";

export class Holders {
  readonly #world: World;
  readonly #held = new Map<App, Lock>();
  /** Sessions that ended with their node, which their holders cannot know at once. */
  readonly #evicted = new Set<string>();
  /** The session that had the key at each of its indexes. */
  readonly #sessions = new Map<number, string | undefined>();

  constructor(world: World, reference: Reference) {
    this.#world = world;
    reference.onCommitted(({ changes, index }) => {
      const isNodeGone = changes.some(({ table, after }) => table === "nodes" && after === null);
      for (const change of changes) {
        if (change.table === "sessions" && change.after === null && isNodeGone) this.#evicted.add(change.before!.ID);
        if (change.table === "kv" && change.key === LOCK) this.#sessions.set(index, change.after?.Session);
      }
    });
  }

  /** Notes that `lock` has returned. Call the result before the release. */
  acquired(app: App, lock: Lock): () => void {
    const world = this.#world;
    world.trace(`${app.name} holds the lock with ${lock.session} and fence ${lock.fence}`);
    world.fire("lock-held");
    if (this.#sessions.get(Number(lock.fence)) !== lock.session)
      world.found("a fence is its holder's", `${app.name} did not have the lock at index ${lock.fence}`);
    this.#held.set(app, lock);
    const believers = [...this.#held].filter(
      ([{ process }, { lost, session }]) => !process.isPaused && !lost.aborted && !this.#evicted.has(session),
    );
    if (believers.length > 1) world.found("a lock has one holder", believers.map(([{ name }]) => name).join(" and "));
    return () => {
      if (lock.lost.aborted) world.fire("lock-lost");
      world.trace(`${app.name} ${lock.lost.aborted ? "has lost" : "releases"} the lock`);
      this.#held.delete(app);
    };
  }
}

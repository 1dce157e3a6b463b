// Groups the changes of a key that changes all the time, so that they do not bury all others in the list of recent
// changes. The server and the web UI use the same rule.

/** A longer pause between two changes of a key ends a run, the series of its changes that is shown as one group. */
export const PAUSE_MS = 300_000;
/** How many of a run's newest changes are kept when the others are only counted. */
export const RUN_KEPT = 5;

type Side = { readonly Session?: unknown } | null;

/**
 * Sorts changes into runs, which are series of changes to one key without a long pause. Changes must be given newest
 * first. Lock changes, value changes, and creations or deletions form separate runs.
 */
export class Runs<T> {
  readonly #runs = new Map<string, { oldestMs: number; items: T[] }>();

  /** The list that belongs to this change's run. It starts empty, and the caller fills it. */
  of(key: string, before: Side, after: Side, atMs: number): T[] {
    const sort = (before?.Session || "") !== (after?.Session || "") ? "lock" : before && after ? "value" : "life";
    const name = `${sort}/${key}`;
    let run = this.#runs.get(name);
    if (run === undefined || run.oldestMs - atMs > PAUSE_MS)
      this.#runs.set(name, (run = { oldestMs: atMs, items: [] }));
    run.oldestMs = atMs;
    return run.items;
  }
}

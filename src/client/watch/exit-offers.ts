// On some runtimes, a watch's connection keeps the process alive. So idle watches disconnect for a moment now and then,
// and a process with nothing else to do exits. That is an exit offer.
//
// It works only if all such watches disconnect at the same moment. A program may load several releases of the client,
// each with its own timer for that, so the timers meet here. This is all that releases share. It is a set of functions
// without arguments or results, which leaves nothing to rename and nothing to wait for.

/** Disconnects a timer's watches for a moment, if all are idle. */
type ExitOffer = () => void;

/** The offers of all timers in this process whose watches hold it. */
export const exitOffers = (): Set<ExitOffer> =>
  ((globalThis as Record<symbol, Set<ExitOffer>>)[Symbol.for("proconsul.exit")] ??= new Set());

/** These types are those of 0.8.0, and must not follow today's names. */
type OldTimer = Record<"add" | "remove", (watch: object) => void>;
type OldState = { owners: WeakMap<object, Map<string, OldTimer>> } | undefined;

/**
 * A copy of 0.8.0 does not know that set, so an offer joins its timer as if it were one of its watches.
 * @param owner the program's own clock, or else `globalThis`
 * @returns a function that joins, if there is such a copy by then
 */
export function lastReleaseJoiner(owner: object, offer: ExitOffer, isIdle: () => boolean): () => void {
  const timer = (): OldTimer | undefined =>
    (globalThis as Record<symbol, OldState>)[Symbol.for("proconsul.shared.2")]?.owners.get(owner)?.get("lifetimes");
  const isNeeded = (): boolean => exitOffers().has(offer);
  const watch = {
    isNeeded,
    holdsProcess: isNeeded,
    isIdle,
    disconnect: offer,
    resume() {},
    stop: (): void => timer()?.remove(watch),
  };
  return () => timer()?.add(watch);
}

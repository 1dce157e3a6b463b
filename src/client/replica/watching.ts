// Connects a client to the streams and polls that all watches of its process share. Nothing here may refer to a feed,
// because a watch must end when the garbage collector has taken its feed: see `watch.ts`.
import type { ConnectionBudget } from "../budget/budget.ts";
import type { Clock } from "../clock.ts";
import { systemClock } from "../clock.ts";
import { identityOf, processWide } from "../process-wide.ts";
import { CONNECTIONS_MAX, OTHER_WATCHES_MAX, REREADERS_MAX, WATCHES_MAX } from "../retries-and-timeouts.ts";
import type { ReplicaReadOptions, TokenSource, TransportOptions } from "../transport.ts";
import { unrefFetch, unrefSleep } from "../unref.ts";
import { longPolls, type WatchSource } from "../watch/blocking-watch.ts";
import { lifetimes } from "../watch/lifetimes.ts";
import { sharedSource, type SharedWatches } from "../watch/shared-source.ts";
import type { Watching } from "./watch.ts";

/** The options of a client that concern its watches. */
export type WatchingOptions = TransportOptions<TokenSource> & {
  addresses?: unknown;
  watchSource?: WatchSource;
  clock?: Partial<Clock>;
};

/** Returns what the watches of a new client share, and the `background` of their requests. */
export function watchingOf(
  budget: ConnectionBudget,
  clock: Clock,
  given: WatchingOptions,
): Watching & Required<Pick<ReplicaReadOptions, "background">> {
  const { watchSource } = given;
  const isOwnSource = !watchSource || watchSource === longPolls;
  const sleep = clock.sleep === systemClock.sleep ? unrefSleep : clock.sleep;
  const unrefClock = { ...clock, sleep };
  const watches = processWide<SharedWatches>(given, `watches ${identityOf(budget)}`, () => ({
    groups: new Map(),
    withoutConnection: new Set(),
  }));
  // Clients share streams only if the agent cannot tell their requests apart.
  const sender = (): string => {
    const { token, fetch, headers } = given;
    const parts = [token, fetch, watchSource, !given.addresses].map((each) =>
      Object(each) === each ? identityOf(each as object) : each,
    );
    return JSON.stringify([parts, headers && Symbol.iterator in headers ? identityOf(headers) : headers]);
  };
  let holdsProcess = false;
  return {
    source: isOwnSource ? sharedSource(watches, sender, budget.reserve, !watchSource) : watchSource,
    lifetimes: processWide({ clock: given.clock }, "lifetimes", () => lifetimes(unrefClock, given.clock ?? globalThis)),
    clock: unrefClock,
    watched: new Map(),
    most: isOwnSource ? WATCHES_MAX : OTHER_WATCHES_MAX,
    // A program's own timers hold the process anyway.
    holdsProcess: () => (holdsProcess || !isOwnSource) && sleep === unrefSleep,
    isCrowded: () => watches.groups.size > CONNECTIONS_MAX || watches.withoutConnection.size > REREADERS_MAX,
    background: { sleep, fetch: unrefFetch((holds) => (holdsProcess = holds)) },
  };
}

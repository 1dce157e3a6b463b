// Finds out why a service has no instance to call, for the error message. Discovery reads only the healthy instances
// that match its options, so an empty list does not show the cause, and this takes requests of its own. They are made
// only after a call has failed, and the calls of the next seconds share the answer. A pool is the client's list of one
// service's instances.
import type { Clock } from "../clock.ts";
import { within } from "../clock.ts";
import type { ReplicaFeedCore } from "../replica/feed.ts";
import { sharedRead } from "../replica/shared-read.ts";
import { CATCH_UP_MS, REFUSED_AGAIN_MS, RIGHTS_MS } from "../retries-and-timeouts.ts";
import type { ClientError, ReadOptions } from "../transport.ts";
import { segment } from "../transport.ts";
import type { ServiceEntry } from "../types.ts";

/** There is no instance to call. The message begins with `no instance of NAME is known`, and then says why. */
export class NoInstanceError extends Error {
  override readonly name: string = "NoInstanceError";
  /**
   * `not-registered`, `no-tag`, `filtered`, `no-rights`, `unhealthy` or `forbidden-address`. It is `unknown` if the
   * agent did not tell in time. Later versions may add others.
   */
  reason: string = "unknown";
}

/** What a token needs to see an instance. */
export const RIGHTS = ": the token needs service:read and node:read";

/** A reason, and the end of the message. They name no address and no output, because apps may show them to visitors. */
export type Why = readonly [reason: string, text: string];

const UNKNOWN: Why = ["unknown", ""];
const NO_RIGHTS: Why = ["no-rights", RIGHTS];
const NOT_REGISTERED: Why = ["not-registered", ": no such service is registered"];
/** Why a client with a `network` leaves an instance out. */
export const FORBIDDEN: Why = [
  "forbidden-address",
  ": `network` calls no loopback, link-local, metadata or malformed address, so register a private or public one",
];

/** Returns the error for a service, or for a route's targets. Its reason is that of the first. */
export function noInstance(names: readonly string[], whys: readonly Why[]): NoInstanceError {
  const texts = whys.map(([, text], at) => text && (names.length > 1 ? `; ${names[at]}` : "") + text);
  const error = new NoInstanceError(`no instance of ${names.join(" or ")} is known${texts.join("")}`);
  error.reason = (whys[0] ?? UNKNOWN)[0];
  return error;
}

/** Says why one pool is empty. It waits a second at most, and never rejects. */
export type Explain = (signal?: AbortSignal) => Promise<Why>;

/** Returns the `Explain` of a pool. */
export function explainer(
  feed: ReplicaFeedCore<ServiceEntry[]>,
  { now, sleep }: Clock,
  name: string,
  { tag = [], filter, nodeMeta }: ReadOptions & { tag?: string | readonly string[] },
): Explain {
  const reading = sharedRead(now, CATCH_UP_MS);
  const tags = [tag].flat();
  let why = UNKNOWN;
  let askAt = -Infinity;

  const ask = async (signal: AbortSignal): Promise<Why> => {
    const list = async (options?: ReadOptions): Promise<[tagged: ServiceEntry[], all: number, isHidden: boolean]> => {
      const { value, filteredByAcls } = await feed.ask(`health/service/${segment(name)}`, { ...options, signal });
      const all = value as ServiceEntry[];
      const has = ({ Service }: ServiceEntry, wanted: string): unknown =>
        Service.Tags?.some((own) => own.toLowerCase() === wanted.toLowerCase());
      // All callers of a large service fail at once, so they read its list less often.
      askAt = Math.max(askAt, now() + Math.min(all.length * 50, RIGHTS_MS));
      return [all.filter((entry) => tags.every((each) => has(entry, each))), all.length, filteredByAcls];
    };
    const [tagged, all, isHidden] = await list();
    if (isHidden && !tagged.length) return NO_RIGHTS;
    if (!all) {
      // ACLs may hide the service, and a client without a token is not told of hidden rows. But this read then fails
      // with 403, which shows that it lacks the rights.
      if (why !== NOT_REGISTERED) await feed.ask(`config/service-defaults/${segment(name)}`, { signal });
      return NOT_REGISTERED;
    }
    if (!tagged.length) return ["no-tag", `: none has the tag ${tags.join(" and ")}`];
    const [wanted] = filter || nodeMeta ? await list({ filter, nodeMeta }) : [tagged];
    if (!wanted.length) return ["filtered", ": none matches the filter"];
    const failing = wanted.map(({ Checks }) => Checks.find(({ Status }) => Status !== "passing"));
    // If an instance has no failing check, it has just recovered, and there is no cause to name.
    return failing.every(Boolean)
      ? ["unhealthy", `: all have a failing check, such as ${JSON.stringify(failing[0]!.Name.slice(0, 100))}`]
      : UNKNOWN;
  };
  const refresh = (signal?: AbortSignal): Promise<void> =>
    reading.run(async () => {
      askAt = now() + REFUSED_AGAIN_MS;
      why = await within(sleep, CATCH_UP_MS, signal, ask).catch((error: ClientError) =>
        error?.status === 403 ? NO_RIGHTS : UNKNOWN,
      );
    });

  return async (signal) => {
    if (feed.filteredByAcls()) return NO_RIGHTS;
    if (feed.isAway()) return UNKNOWN;
    await reading.after(
      () => !signal?.aborted,
      () => now() >= askAt && refresh(signal),
    );
    return why;
  };
}

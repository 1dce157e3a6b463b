// Several watches in one stream, because a browser opens only six connections to an agent. Each message names its
// watch, and its ID holds the positions of all watches. For a slow reader, at most one message per watch is buffered.
import { fullCodeOf, OperationalError } from "../../types/error.ts";
import { stringifyJson } from "../../util/json.ts";
import { type WatchFeed, type FeedMessage, message, parsePlace, type FeedPosition, placeText } from "./feed.ts";
import { statusOf } from "../error-replies.ts";

/** The placeholder in an ID for a watch that has no position yet. */
const NO_PLACE = "-";

/** One watch of a merged stream. */
export interface NamedWatch {
  readonly name: string;
  open(since: FeedPosition | null, signal: AbortSignal): WatchFeed;
}

/**
 * Yields the messages of all watches as they come. A watch that is refused sends `failed`, and the rest continue.
 * @param signal must be aborted when the feed has ended.
 * @throws OperationalError for an invalid ID, or for a temporary failure before the first message.
 */
export async function* mergedFeed(watches: readonly NamedWatch[], since: string, signal: AbortSignal): WatchFeed {
  const places = placesOf(since, watches.length);
  const ids = places.map((place) => (place === null ? NO_PLACE : placeText(place)));
  const feeds = watches.map((watch, at) => watch.open(places[at] ?? null, signal));
  // `Promise.race` would leave a callback on each quiet watch for every message of a busy one.
  const ready: { at: number; next: ReturnType<WatchFeed["next"]> }[] = [];
  let wake: (() => void) | undefined;
  const pull = (at: number): void => {
    const next = (feeds[at] as WatchFeed).next();
    const settled = (): void => {
      ready.push({ at, next });
      wake?.();
    };
    next.then(settled, settled);
  };
  const untilReady = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  for (const at of feeds.keys()) pull(at);
  const failed = new Set<number>();
  // As in `changeFeed`, a generator for each round keeps no old message. It returns false to end the stream.
  async function* round(isFirst: boolean): AsyncGenerator<FeedMessage, boolean, undefined> {
    if (ready.length === 0) await untilReady();
    const { at, next } = ready.shift() as (typeof ready)[number];
    let own: FeedMessage | void;
    try {
      own = (await next).value;
    } catch (error) {
      own = failure(error, isFirst);
    }
    if (own === undefined || signal.aborted) return false;
    const { event, id, body } = own;
    if (event !== "end") ids[at] = id || NO_PLACE;
    yield message(event, ids.join(","), `"Of":${stringifyJson((watches[at] as NamedWatch).name, false)},${body}`);
    if (event === "end") return false;
    if (event === "failed") failed.add(at);
    else pull(at);
    return true;
  }
  for (let isFirst = true; failed.size < feeds.length; isFirst = false) if (!(yield* round(isFirst))) return;
  yield message("end", "", `"Reason":"every watch of this stream has failed"`);
}

function failure(error: unknown, isFirst: boolean): FeedMessage {
  if (!(error instanceof OperationalError)) throw error;
  const status = statusOf(error);
  const reason = `"Reason":${stringifyJson(error.message, false)}`;
  if ([400, 403, 404, 501].includes(status))
    return message("failed", "", `"Status":${status},${reason},"Code":"${fullCodeOf(error)}"`);
  if (isFirst) throw error;
  return message("end", "", reason);
}

function placesOf(since: string, count: number): (FeedPosition | null)[] {
  const ids = since === "" ? Array.from({ length: count }, () => NO_PLACE) : since.split(",");
  if (ids.length !== count)
    throw new OperationalError(
      "invalid-request",
      "Invalid Last-Event-ID (or ?since): use an ID from a stream with the same watches in the same order",
    );
  return ids.map((id) => (id === NO_PLACE ? null : parsePlace(id)));
}

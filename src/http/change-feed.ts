// What a watch says, as a sequence of messages: first how things are, then each change, nothing missed and nothing twice, every
// message with a place from which a later watch goes on. It is pulled: who reads slowly is told less often, of more at once,
// and nothing is kept for him meanwhile. The waiting is that of blocking queries, so it is the same on every agent.
import { unlessAborted } from "../host/unless-aborted.ts";
import { OperationalError } from "../types/error.ts";
import { stringifyJson } from "../util/json.ts";

/** `compacted`: what changed since the place that was asked for is not known any more; a `state` follows. */
export type FeedEvent = "state" | "change" | "progress" | "compacted" | "end";

/** One message. */
export interface FeedMessage {
  readonly event: FeedEvent;
  /** Names the place; "" where a watch cannot go on from: in the middle of a state. */
  readonly id: string;
  /** All of it as JSON, one line. */
  readonly text: string;
}

/** A watch; returning from it ends what it waits for. */
export type Feed = AsyncGenerator<FeedMessage, void, undefined>;

/** How far a reader has come, and in which history. */
export interface Place {
  readonly identity: string;
  readonly index: number;
}

/** What has changed since a place: JSON of `{ Op, Key, … }` each. Null: that is not known, and all of it must be told. */
export interface FeedStep {
  readonly place: Place;
  readonly rows: readonly string[] | null;
}

/** What is watched. */
export interface Followed {
  /** Since the server that answered last heard of the leader; 0 of the leader itself. */
  readonly lastContactMs: number;
  /** All of it. */
  state(signal: AbortSignal): Promise<FeedStep>;
  /** What changed since, at once. */
  resume(place: Place, signal: AbortSignal): Promise<FeedStep>;
  /** Waits for something to have changed since, or for the time of a sign of life. */
  next(place: Place, signal: AbortSignal): Promise<FeedStep>;
}

/** The row of something that is there. */
export const putRow = (key: string, index: number, value: string): string =>
  `{"Op":"put","Key":${stringifyJson(key, false)},"Index":${index},"Value":${value}}`;

/** The row of something that is there no more. */
export const deleteRow = (key: string, index: number): string =>
  `{"Op":"delete","Key":${stringifyJson(key, false)},"Index":${index}}`;

/** A state is told in parts of about so many characters. */
const PART_CHARS = 256 * 1024;

/** The messages of a watch. @throws OperationalError when not even the first one can be given; later errors are an `end`. */
export async function* changeFeed(followed: Followed, since: Place | null, signal: AbortSignal): Feed {
  let place = since;
  let isFirst = true;
  const asked = <T>(promise: Promise<T>): Promise<T> => unlessAborted(promise, signal);
  while (!signal.aborted) {
    let step: FeedStep;
    let isState = place === null;
    try {
      if (place === null) step = await asked(followed.state(signal));
      else step = await asked(isFirst ? followed.resume(place, signal) : followed.next(place, signal));
      if (step.rows === null && place !== null) {
        yield message("compacted", "", `"Reason":"what has changed since ${place.index} is not known any more"`);
        isState = true;
        step = await asked(followed.state(signal));
      }
    } catch (error) {
      if (signal.aborted) return;
      if (isFirst || !(error instanceof OperationalError)) throw error;
      yield message("end", "", `"Reason":${stringifyJson(error.message, false)}`);
      return;
    }
    isFirst = false;
    ({ place } = step);
    const rows = step.rows ?? [];
    const lastContactMs = Math.round(followed.lastContactMs);
    const contact = lastContactMs === 0 ? "" : `,"LastContact":${lastContactMs}`;
    if (isState) yield* stateParts(place, rows, contact);
    else
      yield at(
        rows.length === 0 ? "progress" : "change",
        place,
        contact + (rows.length === 0 ? "" : `,"Changes":[${rows.join(",")}]`),
      );
  }
}

function* stateParts(place: Place, rows: readonly string[], contact: string): Generator<FeedMessage> {
  for (let from = 0, part = 0; from < rows.length || part === 0; part++) {
    let to = from;
    for (let chars = 0; to < rows.length && chars < PART_CHARS; to++) chars += (rows[to] as string).length;
    const isMore = to < rows.length;
    const body = `"Index":${place.index}${contact},"Part":${part},"More":${isMore},"Changes":[${rows.slice(from, to).join(",")}]`;
    yield message("state", isMore ? "" : placeText(place), body);
    from = to;
  }
}

const at = (event: FeedEvent, place: Place, rest: string): FeedMessage =>
  message(event, placeText(place), `"Index":${place.index}${rest}`);

const message = (event: FeedEvent, id: string, body: string): FeedMessage => ({
  event,
  id,
  text: `{"Event":"${event}","ID":"${id}",${body}}`,
});

/** A place as clients keep it; "" when its history has no name, so that nobody goes on in another one. */
const placeText = ({ identity, index }: Place): string => (identity === "" ? "" : `${index}.${identity}`);

/** The place that a client names. @throws OperationalError */
export function parsePlace(text: string): Place {
  const [, index, identity] = /^(\d{1,16})\.([0-9a-f-]{36}\.\d{1,16})$/.exec(text) ?? [];
  if (index === undefined || identity === undefined || Number(index) > Number.MAX_SAFE_INTEGER)
    throw new OperationalError(
      "invalid-request",
      "Invalid Last-Event-ID (or ?since): it is not one that a watch has given",
    );
  return { identity, index: Number(index) };
}

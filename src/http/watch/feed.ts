// A watch as a sequence of messages: the current state, then each change, with no gaps or duplicates. Messages carry a
// position (`FeedPosition`) from which a later watch can resume. The feed is pull-based: a slow reader gets fewer,
// larger messages, and nothing is buffered for it. It waits with blocking queries, so it works the same on every agent.
import { unlessAborted } from "../../host/unless-aborted.ts";
import { OperationalError } from "../../types/error.ts";
import { stringifyJson } from "../../util/json.ts";

/** `compacted` means that the changes since the requested position are no longer available. A `state` follows. */
export type FeedEvent = "state" | "change" | "progress" | "compacted" | "failed" | "end";

/** One message. */
export interface FeedMessage {
  readonly event: FeedEvent;
  /** The position to resume from, or "" where resuming is impossible, such as partway through a state. */
  readonly id: string;
  /** The whole message as one line of JSON. */
  readonly text: string;
  /** The fields of `text` after the event and the ID. */
  readonly body: string;
}

/** The messages of a watch. Closing the generator ends the watch. */
export type WatchFeed = AsyncGenerator<FeedMessage, void, undefined>;

/** A reader's position: an index, and the identity of the store history that it belongs to. */
export interface FeedPosition {
  readonly identity: string;
  readonly index: number;
  /** Identifies the reader's rights. If they change, the full state must be resent. Absent while ACLs are off. */
  readonly fingerprint?: string | undefined;
}

/** The changes since a position, each as `{ Op, Key, … }` in JSON. `rows` is null if the full state must be resent. */
export interface FeedStep {
  readonly place: FeedPosition;
  readonly rows: readonly string[] | null;
  /** More fields for its message, as JSON with a leading comma. */
  readonly fields?: string;
}

/** The full state. Its rows are made as they are sent. */
export interface WatchFeedState {
  readonly place: FeedPosition;
  readonly batches: AsyncIterable<readonly string[]>;
  /** More fields for its messages, as JSON with a leading comma. */
  readonly fields?: string;
}

/** The data source of a watch. */
export interface WatchedData {
  /** Time since the answering server last heard from the leader, or 0 if it is the leader. */
  readonly lastContactMs: number;
  /** Reads the full state. */
  state(signal: AbortSignal): Promise<WatchFeedState>;
  /** Returns the changes since `place`, without waiting for new ones. */
  resume(place: FeedPosition, signal: AbortSignal): Promise<FeedStep>;
  /** Waits until something changes after `place`, or until a progress message is due. */
  next(place: FeedPosition, signal: AbortSignal): Promise<FeedStep>;
}

/** The row for a created or updated item. */
export const putRow = (key: string, index: number, value: string): string =>
  `{"Op":"put","Key":${stringifyJson(key, false)},"Index":${index},"Value":${value}}`;

/** The row for a deleted item. */
export const deleteRow = (key: string, index: number): string =>
  `{"Op":"delete","Key":${stringifyJson(key, false)},"Index":${index}}`;

/** A state is sent in parts of about this many characters. */
export const PART_CHARS: number = 256 * 1024;

/**
 * Yields the messages of a watch.
 * @throws OperationalError if the first read fails. Later failures produce an `end` message, unless `throwsAll`.
 */
export async function* changeFeed(
  followed: WatchedData,
  since: FeedPosition | null,
  signal: AbortSignal,
  throwsAll = false,
): WatchFeed {
  let place = since;
  let isFirst = true;
  const asked = <T>(promise: Promise<T>): Promise<T> => unlessAborted(promise, signal);
  // A waiting generator keeps its old variables. With one for each round, an idle watch keeps no values.
  async function* round(): WatchFeed {
    const step: FeedStep | null =
      place && (await asked(isFirst ? followed.resume(place, signal) : followed.next(place, signal)));
    if (step?.rows === null)
      yield message("compacted", "", `"Reason":"the changes since ${place!.index} are no longer available"`);
    if (step === null || step.rows === null) {
      const state: WatchFeedState = await asked(followed.state(signal));
      ({ place } = state);
      for await (const part of stateParts(state, contactOf(followed))) {
        isFirst = false;
        yield part;
      }
      return;
    }
    isFirst = false;
    ({ place } = step);
    const changes = step.rows.length === 0 ? "" : `,"Changes":[${step.rows.join(",")}]`;
    yield at(changes === "" ? "progress" : "change", place, contactOf(followed) + (step.fields ?? "") + changes);
  }
  while (!signal.aborted) {
    try {
      yield* round();
    } catch (error) {
      if (signal.aborted) return;
      if (isFirst || throwsAll || !(error instanceof OperationalError)) throw error;
      yield message("end", "", `"Reason":${stringifyJson(error.message, false)}`);
      return;
    }
  }
}

/**
 * Reads a feed's first message now, and returns the whole feed. A generator would keep that message, which can be a
 * large state, for as long as the watch lives.
 */
export async function withFirstRead(feed: WatchFeed, ended: () => void): Promise<WatchFeed> {
  async function read(): ReturnType<WatchFeed["next"]> {
    let next: IteratorResult<FeedMessage, void> | undefined;
    try {
      return (next = await feed.next());
    } finally {
      if (next?.done !== false) ended();
    }
  }
  const unsent = [await read()];
  const whole = {
    next: async () => unsent.pop() ?? read(),
    return() {
      unsent.pop();
      return feed.return().finally(ended);
    },
    throw: (error: unknown) => feed.throw(error).finally(ended),
    [Symbol.asyncIterator]: (): WatchFeed => whole,
  } as WatchFeed;
  return whole;
}

function contactOf({ lastContactMs }: WatchedData): string {
  return Math.round(lastContactMs) === 0 ? "" : `,"LastContact":${Math.round(lastContactMs)}`;
}

async function* stateParts({ place, batches, fields = "" }: WatchFeedState, contact: string): WatchFeed {
  let rows = [] as string[];
  let chars = 0;
  let count = 0;
  const part = (isMore: boolean): FeedMessage => {
    const body = `"Index":${place.index}${contact}${fields},"Part":${count++},"More":${isMore},"Changes":[${rows.join(",")}]`;
    rows = [];
    chars = 0;
    return message("state", isMore ? "" : placeText(place), body);
  };
  for await (const batch of batches)
    for (const row of batch) {
      if (chars >= PART_CHARS) yield part(true);
      rows.push(row);
      chars += row.length;
    }
  yield part(false);
}

const at = (event: FeedEvent, place: FeedPosition, rest: string): FeedMessage =>
  message(event, placeText(place), `"Index":${place.index}${rest}`);

/** Builds a message. */
export const message = (event: FeedEvent, id: string, body: string): FeedMessage => ({
  event,
  id,
  body,
  text: `{"Event":"${event}","ID":"${id}",${body}}`,
});

/**
 * Formats a position for clients. Returns "" if the history has no ID, so a watch cannot resume in the wrong history.
 */
export const placeText = ({ identity, index, fingerprint }: FeedPosition): string =>
  identity === "" ? "" : `${index}.${identity}${fingerprint === undefined ? "" : `.${fingerprint}`}`;

/** Parses a position sent by a client. @throws OperationalError */
export function parsePlace(text: string): FeedPosition {
  const [, index, identity, fingerprint] =
    /^(\d{1,16})\.([0-9a-f-]{36}\.\d{1,16})(?:\.([0-9a-f]{24}))?$/.exec(text) ?? [];
  if (index === undefined || identity === undefined || Number(index) > Number.MAX_SAFE_INTEGER)
    throw new OperationalError(
      "invalid-request",
      "Invalid Last-Event-ID (or ?since): use an ID from an earlier watch event",
    );
  return { identity, index: Number(index), fingerprint };
}

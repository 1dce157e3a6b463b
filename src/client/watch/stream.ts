// One connection, which carries the streams of one watch or of several (docs/watching.md).
import type { Sleep } from "../clock.ts";
import { within } from "../clock.ts";
import { FIRST_MS, SILENT_MS } from "../retries-and-timeouts.ts";
import { ClientError, type Read, readMeta } from "../transport.ts";
import { canUnpack, type ReadPiece } from "./frames.ts";
import { ENDED, type StreamMessage, messagesOf } from "./watch-stream.ts";
import type { ReceivedRows } from "./rows.ts";
import type { SharedWatchTarget } from "./target.ts";

/** A watch, as its streams see it. */
export interface StreamedWatch {
  readonly target: SharedWatchTarget;
  readonly rows: ReceivedRows;
  onAnswer(answer: Read<unknown>): void;
  onError(error: unknown, pauseMs: number): void;
  /** It gets no stream for now, and must poll until its next `onAnswer`. */
  onRefused(): void;
  isPolling(): boolean;
  /** Called when the agent has ended the stream cleanly. True if it may resume without a pause or an error. */
  readonly mayResume: () => boolean;
}

/** One connection. */
export interface WatchConnection {
  /** Those that its request names. */
  readonly named: readonly StreamedWatch[];
  /** Those of them that still listen. */
  readonly members: Set<StreamedWatch>;
  /** Those of them that it has not brought up to date yet. */
  readonly loading: Set<StreamedWatch>;
  readonly over: AbortController;
}

/**
 * Opens the stream, and hands its messages to its members. Resolves if it should be opened again at once.
 * @param onMessage gets the member, if the message refuses one
 * @param onProgress is called while a long message arrives
 * @throws why it has ended
 */
export async function runStream(
  { named, members, loading, over }: WatchConnection,
  sleep: Sleep,
  onMessage: (refused?: StreamedWatch) => void,
  onProgress: () => void,
): Promise<void> {
  const inTime = <T>(task: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    within(sleep, loading.size ? FIRST_MS : SILENT_MS, over.signal, task);
  const places = placesByName(named);
  const { headers, body } = await inTime((signal) => request(named, [...places.keys()], signal));
  const reader = body?.getReader();
  const meta = { ...readMeta(headers), knownLeader: true };
  const tell = (member: StreamedWatch, message: Partial<StreamMessage>): void => {
    const answer = member.rows.apply(message);
    if (!answer) return;
    loading.delete(member);
    member.onAnswer({ ...meta, ...answer, lastContactMs: message.LastContact ?? 0 });
  };
  /** The pieces since the last message, and the long messages since the last one for a loading member. */
  let pieces = 0;
  let overtakes = 0;
  // A member may wait behind one message of each other. Beyond that its query hangs, however busy the stream is.
  const progressed = (): void => {
    if (overtakes < named.length) for (const { target } of loading) target.onProgress?.();
  };
  const read: ReadPiece = () => {
    if (pieces++) {
      onProgress();
      progressed();
    }
    return inTime(() => reader!.read());
  };
  try {
    if (!reader || !headers.get("Content-Type")?.startsWith("text/event-stream"))
      throw new ClientError(200, "the reply is not a stream");
    for await (const message of messagesOf(read)) {
      over.signal.throwIfAborted();
      const { Event, Of = "", LastContact } = message;
      named[0]!.target.noteLag?.(LastContact);
      const place = named.length === 1 && Event ? 0 : (places.get(Of) ?? -1);
      const member = named[place];
      if (loading.has(member!)) {
        overtakes = 0;
        progressed();
      } else if (pieces > 1) overtakes++;
      pieces = 0;
      // The token may have been replaced. If it has not, the next stream refuses this watch from the start.
      if (message.Status === 403 && members.has(member!) && !loading.has(member!)) return;
      onMessage(Event === "failed" && members.has(member!) ? member : undefined);
      if (Event === "end") throw new Error(message.Reason);
      if (!member) {
        for (const each of members) if (!loading.has(each)) tell(each, { LastContact });
      } else if (members.has(member)) tell(member, message);
    }
    if (loading.size || ![...members].every((each) => each.mayResume())) throw new Error(ENDED);
  } finally {
    // An error means that the connection is already closed.
    reader?.cancel().catch(() => {});
  }
}

/**
 * Maps each watch's name to its position. An agent wants different names in one stream, so equal ones get a parameter
 * that it ignores.
 */
function placesByName(members: readonly StreamedWatch[]): Map<string, number> {
  const places = new Map<string, number>();
  for (const [place, { target }] of members.entries()) {
    const { name } = target;
    places.set(places.has(name) ? `${name}${name.includes("?") ? "&" : "?"}_=${place}` : name, place);
  }
  return places;
}

function request(members: readonly StreamedWatch[], of: string[], signal: AbortSignal): Promise<Response> {
  const [first] = members as [StreamedWatch];
  const gzip = canUnpack();
  if (members.length === 1) return first.target.stream!(first.rows.since, signal, gzip);
  let lastRest: string | undefined;
  const ids = members.map(({ rows: { since } }) => {
    if (!since) return "-";
    const [index, rest] = since.split(/\.(.*)/);
    // The agent completes an index from the ID before it.
    if (rest === lastRest) return index;
    lastRest = rest;
    return since;
  });
  const reload = members.flatMap(({ target }) => target.reload ?? []);
  return first.target.streamAll({ compact: true, of, since: lastRest && ids.join(), gzip }, { signal, reload });
}

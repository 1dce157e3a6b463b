// Follows several feeds over one connection (docs/watching.md), because a browser allows only six to an agent.
import { canUnpack } from "../../src/client/watch/frames.ts";
import { type StreamMessage, messagesOf } from "../../src/client/watch/watch-stream.ts";
import { ClientError } from "../../src/client/transport.ts";
import { agent, api, isRefusal } from "./agent.ts";
import { heardMs, lostSince, pause, report } from "./connection.ts";
import { type PageFeed, type FeedChange, REFUSED_RETRY_MS, RETRY_MS, type StateFields } from "./feed.ts";

/** The server sends something about every 25 s. */
const SILENT_MS = 45_000;
/** If the agent answers other requests but sends nothing here for this long, a proxy is buffering the stream. */
const FIRST_MS = 20_000;
const NO_ID = "-";

type NamedMessage = Partial<Omit<StreamMessage, "Event">> &
  StateFields & { Event?: string; Of?: string; Status?: number; Code?: string };

let hasWorked = false;

/** Reconnects until `stop` aborts. Returns earlier only if streams cannot be used. */
export async function stream(feeds: readonly PageFeed<unknown>[], stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const silence = new AbortController();
    try {
      // A proxy may hold a stream back, so the states come in an ordinary reply first.
      if ((await read(feeds, stop, silence, true)) || (await read(feeds, stop, silence, false))) {
        silence.abort();
        // The agent has answered, so this is no outage. Asking a Worker again would keep waking it.
        await (agent.value?.Sleeps ? new Promise(() => {}) : pause(REFUSED_RETRY_MS));
        continue;
      }
    } catch (error) {
      if (stop.aborted) return;
      const isBuffered = !hasWorked && silence.signal.aborted && lostSince.value === null && !agent.value?.Sleeps;
      if (isRefusal(error) || isBuffered) return report(stream, false);
      for (const feed of feeds) feed.fail(error);
    } finally {
      silence.abort();
    }
    if (stop.aborted) return;
    report(stream, true);
    await pause(RETRY_MS);
  }
}

/** Resolves with true if every watch was refused, as they are for an unknown token. */
async function read(
  feeds: readonly PageFeed<unknown>[],
  stop: AbortSignal,
  silence: AbortController,
  once: boolean,
): Promise<boolean> {
  let timer = setTimeout(() => silence.abort(), FIRST_MS);
  const names = feeds.map(({ source }) => source.of ?? "");
  const { body } = await api.send({
    method: "GET",
    path: "watch",
    // Stale reads keep the page working without a leader.
    query: {
      of: names,
      once,
      gzip: canUnpack(),
      since: feeds.map(({ id }) => id || NO_ID).join(),
      stale: !agent.value?.Sleeps,
    },
    options: { signal: AbortSignal.any([stop, silence.signal]) },
  });
  const reader = body!.getReader();
  const next = (): Promise<ReadableStreamReadResult<Uint8Array>> => {
    clearTimeout(timer);
    timer = setTimeout(() => silence.abort(), hasWorked ? SILENT_MS : FIRST_MS);
    return reader.read();
  };
  const parts: FeedChange<unknown>[][][] = [];
  const unheard = new Set(feeds);
  let refused = 0;
  for await (const message of messagesOf(next) as AsyncIterable<NamedMessage>) {
    const { Event, ID = "", Of = "", Part, More, Changes = [], Status = 0, Reason = "" } = message;
    hasWorked ||= !once;
    if (stop.aborted) break;
    if (Event === "end") throw new Error(Reason);
    const at = names.indexOf(Of);
    const feed = feeds[at];
    if (feed === undefined) continue;
    feed.id = ID.split(",")[at] ?? "";
    if (once || Changes.length > 0) heardMs.value = Date.now();
    if (Part === 0) parts[at] = [];
    if (Event === "state") parts[at]?.push(Changes);
    if (More || Event === "compacted") continue;
    if (Event === "state") feed.receive(parts[at]?.splice(0).flat() ?? [], message);
    else if (Event === "change") feed.receive(Changes);
    else if (Event === "failed") {
      const [code, subcode] = message.Code?.split("/") ?? [];
      feed.fail(Object.assign(new ClientError(Status, Reason), { code, subcode }));
    }
    // The page is current again only once every feed has caught up.
    if (unheard.delete(feed) && unheard.size === 0) report(stream, false);
    if (Event === "failed" && ++refused === feeds.length) break;
  }
  clearTimeout(timer);
  return refused === feeds.length;
}

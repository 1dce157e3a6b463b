// A watch as server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html).
import type { WatchFeed, FeedEvent, FeedMessage } from "./feed.ts";
import type { StreamEncoder } from "./packed.ts";
import { endlessReply, type Reply } from "../reply.ts";

type Chunk = Uint8Array<ArrayBuffer>;

/** The content type of an event stream. */
export const EVENT_STREAM = "text/event-stream";
/** Stops proxies from caching, transforming or buffering the stream. */
const HEADERS: readonly string[] = [
  "Content-Type",
  EVENT_STREAM,
  "Cache-Control",
  "no-cache, no-transform",
  "X-Accel-Buffering",
  "no",
];

const STOPPING = '{"Event":"end","ID":"","Reason":"the agent is stopping","Code":"shutting-down"}';

/** The feed behind each stream body, for `feedOf`. */
const feeds = new WeakMap<object, WatchFeed>();

/** One message in wire format. */
export const eventText = ({ event, id, text }: Omit<FeedMessage, "body">): string =>
  `event: ${event}\n${id === "" ? "" : `id: ${id}\n`}data: ${text}\n\n`;

/** The same from the message's JSON. The event name and ID are its first two fields. */
export function eventOf(message: string): string {
  const [, event = "", id = ""] = /^\{"Event":"(\w*)","ID":"([^"]*)"/.exec(message) ?? [];
  return eventText({ event: event as FeedEvent, id, text: message });
}

/** Streams a feed as a reply. A message is pulled only after the client has read the previous one. */
export function eventStream(feed: WatchFeed, encode: StreamEncoder, gone: () => void): Reply {
  const body = new ReadableStream<Chunk>(
    {
      async pull(controller) {
        try {
          const { done, value } = await feed.next();
          if (done === true) controller.close();
          else controller.enqueue(await encode(eventText(value)));
        } catch (error) {
          controller.error(error);
        }
      },
      cancel: gone,
    },
    { highWaterMark: 0 },
  );
  feeds.set(body, feed);
  return endlessReply(HEADERS, body, eventOf(STOPPING));
}

/** The feed behind a watch reply, for use over another transport. The caller must not also read the body. */
export function feedOf({ body }: Reply): WatchFeed | null {
  return body instanceof ReadableStream ? (feeds.get(body) ?? null) : null;
}

// /v1/watch?once: brings each watch up to date in an ordinary reply. Any HTTP client can get that compressed.
import type { WatchFeed } from "./feed.ts";
import { eventText } from "./sse.ts";
import { type Reply, textReply } from "../reply.ts";

/** Bounds the reply's memory. A reader gets the rest by resuming from the last ID. */
const CHARS_MAX = 16 * 1024 * 1024;
const HEAD = /^"Of":("(?:[^"\\]|\\.)*"),([^[]*)/;

/** Collects the messages of a stream until each of its watches has caught up or failed. */
export async function caughtUp(feed: WatchFeed, watches: number): Promise<Reply> {
  const done = new Set<string>();
  let text = "";
  for await (const message of feed) {
    text += eventText(message);
    const [, name = "", fields = ""] = HEAD.exec(message.body) ?? [];
    if (name !== "" && message.event !== "compacted" && !fields.includes('"More":true')) done.add(name);
    if (done.size === watches || text.length > CHARS_MAX) break;
  }
  return textReply(200, text, ["Cache-Control", "no-store"]);
}

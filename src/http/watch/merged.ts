// /v1/watch?of=: the format for a few watches in one stream (docs/watching.md), because a browser opens only six
// connections to an agent. Each message names its watch, and its ID lists the positions of all watches. So the last ID
// alone resumes the whole stream, which is what `EventSource` sends when it reconnects.
import { ERROR_HEADER, OperationalError } from "../../types/error.ts";
import { decodeTail } from "../canonical-path.ts";
import type { Context } from "../handler-context.ts";
import { QueryString } from "../query-string.ts";
import { type Reply, textReply } from "../reply.ts";
import { message, parsePlace, placeText } from "./feed.ts";
import { invalidParam, openStream, outerParams } from "./member.ts";
import type { StreamFormat, WatchRefusal } from "./multiplexer.ts";
import { caughtUp } from "./once.ts";
import { encodingFor } from "./packed.ts";
import { eventStream } from "./sse.ts";

const WATCH_PATH = "/v1/watch/";
const WATCHES_MAX = 16;
/** The placeholder in an ID for a watch that has no position yet. */
const NO_PLACE = "-";
/** A watch that gets one of these statuses at its start sends `failed`. Any other error ends the stream. */
const FAILS_ALONE: readonly number[] = [400, 403, 404, 501];

const MERGED: StreamFormat = {
  sharesProgress: false,
  endsStream: ({ status }, { told }) => told !== "new" || !FAILS_ALONE.includes(status),
  encode: ({ event, body }, of, marks) => message(event, marks.map(({ id }) => id || NO_PLACE).join(), `${of},${body}`),
};

/** The route of a watch, as far as this file needs it. */
export interface FoundWatch {
  /** The part of the path that the route takes as its argument, such as the key; "" if it takes none. */
  readonly tail: string;
  /** @throws OperationalError if the route would refuse the parameters of `c`. */
  check(c: Context): void;
}

/**
 * Replies with the stream. It waits for the first message, so that an early outage becomes an ordinary HTTP error.
 * @param find looks up the route of a decoded path
 * @throws OperationalError if the request, or any watch in it, is invalid.
 */
export async function mergedReply(c: Context, find: (path: string) => FoundWatch | undefined): Promise<Reply> {
  const { query, request } = c;
  const encode = encodingFor(c);
  const names = query.all("of");
  if (names.length === 0 || names.length > WATCHES_MAX || new Set(names).size < names.length)
    throw invalidParam(`of: name 1 to ${WATCHES_MAX} different watches, such as ?of=health/state/any&of=kv/config/`);
  const targets = new Map(names.map((name) => [name, checkedTarget(c, name, find)]));
  const stream = openStream(c, {
    format: MERGED,
    names,
    ids: idsOf(query.get("since") ?? request.header("last-event-id") ?? "", names.length),
    readsAlike: false,
    targetOf: (name) => targets.get(name)!,
  });
  await stream.ready();
  const { ending } = stream;
  if (ending !== undefined) {
    stream.close();
    return refusalReply(ending);
  }
  if (query.has("once")) return caughtUp(stream.feed(), names.length);
  return eventStream(stream.feed(), encode, () => stream.close());
}

/** The target that requests a watch on its own. @param name what follows /v1/watch/ in it, such as `kv/a?stale` */
function checkedTarget(c: Context, name: string, find: (path: string) => FoundWatch | undefined): string {
  const [encoded = ""] = name.split("?", 1);
  const own = new QueryString(name.slice(encoded.length + 1));
  const path = WATCH_PATH + decodeTail(encoded);
  const watch = find(path);
  if (watch === undefined) throw invalidParam(`of: ${JSON.stringify(encoded)} is not a path below ${WATCH_PATH}`);
  for (const shared of ["token", "since"])
    if (own.has(shared)) throw invalidParam(`of: give ${shared} once, for the whole stream`);
  const { tail } = watch;
  const params = [own.text, outerParams(c), path.endsWith("/") ? "recurse" : ""].filter(Boolean).join("&");
  watch.check(c.nested(new QueryString(params), tail));
  return path.slice(0, path.length - tail.length) + encodeTail(tail) + (params === "" ? "" : `?${params}`);
}

/**
 * In this format a name means its key literally, but the API rewrites a path such as `a//b` or `a/../b`. With encoded
 * slashes, it does not. Other keys keep their slashes, so that the audit log shows them as usual.
 */
function encodeTail(tail: string): string {
  if (tail === "." || tail === "..") throw invalidParam(`of: no URL can name ${JSON.stringify(tail)}`);
  const encoded = encodeURIComponent(tail);
  return /\/(?:\/|\.\.?(?:\/|$))/.test(`/${tail}`) ? encoded : encoded.replaceAll("%2F", "/");
}

/** Reads the ID of a stream, and returns the ID of each watch, or "". */
function idsOf(since: string, count: number): string[] {
  if (since === "") return [];
  const ids = since.split(",");
  if (ids.length !== count)
    throw new OperationalError(
      "invalid-request",
      "Invalid Last-Event-ID (or ?since): use an ID from a stream with the same watches in the same order",
    );
  return ids.map((id) => (id === NO_PLACE ? "" : placeText(parsePlace(id))));
}

const refusalReply = ({ status, reason, code, retryAfter }: WatchRefusal): Reply =>
  textReply(status, reason, [
    ...(code ? [ERROR_HEADER, code] : []),
    ...(retryAfter ? ["Retry-After", retryAfter] : []),
  ]);

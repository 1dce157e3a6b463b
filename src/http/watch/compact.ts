// /v1/watch?compact: the format for up to 256 watches in one stream (../DESIGN.md). A message carries only the ID of
// its own watch, and one `progress` stands for all. So unlike in merged.ts, more watches make no message larger, and
// add no messages while nothing changes.
import { COMPACT_WATCHES_MAX } from "../../endpoint/kv-feed.ts";
import { OperationalError } from "../../types/error.ts";
import { canonicalTarget, collapsedTarget } from "../canonical-path.ts";
import type { Context } from "../handler-context.ts";
import { QueryString } from "../query-string.ts";
import type { Reply } from "../reply.ts";
import { message, parsePlace } from "./feed.ts";
import { invalidParam, openStream, outerParams } from "./member.ts";
import type { Multiplexer, StreamFormat, WatchRefusal } from "./multiplexer.ts";
import { caughtUp } from "./once.ts";
import { encodingFor } from "./packed.ts";
import { eventStream } from "./sse.ts";

/** Limits the watches' URLs together. Each has its own copy of the outer parameters. */
const CHARS_MAX = 64 * 1024;
const ONLY_OUTER: readonly string[] = ["token", "since", "dc", "datacenter", "stale", "consistent", "max_stale"];

/** True if asking again would not help. */
const isLasting = ({ status, isOwnFault = false }: WatchRefusal): boolean =>
  isOwnFault || (status < 500 && status !== 429) || status === 501;

const COMPACT: StreamFormat = {
  sharesProgress: true,
  endsStream: (refusal, { told }) => told !== "new" && !isLasting(refusal),
  encode: (own, of) => (own.event === "end" ? own : message(own.event, own.id, `${of},${own.body}`)),
};

const streams = new WeakMap<object, Multiplexer>();

/** The stream behind a reply, for use over another transport. The caller must not also read the body. */
export const compactStreamOf = ({ body }: Reply): Multiplexer | undefined => streams.get(body as object);

/** @throws OperationalError if the request as a whole is invalid. An error of one watch becomes a message. */
export function compactReply(c: Context, isWatch: (path: string) => boolean): Reply | Promise<Reply> {
  const { agent, query } = c;
  const names = query.all("of");
  if (names.length === 0 || names.length > COMPACT_WATCHES_MAX || new Set(names).size < names.length)
    throw invalidParam(`of: name 1 to ${COMPACT_WATCHES_MAX} different watches, such as ?of=kv/a&of=health/state/any`);
  const outer = outerParams(c);
  if (names.reduce((chars, name) => chars + name.length + outer.length, 0) > CHARS_MAX)
    throw new OperationalError("invalid-request", "The URL is too long: use several streams", { status: 414 });
  const stream = openStream(c, {
    format: COMPACT,
    names,
    ids: idsOf(query.get("since") ?? "", names.length),
    readsAlike: true,
    targetOf(name) {
      const target = canonicalTarget(`/v1/watch/${name}`, agent.config.disableHttpUnprintableCharFilter);
      return withOuter(collapsedTarget(target) ?? target, outer, isWatch);
    },
  });
  if (query.has("once")) return caughtUp(stream.feed(), names.length);
  const reply = eventStream(stream.feed(), encodingFor(c), () => stream.close());
  streams.set(reply.body as object, stream);
  return reply;
}

function withOuter(target: string, outer: string, isWatch: (path: string) => boolean): string {
  const [path = ""] = target.split("?", 1);
  if (!isWatch(path)) throw invalidParam(`of: ${JSON.stringify(path)} is not the path of a watch`);
  const own = new QueryString(target.slice(path.length + 1));
  for (const name of ONLY_OUTER) if (own.has(name)) throw invalidParam(`of: give ${name} once, for the whole stream`);
  return outer === "" ? target : `${target}${path === target ? "?" : "&"}${outer}`;
}

/**
 * Reads `since`, and returns the whole ID of each watch, or "" for `-`. An entry may be a bare index, which takes the
 * rest from the last whole ID before it: `7.abc.0,9` means `7.abc.0,9.abc.0`.
 */
function idsOf(since: string, count: number): string[] {
  if (since === "") return [];
  const entries = since.split(",", count + 1);
  if (entries.length !== count) throw invalidParam("since: give one entry for each watch, with - for none");
  let rest = "";
  return entries.map((entry) => {
    if (entry === "-") return "";
    const dot = entry.indexOf(".");
    if (dot >= 0) rest = entry.slice(dot);
    const id = dot >= 0 ? entry : entry + rest;
    parsePlace(id);
    return id;
  });
}

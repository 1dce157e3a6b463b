// /v1/watch?compact: reads the request for a stream of many watches, and replies with it. See docs/watching.md.
import { COMPACT_WATCHES_MAX } from "../../endpoint/kv-feed.ts";
import { OperationalError } from "../../types/error.ts";
import { canonicalTarget, collapsedTarget } from "../canonical-path.ts";
import type { Context } from "../handler-context.ts";
import { QueryString } from "../query-string.ts";
import type { Reply } from "../reply.ts";
import { tokenOf } from "../request-token.ts";
import { CompactStream } from "./compact-stream.ts";
import { parsePlace } from "./feed.ts";
import { JointWait } from "./joint-wait.ts";
import { MemberRequest, type Membership } from "./member.ts";
import { caughtUp } from "./once.ts";
import { answerRoom, countWatches } from "./room.ts";
import { encodingFor } from "./packed.ts";
import { eventStream } from "./sse.ts";

/** Limits the watches' URLs together. Each has its own copy of the outer parameters. */
const CHARS_MAX = 64 * 1024;
/** The outer parameters that the watches do not inherit. */
const OF_STREAM: ReadonlySet<string> = new Set(["of", "since", "compact", "once", "gzip", "token"]);
const ONLY_OUTER: readonly string[] = ["token", "since", "dc", "datacenter", "stale", "consistent", "max_stale"];

const streams = new WeakMap<object, CompactStream>();

/** The stream behind a reply, for use over another transport. The caller must not also read the body. */
export const compactStreamOf = ({ body }: Reply): CompactStream | undefined => streams.get(body as object);

const invalid = (why: string): OperationalError =>
  new OperationalError("invalid-request", `Invalid query parameter: ${why}`);

/** @throws OperationalError if the request as a whole is invalid. An error of one watch becomes a message. */
export function compactReply(c: Context, isWatch: (path: string) => boolean): Reply | Promise<Reply> {
  const { agent, query, request } = c;
  const names = query.all("of");
  if (names.length === 0 || names.length > COMPACT_WATCHES_MAX || new Set(names).size < names.length)
    throw invalid(`of: name 1 to ${COMPACT_WATCHES_MAX} different watches, such as ?of=kv/a&of=health/state/any`);
  const outer = query.pairs
    .filter(([name]) => !OF_STREAM.has(name))
    .map((pair) => pair.map(encodeURIComponent).join("="))
    .join("&");
  if (names.reduce((chars, name) => chars + name.length + outer.length, 0) > CHARS_MAX)
    throw new OperationalError("invalid-request", "The URL is too long: use several streams", { status: 414 });
  const ids = idsOf(query.get("since") ?? "", names.length);
  // Some runtimes forget a request's address and headers once it has its reply.
  const shared: Membership = {
    api: c.api,
    remoteAddress: request.remoteAddress,
    headers: new Map([
      ["x-consul-token", tokenOf(request, query) || null],
      ["user-agent", request.header("user-agent")],
      ["host", request.header("host")],
    ]),
    route: agent.route,
    joint: new JointWait(agent, c.datacenter, names.length),
    room: answerRoom(agent),
    targetOf(name) {
      const target = canonicalTarget(`/v1/watch/${name}`, agent.config.disableHttpUnprintableCharFilter);
      return withOuter(collapsedTarget(target) ?? target, outer, isWatch);
    },
  };
  const members = names.map((name) => new MemberRequest(name, shared));
  const uncount = countWatches(
    agent,
    shared.remoteAddress,
    shared.headers.get("x-consul-token"),
    members.map(({ target }) => target),
  );
  let forget: (() => void) | undefined = undefined;
  const stream = new CompactStream(agent.timers, members, ids, () => {
    forget?.();
    uncount();
    shared.joint.close();
  });
  forget = request.onGone(() => stream.close());
  if (query.has("once")) return caughtUp(stream.feed(), names.length);
  const reply = eventStream(stream.feed(), encodingFor(c), () => stream.close());
  streams.set(reply.body as object, stream);
  return reply;
}

function withOuter(target: string, outer: string, isWatch: (path: string) => boolean): string {
  const [path = ""] = target.split("?", 1);
  if (!isWatch(path)) throw invalid(`of: ${JSON.stringify(path)} is not the path of a watch`);
  const own = new QueryString(target.slice(path.length + 1));
  for (const name of ONLY_OUTER) if (own.has(name)) throw invalid(`of: give ${name} once, for the whole stream`);
  return outer === "" ? target : `${target}${path === target ? "?" : "&"}${outer}`;
}

/** The whole ID of each watch, or "". A bare index takes the rest from the last whole ID before it. */
function idsOf(since: string, count: number): string[] {
  if (since === "") return [];
  const entries = since.split(",", count + 1);
  if (entries.length !== count) throw invalid("since: give one entry for each watch, with - for none");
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

// /v1/event: https://developer.hashicorp.com/consul/api-docs/event.
import { eventFire, eventList, PAYLOAD_BYTES_MAX } from "../../agent/actions/events.ts";
import { compilePattern, loadPatterns } from "../../filter/regex.ts";
import { OperationalError } from "../../types/error.ts";
import { uuid } from "../../util/bytes.ts";
import type { Context } from "../handler-context.ts";
import { type Reply, SharedReply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";
import { localWaitOf, parseIndex } from "../blocking-and-consistency.ts";

export const eventRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/event/fire/*",
    tail: "name",
    params: ["node", "service", "tag"],
    summary: "Fires an event to all agents of the datacenter",
    handle: fire,
  },
  {
    method: "GET",
    path: "/v1/event/list",
    params: ["name", "index", "wait"],
    summary: "Lists the newest events this agent has seen",
    handle: list,
  },
];

async function fire(c: Context): Promise<Reply> {
  const { query } = c;
  const Name = c.requireTail("Missing name");
  const NodeFilter = query.get("node") ?? "";
  const ServiceFilter = query.get("service") ?? "";
  const TagFilter = query.get("tag") ?? "";
  if (NodeFilter + ServiceFilter + TagFilter !== "") await loadPatterns();
  for (const [what, pattern] of [
    ["node", NodeFilter],
    ["service", ServiceFilter],
    ["tag", TagFilter],
  ] as const)
    checkPattern(what, pattern);
  if (TagFilter !== "" && ServiceFilter === "")
    throw new OperationalError("refused", "Cannot provide tag filter without service filter");
  const payload = await c.body(PAYLOAD_BYTES_MAX);
  const event = {
    ID: uuid(c.agent.platform.random(16)),
    Name,
    Payload: payload.length === 0 ? null : payload,
    NodeFilter,
    ServiceFilter,
    TagFilter,
    Version: 1,
  };
  await c.act(eventFire, event);
  return c.reply({ ...event, LTime: 0 });
}

function checkPattern(what: string, pattern: string): void {
  if (pattern === "") return;
  try {
    compilePattern(pattern);
  } catch (error) {
    throw new OperationalError("refused", `Invalid ${what} filter: ${(error as Error).message}`);
  }
}

/** The reply with all events, until there is a new one. */
const wholeLists = new WeakMap<object, Reply>();

/**
 * The event index is not monotonic, so the request blocks while the index equals `?index`. The `node`, `service` and
 * `tag` parameters are ignored. Consul ignores them too, although it documents them as filters.
 */
async function list(c: Context): Promise<Reply> {
  const index = c.query.get("index") ?? "";
  // Parse the index only to validate it. It has 64 bits, so it is compared as text.
  parseIndex(index);
  const events = await c.act(eventList, { name: c.query.get("name") ?? "", index }, localWaitOf(c));
  const isWhole = !c.query.get("name") && !c.query.has("pretty") && events.isFiltered !== true;
  const kept = isWhole ? wholeLists.get(events.rows) : undefined;
  if (kept !== undefined) return kept;
  // With bytes in it, the list could not go to the engine's own encoder, which is much faster.
  const rows = events.rows.map((event) => ({ ...event, Payload: event.Payload?.toBase64() ?? null }));
  let reply = c.reply(rows, 200, ["X-Consul-Index", events.index, ...c.filterHeaders(events)]);
  if (isWhole && typeof reply.body === "string") wholeLists.set(events.rows, (reply = new SharedReply(reply)));
  return reply;
}

// Watches as change streams: /v1/watch/<path> follows the read at /v1/<path>. See docs/watching.md. Consul has no
// equivalent: its clients repeat a blocking query, receive everything on each change, and must infer deletions.
import { catalogNodes, catalogServices } from "../endpoint/catalog.ts";
import { noToken, type QueryEndpoint } from "../endpoint/endpoint.ts";
import { federationGet, federationIdentify } from "../endpoint/federation.ts";
import { healthService, healthShape } from "../endpoint/health.ts";
import { kvSince } from "../endpoint/kv-feed.ts";
import type { Answer, QueryOptions } from "../rpc/answer.ts";
import { onAbort } from "../rpc/request.ts";
import { identityOf, type KVChange } from "../state/kv-since.ts";
import type { InstanceHealth } from "../state/read.ts";
import { OperationalError } from "../types/error.ts";
import type { Node } from "../types/records.ts";
import { stringifyJson } from "../util/json.ts";
import { changeFeed, deleteRow, type FeedStep, type Followed, parsePlace, type Place, putRow } from "./change-feed.ts";
import type { Context } from "./context.ts";
import { eventStream } from "./event-stream.ts";
import { healthArgs } from "./health.ts";
import { checkKey, entryJson } from "./kv.ts";
import { narrowingOf } from "./narrowing.ts";
import type { Reply } from "./reply.ts";
import type { RouteRow } from "./route-table.ts";
import { instancesSeenFrom, nodesSeenFrom } from "./wan-addresses.ts";

/** How often an idle stream sends a progress message. Up to 1/16 is added as jitter. */
const PROGRESS_MS = 25_000;
const PARAMS: readonly string[] = ["since", "stale", "consistent", "max_stale"];
const NARROWING: readonly string[] = ["filter", "node-meta"];
/** Read parameters that do not apply to streams, each with the reason. */
const REFUSED: readonly (readonly [string, string])[] = [
  ["index", "a stream resumes from ?since or Last-Event-ID"],
  ["near", "a stream has no order"],
  ["keys", "a stream always sends whole entries"],
  ["raw", "a stream always sends whole entries"],
];

/** The watch routes. */
export const watchRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/watch/kv/*",
    tail: "key",
    params: ["recurse", ...PARAMS],
    summary: "Streams a key, or the keys below a prefix, followed by every change; not in Consul",
    handle: watchKeys,
  },
  {
    method: "GET",
    path: "/v1/watch/health/service/*",
    tail: "service",
    params: ["passing", "tag", ...NARROWING, ...PARAMS],
    summary: "Streams the instances of a service with their checks, followed by every change; not in Consul",
    handle: (c) => streamed(c, instancesOf(c)),
  },
  {
    method: "GET",
    path: "/v1/watch/catalog/nodes",
    params: [...NARROWING, ...PARAMS],
    summary: "Streams the nodes, followed by every change; not in Consul",
    handle: (c) => streamed(c, nodesOf(c)),
  },
  {
    method: "GET",
    path: "/v1/watch/catalog/services",
    params: [...NARROWING, ...PARAMS],
    summary: "Streams the names of services with their tags, followed by every change; not in Consul",
    handle: (c) => streamed(c, servicesOf(c)),
  },
];

/** Waits for the first message before replying, so that an early failure becomes an ordinary HTTP error. */
async function streamed(c: Context, followed: Followed): Promise<Reply> {
  const { query, request } = c;
  for (const [name, why] of REFUSED)
    if (query.has(name)) throw new OperationalError("invalid-request", `Invalid query parameter: ${name}: ${why}`);
  const since = query.get("since") ?? request.header("last-event-id") ?? "";
  const over = new AbortController();
  const feed = changeFeed(followed, since === "" ? null : parsePlace(since), over.signal);
  const forget = request.onGone(() => over.abort());
  const first = await feed.next();
  const rest = (async function* whole() {
    try {
      if (first.done !== true) yield first.value;
      yield* feed;
    } finally {
      forget();
      over.abort();
    }
  })();
  return eventStream(rest, () => over.abort());
}

/** Runs queries in the request's consistency mode. With an index, blocks at most until a progress message is due. */
class Querier {
  readonly #context: Context;
  readonly #options: Pick<QueryOptions, "consistency" | "maxStaleMs">;
  /** The last contact of the most recent answer. */
  lastContactMs = 0;
  /** Identifies the rights that the most recent answer was filtered for. */
  #fingerprint: string | undefined;

  /** @throws OperationalError */
  constructor(c: Context) {
    this.#context = c;
    const { consistency, maxStaleMs } = c.queryOptions();
    this.#options = maxStaleMs === undefined ? { consistency } : { consistency, maxStaleMs };
  }

  async ask<A, R>(endpoint: QueryEndpoint<A, R>, args: A, index: number, signal: AbortSignal): Promise<Answer<R>> {
    const read = {
      ...this.#options,
      index,
      waitMs: PROGRESS_MS,
      fingerprint: this.#fingerprint,
      onGone: onAbort(signal),
    };
    const answer = await this.#context.ask(endpoint, args, read);
    this.lastContactMs = answer.lastContactMs;
    if (endpoint.needs !== noToken) this.#fingerprint = answer.shared.fingerprint;
    return answer;
  }
}

/** Ensures that the store's history has an ID, which distinguishes its positions from those of other histories. */
async function ensureHistoryId(c: Context): Promise<boolean> {
  try {
    await c.command(federationIdentify, null);
    return true;
  } catch {
    // Without a leader the watch still works, but cannot be resumed.
    return false;
  }
}

/** False if the store was replaced or the asker's rights have changed. Changes alone cannot express either. */
const continues = ({ shared }: Answer<unknown>, place: Place): boolean =>
  shared.replaced !== true && shared.fingerprint === place.fingerprint;

function watchKeys(c: Context): Promise<Reply> {
  const recurse = c.query.has("recurse");
  const key = recurse ? c.tail : c.requireTail("Missing key name");
  if (!recurse) checkKey(c, key);
  const querier = new Querier(c);
  const since = async (place: Place, wait: boolean, signal: AbortSignal): Promise<FeedStep> => {
    const args = { key, recurse, index: place.index };
    const answer = await querier.ask(kvSince, args, wait ? place.index : 0, signal);
    const { Identity, Index, Known, Changes } = answer.shared.read.value;
    const isKnown = Known && Identity === place.identity && continues(answer, place);
    return {
      place: { ...place, index: Math.max(Index, place.index) },
      rows: isKnown ? Changes.map(changeRow) : null,
    };
  };
  return streamed(c, {
    get lastContactMs() {
      return querier.lastContactMs;
    },
    async state(signal) {
      const all = { key, recurse, index: 0 };
      let { shared } = await querier.ask(kvSince, all, 0, signal);
      if (shared.read.value.Identity === "" && (await ensureHistoryId(c)))
        ({ shared } = await querier.ask(kvSince, all, 0, signal));
      const { Identity, Index, Changes } = shared.read.value;
      return {
        place: { identity: Identity, index: Index, fingerprint: shared.fingerprint },
        rows: Changes.map(changeRow),
      };
    },
    resume: (place, signal) => since(place, false, signal),
    next: (place, signal) => since(place, true, signal),
  });
}

const changeRow = ({ Key, Index, Entry }: KVChange): string =>
  Entry === null ? deleteRow(Key, Index) : putRow(Key, Index, entryJson(Entry));

/** A list item's unique key and its JSON. */
type Row = readonly [key: string, text: string];
type Rows = ReadonlyMap<string, string>;

/** The empty list that the first state is compared with. */
const NOTHING: Rows = new Map();
/** Cached diffs, keyed by the new rows and then by the old rows. */
const differences = new WeakMap<Rows, WeakMap<Rows, readonly string[]>>();

/**
 * The changes from `before` to `after`, which was read at `index`. Cached, because a list may have thousands of
 * watchers and nearly all are at the same position.
 */
function changesBetween(before: Rows, after: Rows, index: number): readonly string[] {
  let found = differences.get(after);
  if (found === undefined) differences.set(after, (found = new WeakMap()));
  let changes = found.get(before);
  if (changes === undefined) found.set(before, (changes = compared(before, after, index)));
  return changes;
}

function compared(before: Rows, after: Rows, index: number): readonly string[] {
  const changes: string[] = [];
  for (const key of before.keys()) if (!after.has(key)) changes.push(deleteRow(key, index));
  for (const [key, text] of after) if (before.get(key) !== text) changes.push(putRow(key, index, text));
  return changes;
}

/**
 * Watches a list by diffing consecutive answers. Old answers are not stored, so a watch can resume from a position only
 * if the list has not changed since.
 */
function list<A, R>(c: Context, endpoint: QueryEndpoint<A, R>, args: A, rowsOf: (value: R) => Row[]): Followed {
  const querier = new Querier(c);
  let sent = NOTHING;
  const rows = ({ shared }: Answer<R>): Rows => {
    const { translateWanAddrs } = c.agent.config;
    const form = translateWanAddrs ? "rows-wan" : "rows";
    let made = shared.encodings.get(form) as Rows | undefined;
    if (made === undefined) shared.encodings.set(form, (made = new Map(rowsOf(shared.read.value))));
    return made;
  };
  const identity = async (signal: AbortSignal): Promise<string> => {
    const { value } = (await querier.ask(federationGet, null, 0, signal)).shared.read;
    return value === null ? "" : identityOf(value);
  };
  const unknown = (place: Place): FeedStep => ({ place, rows: null });
  return {
    get lastContactMs() {
      return querier.lastContactMs;
    },
    async state(signal) {
      let name = await identity(signal);
      if (name === "" && (await ensureHistoryId(c))) name = await identity(signal);
      const answer = await querier.ask(endpoint, args, 0, signal);
      sent = rows(answer);
      return {
        place: { identity: name, index: answer.index, fingerprint: answer.shared.fingerprint },
        rows: changesBetween(NOTHING, sent, answer.index),
      };
    },
    async resume(place, signal) {
      if ((await identity(signal)) !== place.identity) return unknown(place);
      // Wait for a lagging server to catch up.
      const answer = await querier.ask(endpoint, args, Math.max(0, place.index - 1), signal);
      if (answer.index !== place.index || !continues(answer, place)) return unknown(place);
      sent = rows(answer);
      return { place, rows: [] };
    },
    async next(place, signal) {
      const answer = await querier.ask(endpoint, args, place.index, signal);
      if (!continues(answer, place)) return unknown(place);
      if (answer.index < place.index && (await identity(signal)) !== place.identity) return unknown(place);
      if (answer.index <= place.index) return { place, rows: [] };
      const before = sent;
      sent = rows(answer);
      return { place: { ...place, index: answer.index }, rows: changesBetween(before, sent, answer.index) };
    },
  };
}

const instancesOf = (c: Context): Followed =>
  list(c, healthService, healthArgs(c, false), (instances: readonly InstanceHealth[]) =>
    (c.agent.config.translateWanAddrs ? instancesSeenFrom(instances, c.agent.datacenter) : instances).map(
      (instance): Row => [`${instance.Node.Node}/${instance.Service.ID}`, stringifyJson(healthShape(instance), false)],
    ),
  );

const nodesOf = (c: Context): Followed =>
  list(c, catalogNodes, narrowingOf(c), (nodes: readonly Node[]) =>
    (c.agent.config.translateWanAddrs ? nodesSeenFrom(nodes, c.agent.datacenter) : nodes).map((node): Row => [
      node.Node,
      stringifyJson(node, false),
    ]),
  );

const servicesOf = (c: Context): Followed =>
  list(c, catalogServices, narrowingOf(c), (services) =>
    Array.from(services, ([name, tags]): Row => [name, stringifyJson(tags, false)]),
  );

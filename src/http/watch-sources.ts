// The data sources of watches. For keys, the store reports the changes. For lists, consecutive answers are compared.
import { catalogNodes, catalogServices } from "../endpoint/catalog.ts";
import type { QueryEndpoint } from "../endpoint/endpoint.ts";
import { federationGet } from "../endpoint/federation.ts";
import { healthService, healthShape, healthState } from "../endpoint/health.ts";
import { journalSince } from "../endpoint/journal.ts";
import { kvSince } from "../endpoint/kv-feed.ts";
import { sessionList } from "../endpoint/session.ts";
import { uiLocks } from "../endpoint/ui-keys.ts";
import { summaryShape } from "../endpoint/ui-summary.ts";
import { nodeInfoShape, uiNodes, uiServices } from "../endpoint/ui.ts";
import type { Answer } from "../rpc/answer.ts";
import { identityOf, type KVChange } from "../state/kv-since.ts";
import type { InstanceHealth } from "../state/read.ts";
import type { Node } from "../types/records.ts";
import { stringifyJson } from "../util/json.ts";
import { deleteRow, type FeedStep, type Followed, type Place, putRow } from "./change-feed.ts";
import type { Context } from "./context.ts";
import { healthArgs } from "./health.ts";
import { checkKey, entryJson } from "./kv.ts";
import { narrowingOf } from "./narrowing.ts";
import { flatCatalog } from "./page-catalog.ts";
import { instancesSeenFrom, nodesSeenFrom } from "./wan-addresses.ts";
import { continues, ensureHistoryId, Querier } from "./watch-querier.ts";

/** A key, or the keys below a prefix. */
export function keysOf(c: Context): Followed {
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
  return {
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
  };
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
function list<A, R>(
  c: Context,
  endpoint: QueryEndpoint<A, R>,
  args: A,
  rowsOf: (value: R) => Row[],
  shape = "rows",
): Followed {
  const querier = new Querier(c);
  let sent = NOTHING;
  const rows = ({ shared }: Answer<R>): Rows => {
    const { translateWanAddrs } = c.agent.config;
    const form = translateWanAddrs ? `${shape}-wan` : shape;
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

/** The instances of a service. */
export const instancesOf = (c: Context): Followed =>
  list(c, healthService, healthArgs(c, false), (instances: readonly InstanceHealth[]) =>
    (c.agent.config.translateWanAddrs ? instancesSeenFrom(instances, c.agent.datacenter) : instances).map(
      (instance): Row => [`${instance.Node.Node}/${instance.Service.ID}`, stringifyJson(healthShape(instance), false)],
    ),
  );

/** The nodes. */
export const nodesOf = (c: Context): Followed =>
  list(c, catalogNodes, narrowingOf(c), (nodes: readonly Node[]) =>
    (c.agent.config.translateWanAddrs ? nodesSeenFrom(nodes, c.agent.datacenter) : nodes).map((node): Row => [
      node.Node,
      stringifyJson(node, false),
    ]),
  );

/** The names of services, with their tags. */
export const servicesOf = (c: Context): Followed =>
  list(c, catalogServices, narrowingOf(c), (services) =>
    Array.from(services, ([name, tags]): Row => [name, stringifyJson(tags, false)]),
  );

const keyedBy =
  <T>(keyOf: (item: T) => string) =>
  (items: readonly T[]): Row[] =>
    items.map((item) => [keyOf(item), stringifyJson(item, false)]);

const checkRows = keyedBy((check: { Node: string; CheckID: string }) => `${check.Node}/${check.CheckID}`);

/** The checks in a state. */
export const checksOf = (c: Context): Followed =>
  list(c, healthState, { of: c.requireTail("Missing check state").toLowerCase(), ...narrowingOf(c) }, checkRows);

/** The checks that do not pass, and since when. */
export const failingChecksOf = (c: Context): Followed => list(c, journalSince, null, checkRows);

/** The sessions. */
export const sessionsOf = (c: Context): Followed =>
  list(
    c,
    sessionList,
    null,
    keyedBy(({ ID }) => ID),
  );

/** The locked keys. */
export const locksOf = (c: Context): Followed =>
  list(
    c,
    uiLocks,
    null,
    keyedBy(({ Key }) => Key),
  );

/** The services with counts of their checks. */
export const serviceSummariesOf = (c: Context): Followed =>
  list(c, uiServices, c.query.get("filter") ?? "", (services) =>
    services.map((service): Row => [service.Name, stringifyJson(summaryShape(service), false)]),
  );

/** The nodes with their services and checks. */
export const nodeSummariesOf = (c: Context): Followed =>
  c.query.has("flat")
    ? list(c, uiNodes, c.query.get("filter") ?? "", flatCatalog, "flat-rows")
    : list(c, uiNodes, c.query.get("filter") ?? "", (nodes) =>
        nodes.map((node): Row => [node.Node.Node, stringifyJson(nodeInfoShape(node), false)]),
      );

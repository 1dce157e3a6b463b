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
import { SharedWork, type Work } from "../util/work.ts";
import { deleteRow, type FeedStep, type Followed, type Place, putRow } from "./change-feed.ts";
import type { Context } from "./context.ts";
import { healthArgs } from "./health.ts";
import { checkKey, entryJson } from "./kv.ts";
import { narrowingOf } from "./narrowing.ts";
import { flatCatalog } from "./page-catalog.ts";
import { instancesSeenFrom, nodesSeenFrom } from "./wan-addresses.ts";
import { continues, ensureHistoryId, Querier } from "./watch-querier.ts";
import { batches, CHARS_A_ROW, textsOf, worked } from "./watch-rows.ts";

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
      rows: isKnown ? await worked(c, textsOf(Changes.values(), changeRow), signal) : null,
    };
  };
  return {
    get lastContactMs() {
      return querier.lastContactMs;
    },
    async state(signal) {
      const all = { key, recurse, index: 0 };
      let { shared } = await querier.ask(kvSince, all, 0, signal, true);
      if (shared.read.value.Identity === "" && (await ensureHistoryId(c))) {
        shared.read.rest?.close();
        ({ shared } = await querier.ask(kvSince, all, 0, signal, true));
      }
      const { Identity, Index, Changes } = shared.read.value;
      return {
        place: { identity: Identity, index: Index, fingerprint: shared.fingerprint },
        batches: batches(c, Changes, changeRow, shared.read.rest),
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
/** Changes are one message. Beyond this size, the state is sent instead, in parts. */
const CHANGES_CHARS_MAX = 8 * 1024 * 1024;

interface Difference {
  readonly rows: readonly string[];
  readonly chars: number;
}

/** Cached diffs, keyed by the new rows and then by the old rows. */
const differences = new WeakMap<Rows, WeakMap<Rows, SharedWork<Difference>>>();

/**
 * The changes from `before` to `after`, which was read at `index`. Cached, because a list may have thousands of
 * watchers and nearly all are at the same position.
 */
function* changesBetween(before: Rows, after: Rows, index: number): Work<Difference> {
  let found = differences.get(after);
  if (found === undefined) differences.set(after, (found = new WeakMap()));
  let work = found.get(before);
  if (work === undefined) found.set(before, (work = new SharedWork(compared(before, after, index))));
  const difference = yield* work.join();
  // Each watcher writes a message of its own. A state is counted part by part.
  if (before !== NOTHING) yield difference.chars / CHARS_A_ROW;
  return difference;
}

function* compared(before: Rows, after: Rows, index: number): Work<Difference> {
  const rows: string[] = [];
  let chars = 0;
  for (const key of before.keys()) {
    if (!after.has(key)) chars += rows[rows.push(deleteRow(key, index)) - 1]!.length;
    yield 1;
  }
  for (const [key, text] of after) {
    if (before.get(key) !== text) chars += rows[rows.push(putRow(key, index, text)) - 1]!.length;
    yield 1;
  }
  return { rows, chars };
}

function* keyed(rows: Iterable<Row>): Work<Rows> {
  const made = new Map<string, string>();
  for (const [key, text] of rows) {
    made.set(key, text);
    yield 1 + text.length / CHARS_A_ROW;
  }
  return made;
}

/** Makes the row of each item only when it is needed. */
const each = <T>(rowOf: (item: T) => Row) =>
  function* rows(items: Iterable<T>): Generator<Row> {
    for (const item of items) yield rowOf(item);
  };

/**
 * Watches a list by diffing consecutive answers. Old answers are not stored, so a watch can resume from a position only
 * if the list has not changed since.
 */
function list<A, R>(
  c: Context,
  endpoint: QueryEndpoint<A, R>,
  args: A,
  rowsOf: (value: R) => Iterable<Row>,
  shape = "rows",
): Followed {
  const querier = new Querier(c);
  let sent = NOTHING;
  const rows = ({ shared }: Answer<R>, signal: AbortSignal): Rows | Promise<Rows> => {
    const { translateWanAddrs } = c.agent.config;
    const form = translateWanAddrs ? `${shape}-wan` : shape;
    let work = shared.encodings.get(form) as SharedWork<Rows> | undefined;
    if (work === undefined) shared.encodings.set(form, (work = new SharedWork(keyed(rowsOf(shared.read.value)))));
    return worked(c, work.join(), signal);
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
      sent = await rows(answer, signal);
      const all = await worked(c, changesBetween(NOTHING, sent, answer.index), signal);
      return {
        place: { identity: name, index: answer.index, fingerprint: answer.shared.fingerprint },
        batches: batches(c, all.rows, (row) => row),
      };
    },
    async resume(place, signal) {
      if ((await identity(signal)) !== place.identity) return unknown(place);
      // Wait for a lagging server to catch up.
      const answer = await querier.ask(endpoint, args, Math.max(0, place.index - 1), signal);
      if (answer.index !== place.index || !continues(answer, place)) return unknown(place);
      sent = await rows(answer, signal);
      return { place, rows: [] };
    },
    async next(place, signal) {
      const answer = await querier.ask(endpoint, args, place.index, signal);
      if (!continues(answer, place)) return unknown(place);
      if (answer.index < place.index && (await identity(signal)) !== place.identity) return unknown(place);
      if (answer.index <= place.index) return { place, rows: [] };
      const before = sent;
      sent = await rows(answer, signal);
      const changes = await worked(c, changesBetween(before, sent, answer.index), signal);
      if (changes.chars > CHANGES_CHARS_MAX) return unknown(place);
      return { place: { ...place, index: answer.index }, rows: changes.rows };
    },
  };
}

/** The instances of a service. */
export const instancesOf = (c: Context): Followed =>
  list(
    c,
    healthService,
    healthArgs(c, false),
    each((stored: InstanceHealth) => {
      const instance = c.agent.config.translateWanAddrs ? instancesSeenFrom([stored], c.agent.datacenter)[0]! : stored;
      return [`${instance.Node.Node}/${instance.Service.ID}`, stringifyJson(healthShape(instance), false)];
    }),
  );

/** The nodes. */
export const nodesOf = (c: Context): Followed =>
  list(
    c,
    catalogNodes,
    narrowingOf(c),
    each((node: Node) => [
      node.Node,
      stringifyJson(c.agent.config.translateWanAddrs ? nodesSeenFrom([node], c.agent.datacenter)[0] : node, false),
    ]),
  );

/** The names of services, with their tags. */
export const servicesOf = (c: Context): Followed =>
  list(
    c,
    catalogServices,
    narrowingOf(c),
    each(([name, tags]) => [name, stringifyJson(tags, false)]),
  );

const keyedBy = <T>(keyOf: (item: T) => string) => each((item: T) => [keyOf(item), stringifyJson(item, false)]);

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
  list(
    c,
    uiServices,
    c.query.get("filter") ?? "",
    each((service) => [service.Name, stringifyJson(summaryShape(service), false)]),
  );

/** The nodes with their services and checks. */
export const nodeSummariesOf = (c: Context): Followed =>
  c.query.has("flat")
    ? list(c, uiNodes, c.query.get("filter") ?? "", flatCatalog, "flat-rows")
    : list(
        c,
        uiNodes,
        c.query.get("filter") ?? "",
        each((node) => [node.Node.Node, stringifyJson(nodeInfoShape(node), false)]),
      );

// The data sources of watches. For keys, the store reports the changes. For lists, consecutive answers are compared.
import { catalogNodes, catalogServices } from "../../endpoint/catalog.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import { federationGet } from "../../endpoint/federation.ts";
import { healthService, healthShape, healthState } from "../../endpoint/health.ts";
import { kvSince } from "../../endpoint/kv-feed.ts";
import { sessionList } from "../../endpoint/session.ts";
import type { Answer } from "../../rpc/answer.ts";
import { identityOf, type KVChange } from "../../state/reads/kv-changes-since.ts";
import type { InstanceHealth } from "../../state/reads/results.ts";
import { OperationalError } from "../../types/error.ts";
import type { Node } from "../../types/records.ts";
import { stringifyJson } from "../../util/json.ts";
import { SharedWork, type Work } from "../../util/interruptible-work.ts";
import { deleteRow, type FeedStep, type WatchedData, type FeedPosition, putRow } from "./feed.ts";
import type { Context } from "../handler-context.ts";
import { healthArgs } from "../routes/health.ts";
import { checkKey, entryJson } from "../routes/kv.ts";
import { requireRoom } from "../large-value.ts";
import { merging, narrowingOf } from "../filter-params.ts";
import { instancesSeenFrom, nodesSeenFrom } from "../wan-addresses.ts";
import { AnswerDifference, type Digests, type WatchRow, rowOf, UNSEEN } from "./diff.ts";
import { continues, ensureHistoryId, Querier } from "./querier.ts";
import { batches, CHARS_A_ROW, textsOf, worked } from "./rows.ts";

const IN_PAGES = { takesRest: true };

/** A key, or the keys below a prefix. */
export function keysOf(c: Context): WatchedData {
  const recurse = c.query.has("recurse");
  const key = recurse ? c.tail : c.requireTail("Missing key name");
  if (!recurse) checkKey(c, key);
  const querier = new Querier(c);
  const since = async (place: FeedPosition, wait: boolean, signal: AbortSignal): Promise<FeedStep> => {
    const args = { key, recurse, index: place.index };
    const answer = await querier.ask(kvSince, args, wait ? place.index : 0, signal);
    const { Identity, Index, Known, Changes } = answer.shared.read.value;
    const isKnown = Known && Identity === place.identity && continues(answer, place);
    if (!isKnown && Index < place.index) await querier.catchUp(signal);
    return {
      place: { ...place, index: Math.max(Index, place.index) },
      rows: isKnown ? await worked(c, textsOf(Changes.values(), changeRow), signal) : null,
      fields: querier.filteredField(answer, "changes"),
    };
  };
  return {
    get lastContactMs() {
      return querier.lastContactMs;
    },
    async state(signal) {
      const all = { key, recurse, index: 0 };
      let answer = await querier.ask(kvSince, all, 0, signal, IN_PAGES);
      if (answer.shared.read.value.Identity === "" && (await ensureHistoryId(c))) {
        answer.shared.read.rest?.close();
        answer = await querier.ask(kvSince, all, 0, signal, IN_PAGES);
      }
      const { shared } = answer;
      const { Identity, Index, Changes } = shared.read.value;
      return {
        place: { identity: Identity, index: Index, fingerprint: shared.fingerprint },
        batches: batches(c, signal, Changes, changeRow, shared.read.rest),
        fields: querier.filteredField(answer, "state"),
      };
    },
    resume: (place, signal) => since(place, false, signal),
    next: (place, signal) => since(place, true, signal),
  };
}

const changeRow = ({ Key, Index, Entry }: KVChange): string =>
  Entry === null ? deleteRow(Key, Index) : putRow(Key, Index, entryJson(Entry));

/** What the watchers of one answer share. A list may have thousands, and nearly all are at the same position. */
interface SharedList {
  digests?: Digests;
  /** By the older answer. */
  readonly differences: WeakMap<Digests, SharedWork<AnswerDifference>>;
}

/** Each watcher writes a message of its own, which counts as work too. */
function* delivered(work: SharedWork<AnswerDifference>): Work<AnswerDifference> {
  const difference = yield* work.join();
  yield difference.chars / CHARS_A_ROW;
  return difference;
}

type RowsOf<T> = (items: Iterable<T>) => Iterable<WatchRow>;

/** Makes the row of each item only when it is needed. */
export const eachRow = <T>(keyAndText: (item: T) => readonly [string, string]): RowsOf<T> =>
  function* rows(items: Iterable<T>): Generator<WatchRow> {
    for (const item of items) yield rowOf(...keyAndText(item));
  };

/**
 * Watches a list by diffing consecutive answers. Old answers are not stored, so a watch can resume from a position only
 * if the list has not changed since.
 */
export function followList<A, R>(
  c: Context,
  endpoint: QueryEndpoint<A, R>,
  args: A,
  rowsOf: (value: R) => Iterable<WatchRow>,
  shape = "rows",
): WatchedData {
  const querier = new Querier(c);
  let sent = UNSEEN;
  const sharedOf = ({ shared: { encodings } }: Answer<R>): SharedList => {
    const form = c.agent.config.translateWanAddrs ? `${shape}-wan` : shape;
    if (!encodings.has(form)) encodings.set(form, { differences: new WeakMap() });
    return encodings.get(form) as SharedList;
  };
  const rowsOfPage = (page: readonly unknown[]): Iterable<WatchRow> => rowsOf(page as R);
  /** In the usual shape, each item of the value is encoded at once. */
  const requireRoomForItems = ({
    shared: {
      read: { value },
    },
  }: Answer<R>): void => {
    if (shape !== "rows" || !c.agent.timers.traits.isShortOfMemory) return;
    requireRoom(c, value, value instanceof Map ? [...value] : Array.isArray(value) ? value : null);
  };
  /** Compares an answer with an older one, and remembers it as sent. */
  const changes = async (before: Digests, answer: Answer<R>, signal: AbortSignal): Promise<string[] | null> => {
    const { value, rest } = answer.shared.read;
    const shared = sharedOf(answer);
    let work = shared.differences.get(before);
    if (work === undefined) {
      requireRoomForItems(answer);
      const difference = new AnswerDifference(before, answer.index);
      let rows = rowsOf(value);
      // A shared answer has no rest. It must not wait here, or each watcher would start a comparison of its own.
      if (rest !== undefined)
        for (let page; (page = await rest.next()).length > 0; rows = rowsOfPage(page))
          await worked(c, difference.add(rows), signal);
      shared.differences.set(before, (work = new SharedWork(difference.end(rows))));
    }
    const { after, rows } = await worked(c, delivered(work), signal);
    sent = shared.digests ??= after;
    return rows;
  };
  async function* stateRows(answer: Answer<R>, signal: AbortSignal): AsyncGenerator<readonly string[]> {
    const { value, rest } = answer.shared.read;
    const shared = sharedOf(answer);
    const digests = new Map<string, number>();
    const put = ({ key, digest, json }: WatchRow): string => {
      if (shared.digests === undefined) digests.set(key, digest);
      return putRow(key, answer.index, json());
    };
    yield* batches(c, signal, rowsOf(value), put, rest, rowsOfPage);
    sent = shared.digests ??= digests;
  }
  const identity = async (signal: AbortSignal): Promise<string> => {
    const { value } = (await querier.ask(federationGet, null, 0, signal)).shared.read;
    return value === null ? "" : identityOf(value);
  };
  const unknown = (place: FeedPosition): FeedStep => ({ place, rows: null });
  /** The same, where this server may be behind the reader. */
  const startOver = async (place: FeedPosition, signal: AbortSignal, index = 0): Promise<FeedStep> => {
    if (index < place.index) await querier.catchUp(signal);
    return unknown(place);
  };
  return {
    get lastContactMs() {
      return querier.lastContactMs;
    },
    async state(signal) {
      let name = await identity(signal);
      if (name === "" && (await ensureHistoryId(c))) name = await identity(signal);
      const answer = await querier.ask(endpoint, args, 0, signal, IN_PAGES);
      requireRoomForItems(answer);
      return {
        place: { identity: name, index: answer.index, fingerprint: answer.shared.fingerprint },
        batches: stateRows(answer, signal),
        fields: querier.filteredField(answer, "state"),
      };
    },
    async resume(place, signal) {
      if ((await identity(signal)) !== place.identity) return startOver(place, signal);
      // Wait for a lagging server to catch up.
      const answer = await querier.ask(endpoint, args, Math.max(0, place.index - 1), signal, IN_PAGES);
      try {
        if (answer.index !== place.index || !continues(answer, place))
          return await startOver(place, signal, answer.index);
        return { place, rows: await changes(UNSEEN, answer, signal), fields: querier.filteredField(answer, "list") };
      } finally {
        answer.shared.read.rest?.close();
      }
    },
    async next(place, signal) {
      const answer = await querier.ask(endpoint, args, place.index, signal, { ...IN_PAGES, onlyNews: true });
      try {
        if (!continues(answer, place)) return await startOver(place, signal, answer.index);
        if (answer.index < place.index && (await identity(signal)) !== place.identity)
          return await startOver(place, signal);
        if (answer.index <= place.index) return { place, rows: [] };
        const rows = await changes(sent, answer, signal);
        if (rows === null) return unknown(place);
        return { place: { ...place, index: answer.index }, rows, fields: querier.filteredField(answer, "list") };
      } catch (error) {
        // The server that had the pages is lost. Another one can send the state.
        if (error instanceof OperationalError && answer.shared.read.rest !== undefined) return unknown(place);
        throw error;
      } finally {
        answer.shared.read.rest?.close();
      }
    },
  };
}

/** The instances of a service. */
export function instancesOf(c: Context): WatchedData {
  const args = healthArgs(c, false);
  return followList(
    c,
    merging(c, healthService, args),
    args,
    eachRow((stored: InstanceHealth) => {
      const instance = c.agent.config.translateWanAddrs ? instancesSeenFrom([stored], c.agent.datacenter)[0]! : stored;
      return [`${instance.Node.Node}/${instance.Service.ID}`, stringifyJson(healthShape(instance), false)];
    }),
  );
}

/** The nodes. */
export const nodesOf = (c: Context): WatchedData =>
  followList(
    c,
    catalogNodes,
    narrowingOf(c),
    eachRow((node: Node) => [
      node.Node,
      stringifyJson(c.agent.config.translateWanAddrs ? nodesSeenFrom([node], c.agent.datacenter)[0] : node, false),
    ]),
  );

/** The names of services, with their tags. */
export const servicesOf = (c: Context): WatchedData =>
  followList(
    c,
    catalogServices,
    narrowingOf(c),
    eachRow(([name, tags]) => [name, stringifyJson(tags, false)]),
  );

/** Rows that hold the items as they are. */
export const keyedBy = <T>(keyOf: (item: T) => string): RowsOf<T> =>
  eachRow((item: T) => [keyOf(item), stringifyJson(item, false)]);

/** The rows of a list of checks. */
export const checkRows: RowsOf<{ Node: string; CheckID: string }> = keyedBy(
  (check) => `${check.Node}/${check.CheckID}`,
);

/** The checks in a state. */
export const checksOf = (c: Context): WatchedData =>
  followList(c, healthState, { of: c.requireTail("Missing check state").toLowerCase(), ...narrowingOf(c) }, checkRows);

/** The sessions. */
export const sessionsOf = (c: Context): WatchedData =>
  followList(
    c,
    sessionList,
    null,
    keyedBy(({ ID }) => ID),
  );

// The read behind each type of configured watch: a blocking query, or the agent's own events or services. Values have
// the same shape as in the `watch` command.
// https://developer.hashicorp.com/consul/docs/automate/watch
import type { Read } from "../../client/transport.ts";
import type { Watched } from "../../client/watch/blocking-watch.ts";
import type { WatchDefinition } from "../../config/definitions/watch-definition.ts";
import { expiresAtField } from "../../endpoint/api-format.ts";
import { catalogNodes, catalogServices, tagsByService } from "../../endpoint/catalog.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import { healthChecks, healthService, healthShape, healthState } from "../../endpoint/health.ts";
import { kvGet, kvList } from "../../endpoint/kv.ts";
import { unlessAborted } from "../../host/unless-aborted.ts";
import type { QueryOptions } from "../../rpc/answer.ts";
import { newRequest, onAbort, type Origin, READ_NOW, READ_STALE } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { OperationalError } from "../../types/error.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry } from "../../types/records.ts";
import { eventList } from "../actions/events.ts";
import { localServiceGet } from "../actions/services.ts";
import type { AgentTokens } from "../agent-tokens.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "given to the handler as ExpiresAt" }>;

/** The data sources for watches. */
export interface WatchDataSources {
  route: Route;
  tokens: AgentTokens;
  /** How long a blocking query waits. */
  waitMs: number;
}

/** Placeholder metadata, since these reads have no HTTP headers. */
const NO_META: Omit<Read<unknown>, "value" | "index"> = {
  knownLeader: true,
  lastContactMs: 0,
  contentHash: null,
  cacheHit: null,
  cacheAgeSeconds: 0,
  filteredByAcls: false,
};

/**
 * Returns a read that blocks until there is a result newer than the given index, or until it is aborted.
 * @param lastEventId where a watch of events goes on, if it has run before
 */
export function watchedRead(watch: WatchDefinition, source: WatchDataSources, lastEventId?: string): Watched<unknown> {
  const narrowing = { nodeMeta: [], filter: watch.filter, near: "" };
  const { service, state } = watch;
  switch (watch.type) {
    case "key":
      return query(watch, source, kvGet, watch.key, (entry) => (entry === null ? null : entryShape(entry)));
    case "keyprefix":
      return query(watch, source, kvList, watch.prefix, (list) => (list.length === 0 ? null : list.map(entryShape)));
    case "services":
      return query(watch, source, catalogServices, narrowing, tagsByService);
    case "nodes":
      return query(watch, source, catalogNodes, narrowing, (nodes) => nodes);
    case "service": {
      const args = { ...narrowing, service, tags: watch.tags, connect: false, passing: watch.passingOnly };
      return query(watch, source, healthService, args, (instances) => instances.map(healthShape));
    }
    case "checks":
      return service === ""
        ? query(watch, source, healthState, { ...narrowing, of: state === "" ? "any" : state }, (checks) => checks)
        : query(watch, source, healthChecks, { ...narrowing, of: service }, (checks) => checks);
    case "event":
      return newEvents(watch, source, lastEventId);
    case "agent_service":
      return agentService(watch, source);
    default:
      // Config validation has already rejected the service mesh types.
      throw new OperationalError("invalid-request", `Watch type ${watch.type} is not allowed in agent config`);
  }
}

const originOf = (watch: WatchDefinition, { tokens }: WatchDataSources): Origin => ({
  token: watch.token || tokens.forWatch?.(watch) || tokens.default,
  datacenter: watch.datacenter,
});

const untilAborted = (signal: AbortSignal | undefined): QueryOptions => ({
  ...READ_NOW,
  waitMs: Infinity,
  onGone: onAbort(signal),
});

function query<A, R>(
  watch: WatchDefinition,
  source: WatchDataSources,
  endpoint: QueryEndpoint<A, R>,
  args: A,
  shape: (value: R) => unknown,
): Watched<unknown> {
  const { route, waitMs } = source;
  let fingerprint: string | undefined;
  return async ({ index = 0, signal }) => {
    const read = {
      ...(watch.stale ? READ_STALE : READ_NOW),
      index: Number(index),
      waitMs,
      fingerprint,
      onGone: onAbort(signal),
    };
    const asked = Promise.resolve(route.query(newRequest(endpoint, args, originOf(watch, source), read)));
    const answer = await (signal === undefined ? asked : unlessAborted(asked, signal));
    ({ fingerprint } = answer.shared);
    const value = shape(answer.shared.read.value);
    return { ...NO_META, index: answer.index, value, filteredByAcls: answer.shared.isFiltered === true };
  };
}

/** A new watch first reads all events. Other reads block until there are new events, and return only those. */
function newEvents(watch: WatchDefinition, source: WatchDataSources, after: string | undefined): Watched<unknown> {
  let lastId = after ?? "";
  let index = "";
  return async ({ signal }) => {
    const isFirst = index === "" && after === undefined;
    for (;;) {
      const list = await source.route.act(
        newRequest(eventList, { name: watch.name, index }, originOf(watch, source), untilAborted(signal)),
      );
      // If the last event is no longer listed, it is older than all that are.
      const value = list.rows.slice(list.rows.findIndex(({ ID }) => ID === lastId) + 1);
      lastId = value.at(-1)?.ID ?? lastId;
      index = list.index;
      if (isFirst || value.length > 0 || signal?.aborted === true) return { ...NO_META, index: BigInt(index), value };
    }
  };
}

/** Reads a local service, blocking until its content hash differs from the given one. */
function agentService(watch: WatchDefinition, source: WatchDataSources): Watched<unknown> {
  return async ({ hash = "", signal }) => {
    const args = { id: watch.serviceId, hash };
    const value = await source.route.act(
      newRequest(localServiceGet, args, originOf(watch, source), untilAborted(signal)),
    );
    return { ...NO_META, index: 0, contentHash: value.ContentHash, value };
  };
}

/** Formats a KV entry as Consul's watches do: fields in this order, and `Session` always present. */
function entryShape(entry: KVEntry): unknown {
  const { Key, CreateIndex, ModifyIndex, LockIndex, Flags, Session = "", ExpiresAtMs } = entry;
  const Value = entry.Value.length === 0 ? null : entry.Value;
  return { Key, CreateIndex, ModifyIndex, LockIndex, Flags, Value, Session, ...expiresAtField(ExpiresAtMs) };
}

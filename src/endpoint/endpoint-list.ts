// Lists the queries and commands that can be forwarded, and converts their results to plain data.
import type { Usage } from "../state/reads/results.ts";
import * as catalog from "./catalog.ts";
import * as coordinate from "./coordinate.ts";
import type { CommandEndpoint, QueryEndpoint } from "./endpoint.ts";
import * as health from "./health.ts";
import { keyed } from "./idempotent.ts";
import * as kvExpiring from "./kv-expiring.ts";
import * as kvFeed from "./kv-feed.ts";
import * as kv from "./kv.ts";
import * as session from "./session.ts";
import * as txn from "./txn.ts";

/** Any query or command. */
type StoreEndpoint = QueryEndpoint<unknown, unknown> | CommandEndpoint<unknown, unknown>;

/** How an endpoint's value becomes plain data and comes back from it. */
export interface ValueForm {
  pack(value: unknown): unknown;
  unpack(packed: unknown): unknown;
}

const isEndpoint = (value: unknown): value is StoreEndpoint =>
  typeof value === "object" && value !== null && "kind" in value && "name" in value;

/** The queries and commands that these modules export. */
export const endpointsIn = (...modules: readonly object[]): StoreEndpoint[] =>
  modules.flatMap((module) => Object.values(module) as unknown[]).filter(isEndpoint);

/**
 * The endpoints that agents call all the time, each with its form for idempotency keys if it has one. The others are in
 * agent/actions/endpoint-list.ts.
 */
export const commonEndpoints: readonly StoreEndpoint[] = endpointsIn(
  catalog,
  coordinate,
  health,
  kv,
  kvExpiring,
  kvFeed,
  session,
  txn,
).flatMap((each) => (each.kind === "command" && each.replay ? [each, keyed(each) as StoreEndpoint] : [each]));

type Rows = (readonly [string, unknown])[];
const rows = (map: ReadonlyMap<string, unknown>): Rows => [...map];

const forms: ReadonlyMap<string, ValueForm> = new Map<string, ValueForm>([
  [
    catalog.catalogServices.name,
    { pack: (value) => rows(value as ReadonlyMap<string, unknown>), unpack: (packed) => new Map(packed as Rows) },
  ],
  [
    "operator.usage",
    {
      pack: (value) => {
        const { connectServiceInstances, configEntries, ...counts } = value as Usage;
        return {
          ...counts,
          connectServiceInstances: rows(connectServiceInstances),
          configEntries: rows(configEntries),
        };
      },
      unpack: (packed) => {
        const usage = packed as Omit<Usage, "connectServiceInstances" | "configEntries"> &
          Record<"connectServiceInstances" | "configEntries", Rows>;
        return {
          ...usage,
          connectServiceInstances: new Map(usage.connectServiceInstances),
          configEntries: new Map(usage.configEntries),
        };
      },
    },
  ],
]);

const asIs: ValueForm = { pack: (value) => value, unpack: (packed) => packed };

/** The form of an endpoint's value; most are plain data already. */
export const valueForm = (name: string): ValueForm => forms.get(name) ?? asIs;

/** True if an endpoint's result travels as it is, so that a page of its list can be used alone. */
export const hasPlainWireForm = (name: string): boolean => !forms.has(name);

// Reads intentions: https://developer.hashicorp.com/consul/api-docs/connect/intentions
// They are stored as the sources of `service-intentions` entries.
import { type Need, type Rights, toRead, toWrite } from "../../../acl/rights.ts";
import { anyToken, everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { visibleAmong } from "../../../endpoint/acl-filter.ts";
import { compileFilter } from "../../../filter/filter.ts";
import { fold } from "../../../state/row-key.ts";
import { joined, type Read } from "../../../state/read-results.ts";
import type { StateStore } from "../../../state/store.ts";
import { configEntryTopic, intentionIdTerm, sourceTerm } from "../../../state/tables/config.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Intention } from "../../../types/intention.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import type { IntentionSource } from "../config-entry/intention-rules.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import { items, WILDCARD } from "../config-entry/rule-helpers.ts";
import { intentionFields } from "./filter-fields.ts";

/** The kind of the entries that hold intentions. */
export const INTENTIONS = "service-intentions";

/** Names an intention, or a connection. */
export interface ServicePair {
  source: string;
  destination: string;
  /** The peer of the source. Absent for a local service. */
  peer?: string;
}

type Selects = (source: IntentionSource) => boolean;
const anySource: Selects = () => true;
/** Selects the sources that match a local service. */
export const fromSource =
  (source: string): Selects =>
  ({ Name, Peer }) =>
    Peer === undefined && (Name === source || Name === WILDCARD);

function intentionsOf(entry: ConfigEntry, selects: Selects): Intention[] {
  return items<IntentionSource>(entry, "Sources")
    .filter(selects)
    .map((source) => {
      const { LegacyID: ID, LegacyCreateTime: CreatedAt, LegacyUpdateTime: UpdatedAt, Peer, Permissions } = source;
      const Meta = source.LegacyMeta ?? (entry["Meta"] as Intention["Meta"]);
      return {
        ...(ID === undefined ? {} : { ID }),
        Description: source.Description ?? "",
        SourceNS: "default",
        SourceName: source.Name,
        ...(Peer === undefined ? {} : { SourcePeer: Peer }),
        DestinationNS: "default",
        DestinationName: entry.Name,
        SourceType: source.Type,
        Action: source.Action ?? "",
        ...(Permissions === undefined ? {} : { Permissions }),
        ...(Meta === undefined ? {} : { Meta }),
        Precedence: source.Precedence,
        ...(CreatedAt === undefined ? {} : { CreatedAt, UpdatedAt: UpdatedAt ?? CreatedAt }),
        CreateIndex: entry.CreateIndex,
        ModifyIndex: entry.ModifyIndex,
      };
    });
}

const byPrecedence = (a: Intention, b: Intention): number =>
  b.Precedence - a.Precedence || byText(a.SourcePeer, b.SourcePeer) || byText(a.SourceName, b.SourceName);

const byText = (a = "", b = ""): number => (a < b ? -1 : a > b ? 1 : 0);

const inOrder = (entries: Read<readonly ConfigEntry[]>, selects: Selects): Read<Intention[]> => ({
  ...entries,
  value: entries.value.flatMap((entry) => intentionsOf(entry, selects)).sort(byPrecedence),
});

/** All intentions, highest precedence first. */
const allIntentions = (state: StateStore): Read<Intention[]> => inOrder(state.configEntries(INTENTIONS), anySource);

/** The intentions that apply to a destination, highest precedence first. */
export function intentionsTo(state: StateStore, destination: string, selects: Selects = anySource): Read<Intention[]> {
  const reads = [...new Set([destination, WILDCARD])].map((name) => state.configEntry(INTENTIONS, name));
  return inOrder(
    joined(
      reads.flatMap(({ value }) => value ?? []),
      ...reads,
    ),
    selects,
  );
}

/** The intentions whose destination is `*` or is spelled as one of these, highest precedence first. */
export function intentionsToAny(state: StateStore, destinations: ReadonlySet<string>): Read<Intention[]> {
  const names = [...new Set([...destinations, WILDCARD])].sort((a, b) => byText(fold(a), fold(b)));
  const entries = names.flatMap((name) => {
    const entry = state.configEntry(INTENTIONS, name).value;
    return entry?.Name === name ? [entry] : [];
  });
  const topics = names.map((name) => configEntryTopic(INTENTIONS, name));
  return inOrder(state.alsoOn({ value: entries, index: 1, topics: [] }, topics), anySource);
}

/** The intentions that apply to a source, highest precedence first. */
const intentionsFrom = (state: StateStore, source: string): Read<Intention[]> =>
  inOrder(state.configEntriesWith(INTENTIONS, sourceTerm(source), sourceTerm(WILDCARD)), fromSource(source));

const isFrom = ({ SourceName, SourcePeer }: Intention, source: string): boolean =>
  SourcePeer === undefined && (SourceName === source || SourceName === WILDCARD);

const isTo = ({ DestinationName }: Intention, destination: string): boolean =>
  DestinationName === WILDCARD || fold(DestinationName) === fold(destination);

/** The intention that decides a connection. `sorted` has the highest precedence first. */
export const decidingIntention = (
  sorted: readonly Intention[],
  source: string,
  destination: string,
): Intention | undefined => sorted.find((row) => isFrom(row, source) && isTo(row, destination));

/** Access to the source or destination is enough to read an intention. Local rules do not cover a peer's services. */
const readNeed = ({ source, destination, peer }: ServicePair): Need =>
  peer === undefined
    ? { ...toRead("intention", destination), or: toRead("intention", source) }
    : toRead("intention", destination);

const pairOf = (row: Intention): ServicePair => ({
  source: row.SourceName,
  destination: row.DestinationName,
  peer: row.SourcePeer,
});

/** True if the asker may read the intention. */
export const seesIntention = (rights: Rights, row: Intention): boolean => rights.meets(readNeed(pairOf(row)));

/** Implements `denied`. As in Consul, the error names no service, or a lookup by ID would reveal the name. */
export function refuseIntention(): never {
  throw new OperationalError("permission-denied", "Permission denied");
}

/** Finds an intention by its ID or by its two ends. @throws OperationalError if several have the ID. */
export function findIntention(state: StateStore, name: string | ServicePair): Read<Intention | null> {
  if (typeof name !== "string") {
    const read = state.configEntry(INTENTIONS, name.destination);
    const selects: Selects = ({ Name, Peer }) => Name === name.source && Peer === name.peer;
    return { ...read, value: (read.value && intentionsOf(read.value, selects)[0]) ?? null };
  }
  const read = inOrder(state.configEntriesWith(INTENTIONS, intentionIdTerm(name)), ({ LegacyID }) => LegacyID === name);
  const found = read.value;
  // IDs may be duplicated, because whoever writes an entry can set them.
  if (found.length > 1)
    throw new OperationalError("conflict", "Several intentions have this ID: give a source and a destination instead");
  return { ...read, value: found[0] ?? null };
}

/** All intentions. The argument is a filter expression, or "". */
export const intentionList: QueryEndpoint<string, readonly Intention[]> = {
  kind: "query",
  name: "intention.list",
  needs: anyToken,
  visible: (rows, rights, filter, state) =>
    visibleAmong(rows, filter === "" ? null : allIntentions(state).value, (row) => seesIntention(rights, row)),
  run(state, filter) {
    const all = allIntentions(state);
    if (filter === "") return all;
    const matches = compileFilter(filter, intentionFields);
    return { ...all, value: all.value.filter((row) => matches(row)) };
  },
  key: (filter) => keyOf("intention.list", filter),
};

/** One intention, or null. */
export const intentionGet: QueryEndpoint<string | ServicePair, Intention | null> = {
  kind: "query",
  name: "intention.get",
  needs(name, state) {
    const found = findIntention(state, name).value;
    if (found !== null) return [readNeed(pairOf(found))];
    return typeof name === "string" ? [] : [readNeed(name)];
  },
  denied: refuseIntention,
  visible: everything,
  run: findIntention,
  key: (name) => keyOf("intention.get", JSON.stringify(name)),
};

/** For each name, the intentions that have it as their source or destination, wildcards included. */
export const intentionMatch: QueryEndpoint<{ by: "source" | "destination"; names: readonly string[] }, Intention[][]> =
  {
    kind: "query",
    name: "intention.match",
    needs: ({ names }, state) => names.flatMap((name) => storedEntryNeeds(state, INTENTIONS, name, "read")),
    visible: everything,
    run(state, { by, names }) {
      const reads = names.map((name) => (by === "source" ? intentionsFrom(state, name) : intentionsTo(state, name)));
      return joined(
        reads.map(({ value }) => value),
        ...reads,
      );
    },
    key: ({ by, names }) => keyOf("intention.match", by, ...names),
  };

/** The intention that decides a connection, or null. The destination service calls this to authorize its clients. */
export const intentionAuthorize: QueryEndpoint<ServicePair, Intention | null> = {
  kind: "query",
  name: "intention.authorize",
  ignoresFence: true,
  needs: ({ destination }, state) => [
    toWrite("service", destination),
    ...storedEntryNeeds(state, INTENTIONS, destination, "read"),
  ],
  visible: everything,
  run(state, { source, destination }) {
    const read = intentionsTo(state, destination, fromSource(source));
    return { ...read, value: read.value[0] ?? null };
  },
  key: ({ source, destination }) => keyOf("intention.authorize", source, destination),
};

/**
 * Whether a connection is allowed, or null if no intention matches. An intention with HTTP permissions never allows a
 * whole connection.
 */
export const intentionCheck: QueryEndpoint<ServicePair, boolean | null> = {
  kind: "query",
  name: "intention.check",
  needs: ({ destination }) => [toRead("service", destination)],
  visible: everything,
  run(state, pair) {
    const read = intentionAuthorize.run(state, pair);
    return { ...read, value: read.value === null ? null : read.value.Action === "allow" };
  },
  key: ({ source, destination }) => keyOf("intention.check", source, destination),
};

/** An intention in one line, as Consul's messages show it. */
export function describeIntention({
  ID,
  SourceName,
  DestinationName,
  Precedence,
  Action,
  Permissions,
}: Intention): string {
  const id = ID === undefined ? "" : `ID: ${ID}, `;
  const effect = Permissions === undefined ? `Action: ${Action.toUpperCase()}` : `Permissions: ${Permissions.length}`;
  return `default/${SourceName} => default/${DestinationName} (${id}Precedence: ${Precedence}, ${effect})`;
}

// Reads intentions: https://developer.hashicorp.com/consul/api-docs/connect/intentions
// They are stored as the sources of `service-intentions` entries.
import { type Need, type Rights, toRead, toWrite } from "../../../acl/rights.ts";
import { anyToken, everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import { type Shown, shownRows, wideQuery } from "../../../endpoint/wide-reads.ts";
import { compileFilter } from "../../../filter/filter.ts";
import { fold } from "../../../state/row-key.ts";
import { joined, type StoreRead } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { configEntryTopic, intentionIdTerm, sourceTerm } from "../../../state/tables/config.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import type { Intention } from "../../../types/intention.ts";
import type { ConfigEntry } from "../../../types/records.ts";
import { finish, sorted, type Work } from "../../../util/interruptible-work.ts";
import type { IntentionSource } from "../config-entry/intention-rules.ts";
import { storedEntryNeeds } from "../config-entry/permissions.ts";
import { items, WILDCARD } from "../config-entry/rule-helpers.ts";
import { intentionFields } from "./filter-fields.ts";

/** The kind of the entries that hold intentions. */
export const INTENTIONS = "service-intentions";

/** The names of one request multiply with the intentions of `*`. */
const MATCHED_MAX = 200_000;
/** Passing over this many sources takes about as long as handling a row. */
const SOURCES_A_ROW = 32;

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

function intentionOf(entry: ConfigEntry, source: IntentionSource): Intention {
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
}

const sourcesOf = (entry: ConfigEntry): IntentionSource[] => items(entry, "Sources");

const intentionsOf = (entry: ConfigEntry, selects: Selects): Intention[] =>
  sourcesOf(entry)
    .filter(selects)
    .map((source) => intentionOf(entry, source));

const byPrecedence = (a: Intention, b: Intention): number =>
  b.Precedence - a.Precedence || byText(a.SourcePeer, b.SourcePeer) || byText(a.SourceName, b.SourceName);

const byText = (a = "", b = ""): number => (a < b ? -1 : a > b ? 1 : 0);

const inOrder = (entries: StoreRead<readonly ConfigEntry[]>, selects: Selects): StoreRead<Intention[]> => ({
  ...entries,
  value: entries.value.flatMap((entry) => intentionsOf(entry, selects)).sort(byPrecedence),
});

/** Like `inOrder`. */
function* inOrderInSteps(entries: readonly ConfigEntry[], selects: Selects): Work<Intention[]> {
  const rows: Intention[] = [];
  for (const entry of entries) {
    const sources = sourcesOf(entry);
    for (const source of sources.filter(selects)) if (rows.push(intentionOf(entry, source)) % 8 === 0) yield 8;
    yield 1 + sources.length / SOURCES_A_ROW;
  }
  return yield* sorted(rows, byPrecedence);
}

function entriesTo(state: StateStore, destination: string): StoreRead<readonly ConfigEntry[]> {
  const reads = [...new Set([destination, WILDCARD])].map((name) => state.configEntry(INTENTIONS, name));
  return joined(
    reads.flatMap(({ value }) => value ?? []),
    ...reads,
  );
}

/** The intentions that apply to a destination, highest precedence first. */
export const intentionsTo = (
  state: StateStore,
  destination: string,
  selects: Selects = anySource,
): StoreRead<Intention[]> => inOrder(entriesTo(state, destination), selects);

/** The intentions whose destination is `*` or is spelled as one of these, highest precedence first. */
export function intentionsToAny(state: StateStore, destinations: ReadonlySet<string>): StoreRead<Intention[]> {
  const names = [...new Set([...destinations, WILDCARD])].sort((a, b) => byText(fold(a), fold(b)));
  const entries = names.flatMap((name) => {
    const entry = state.configEntry(INTENTIONS, name).value;
    return entry?.Name === name ? [entry] : [];
  });
  const topics = names.map((name) => configEntryTopic(INTENTIONS, name));
  return inOrder(state.alsoOn({ value: entries, index: 1, topics: [] }, topics), anySource);
}

const entriesFrom = (state: StateStore, source: string): StoreRead<readonly ConfigEntry[]> =>
  state.configEntriesWith(INTENTIONS, sourceTerm(source), sourceTerm(WILDCARD));

/** The place of each local source's first intention in a list. */
const placesIn = new WeakMap<readonly Intention[], ReadonlyMap<string, number>>();

/** The intention that decides a connection. @param rules those of its destination, highest precedence first. */
export function decidingIntention(rules: readonly Intention[], source: string): Intention | undefined {
  let places = placesIn.get(rules);
  if (places === undefined) {
    const local = rules.flatMap((row, at) => (row.SourcePeer === undefined ? [[row.SourceName, at] as const] : []));
    placesIn.set(rules, (places = new Map(local.toReversed())));
  }
  return rules[Math.min(places.get(source) ?? Infinity, places.get(WILDCARD) ?? Infinity)];
}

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

/** True if the token may read the intention. */
export const seesIntention = (rights: Rights, row: Intention): boolean => rights.meets(readNeed(pairOf(row)));

/** Implements `denied`. As in Consul, the error names no service, or a lookup by ID would reveal the name. */
export function refuseIntention(): never {
  throw new OperationalError("permission-denied", "Permission denied");
}

/** Finds an intention by its ID or by its two ends. @throws OperationalError if several have the ID. */
export function findIntention(state: StateStore, name: string | ServicePair): StoreRead<Intention | null> {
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
  gateway: { route: "/v1/connect/intentions" },
  needs: anyToken,
  ...wideQuery<string, readonly Intention[]>({
    rows(state, _filter, max) {
      let rows = 0;
      state.configEntries(INTENTIONS).value.some((entry) => (rows += sourcesOf(entry).length) >= max);
      return rows;
    },
    read(state, filter, rights) {
      const entries = state.configEntries(INTENTIONS);
      const matches = compileFilter(filter, intentionFields);
      function* work(): Work<Shown<Intention[]>> {
        const all = yield* inOrderInSteps(entries.value, anySource);
        return yield* shownRows(all, (row) => seesIntention(rights, row), matches);
      }
      return { ...entries, value: work() };
    },
  }),
  key: (filter) => keyOf("intention.list", filter),
};

/** One intention, or null. */
export const intentionGet: QueryEndpoint<string | ServicePair, Intention | null> = {
  kind: "query",
  name: "intention.get",
  gateway: { route: "/v1/connect/intentions/exact" },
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

type MatchArgs = { by: "source" | "destination"; names: readonly string[] };

/** For each name, the intentions that have it as their source or destination, wildcards included. */
export const intentionMatch: QueryEndpoint<MatchArgs, Intention[][]> = {
  kind: "query",
  name: "intention.match",
  gateway: { route: "/v1/connect/intentions/match" },
  needs: ({ names }, state) => names.flatMap((name) => storedEntryNeeds(state, INTENTIONS, name, "read")),
  visible: everything,
  run(state, args) {
    const read = matchRead(state, args);
    return { ...read, value: finish(read.value).value };
  },
  wide: {
    isSameForAll: true,
    rows(state, { by, names }, max) {
      let rows = 0;
      for (const name of names) {
        for (const entry of (by === "source" ? entriesFrom : entriesTo)(state, name).value)
          rows += 1 + sourcesOf(entry).length / (by === "source" ? SOURCES_A_ROW : 1);
        if (rows >= max) break;
      }
      return rows;
    },
    read: matchRead,
  },
  key: ({ by, names }) => keyOf("intention.match", by, ...names),
};

function matchRead(state: StateStore, { by, names }: MatchArgs): StoreRead<Work<Shown<Intention[][]>>> {
  const reads = names.map((name) => (by === "source" ? entriesFrom : entriesTo)(state, name));
  function* work(): Work<Shown<Intention[][]>> {
    const lists: Intention[][] = [];
    let count = 0;
    for (const [at, name] of names.entries()) {
      if (count > MATCHED_MAX) throw refused(`These names match over ${MATCHED_MAX} intentions: ask for fewer names`);
      lists.push(yield* inOrderInSteps(reads[at]!.value, by === "source" ? fromSource(name) : anySource));
      count += lists[at]!.length;
    }
    return { value: lists, isFiltered: false };
  }
  return joined(work(), ...reads);
}

/** The intention that decides a connection, or null. The destination service calls this to authorize its clients. */
export const intentionAuthorize: QueryEndpoint<ServicePair, Intention | null> = {
  kind: "query",
  name: "intention.authorize",
  gateway: { route: "/v1/agent/connect/authorize" },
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
  gateway: { route: "/v1/connect/intentions/check" },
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

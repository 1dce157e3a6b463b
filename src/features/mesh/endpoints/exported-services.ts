// The services in the `exported-services` entry: https://developer.hashicorp.com/consul/api-docs/exported-services.
import { toRead } from "../../../acl/rights.ts";
import { everything, keyOf, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { Shown } from "../../../endpoint/wide-reads.ts";
import { compileFilter } from "../../../filter/filter.ts";
import { joined, type StoreRead } from "../../../state/reads/results.ts";
import type { StateStore } from "../../../state/store.ts";
import { refused } from "../../../types/error.ts";
import { finish, sorted, type Work } from "../../../util/interruptible-work.ts";
import { items, WILDCARD } from "../config-entry/rule-helpers.ts";
import { ANSWER_MIB_MAX, textSize } from "../config-entry/text-size.ts";
import { exportedServiceFields } from "./filter-fields.ts";
import { typicalServices } from "./gateway-links.ts";

type Row = { Service: string; Consumers: { Peers: string[] } };
type Export = { Name: string; Consumers?: { Peer: string }[] };

/** Handling this much of the peers' names takes about as long as a row. */
const ROW_CHARS = 128;

/** The exported services, with `*` expanded, sorted by name. Takes a filter. */
export const exportedServiceList: QueryEndpoint<string, Row[]> = {
  kind: "query",
  name: "mesh.exported-services",
  gateway: { route: "/v1/exported-services" },
  needs: () => [toRead("mesh")],
  visible: everything,
  run(state, filter) {
    const read = exportsRead(state, filter);
    return { ...read, value: finish(read.value).value };
  },
  wide: {
    isSameForAll: true,
    rows(state) {
      const entry = state.configEntry("exported-services", "default").value;
      return entry === null ? 0 : (textSize(entry) / ROW_CHARS) * (1 + state.catalogRows("services"));
    },
    read: exportsRead,
  },
  key: (filter) => keyOf("mesh.exported-services", filter),
};

function exportsRead(state: StateStore, filter: string): StoreRead<Work<Shown<Row[]>>> {
  const entry = state.configEntry("exported-services", "default");
  const exports = items<Export>(entry.value ?? {}, "Services");
  const matches = compileFilter(filter, exportedServiceFields);
  if (!exports.some(({ Name }) => Name === WILDCARD)) return joined(rowsOf(exports, [], matches), entry);
  const all = typicalServices(state);
  return joined(rowsOf(exports, all.value, matches), entry, all);
}

const byText = (a: string, b: string): number => (a < b ? -1 : Number(a > b));

/** @param all what `*` stands for. */
function* rowsOf(
  exports: readonly Export[],
  all: readonly string[],
  matches: (row: Row) => boolean,
): Work<Shown<Row[]>> {
  const peers = new Map<string, Set<string>>();
  for (const { Name, Consumers = [] } of exports) {
    const own = peers.getOrInsertComputed(Name, () => new Set());
    for (const { Peer } of Consumers) own.add(Peer);
    yield 1 + Consumers.length / 8;
  }
  const common = [...(peers.get(WILDCARD) ?? [])].sort();
  peers.delete(WILDCARD);
  const typical = new Set(all);
  const rows: Row[] = [];
  let chars = 0;
  for (const Service of yield* sorted([...new Set([...peers.keys(), ...all])], byText)) {
    const own = peers.get(Service);
    const Peers = own === undefined ? common : [...new Set([...(typical.has(Service) ? common : []), ...own])].sort();
    const row = { Service, Consumers: { Peers } };
    const size = textSize(Peers);
    if (matches(row)) {
      rows.push(row);
      if ((chars += size) > ANSWER_MIB_MAX * 2 ** 20)
        throw refused(`The exported services and their peers take more than ${ANSWER_MIB_MAX} MiB: use ?filter`);
    }
    yield 1 + size / ROW_CHARS;
  }
  return { value: rows, isFiltered: false };
}

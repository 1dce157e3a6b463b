// How `plan`, `apply` and `dump` read and write config entries. Such a record is named `KIND/NAME`, as in
// `service-defaults/web`.
import type { Need } from "../../../acl/rights.ts";
import { segment, type Transport } from "../../../client/transport.ts";
import { CONFIG_ENTRY_KINDS } from "../../../types/config-entry-kinds.ts";
import { errorMeans } from "../../../types/error-phrases.ts";
import { withoutDefaults } from "../../mesh/config-entry/without-defaults.ts";
import { isZero, listIn, unindexed, without } from "../bodies.ts";
import type { RecordBody } from "../types.ts";
import { type KindApi, mapReads, type Present, readWhole } from "./kind.ts";

/** A server checks these against each other. An entry may rely on those of an earlier kind. */
export const CHECKED_KINDS: readonly string[] = [
  "proxy-defaults",
  "service-defaults",
  "service-resolver",
  "service-splitter",
  "service-router",
  "service-intentions",
  "terminating-gateway",
  "ingress-gateway",
];
const SOURCE_BOOKKEEPING = ["Precedence", "Type", "LegacyID", "LegacyMeta", "LegacyCreateTime", "LegacyUpdateTime"];
/** A server writes the entries of this kind by itself, so they are never read for a stack. */
const DERIVED_KIND = "bound-api-gateway";

/** The entry's kind, and its own name. */
export function partsOf(name: string): [kind: string, name: string] {
  const slash = name.indexOf("/");
  return [name.slice(0, slash), name.slice(slash + 1)];
}

/** Consul neither returns nor takes the name of the one `mesh` entry. */
const asConsulHasIt = (entry: RecordBody): RecordBody => (entry["Kind"] === "mesh" ? without(entry, "Name") : entry);

function presentOf(stored: RecordBody): Present {
  const fields = Object.entries(without(unindexed(stored), "Status")).filter(([, value]) => !isZero(value));
  const Sources = listIn(stored, "Sources").map((source) => without(source, ...SOURCE_BOOKKEEPING));
  const { Kind, Name = Kind } = stored;
  const body = { Kind, Name, ...Object.fromEntries(fields), ...(Sources.length > 0 && { Sources }) };
  return { kind: "config", name: `${Kind}/${Name}`, body: asConsulHasIt(body), stored };
}

function needOf(kind: string, name: string, access: Need["access"]): Need {
  if (kind === "service-intentions") return { resource: "intention", name, access };
  const isOfService = kind.startsWith("service-") || (access === "read" && kind.endsWith("-gateway"));
  return isOfService ? { resource: "service", name, access } : { resource: "mesh", name: "", access };
}

async function readKind(api: Transport, kind: string): Promise<Present[]> {
  const { resource } = needOf(kind, "", "read");
  const rights = resource === "mesh" ? "mesh read" : 'service_prefix "" read, with intentions read';
  try {
    return (await readWhole(api, `config/${kind}`, rights)).map(presentOf);
  } catch (error) {
    // An old Consul has fewer kinds.
    if (errorMeans(error, "kind-unknown")) return [];
    throw error;
  }
}

/** One entry, or undefined. */
export async function readEntry(api: Transport, name: string): Promise<Present | undefined> {
  const { value } = await api.read<RecordBody | null>(`config/${partsOf(name).map(segment).join("/")}`, {}, {}, null);
  return value === null ? undefined : presentOf(value);
}

/** Always reads the kinds that are checked against each other, as well as the named ones. Writes with check-and-set. */
export const configEntries: KindApi = {
  async read(api, names) {
    const named = names === null ? CONFIG_ENTRY_KINDS : Array.from(names, (name) => partsOf(name)[0]);
    const kinds = [...new Set([...CHECKED_KINDS, "jwt-provider", ...named])].filter((kind) => kind !== DERIVED_KIND);
    return (await mapReads(kinds, (kind) => readKind(api, kind))).flat();
  },
  needs(name, _body, access) {
    const [kind, own] = partsOf(name);
    // Anyone may read these two.
    return access === "read" && (kind === "proxy-defaults" || kind === "mesh") ? [] : [needOf(kind, own, access)];
  },
  async write(api, { name, body }, present) {
    const cas = present?.stored.ModifyIndex ?? 0;
    if (body !== null) return api.write<boolean>("PUT", "config", {}, { cas }, withoutDefaults(asConsulHasIt(body)));
    const path = `config/${partsOf(name).map(segment).join("/")}`;
    return (await api.write<unknown>("DELETE", path, {}, { cas })) !== false;
  },
};

// How much of the store a token's rights reach. Where the store is kept in a Durable Object's storage, every row that
// is read is billed. So a server finds out first what the token could see at all, and does not read the rest. This only
// saves work: `needs` and `visible` still decide every request.
import { RESOURCES } from "../acl/policy.ts";
import { type Resource, type Rights, toRead } from "../acl/rights.ts";
import type { KeySpan } from "../state/storage/narrowed-map.ts";
import { prefixEnd } from "../state/row-key.ts";
import { seesKey } from "./acl-filter.ts";

/** What some rights can show. */
export interface RightsReach {
  /** The readable keys. */
  readonly keys: readonly KeySpan[];
  /** It has a right to some node, service, intention, session or prepared query. */
  readonly hasCatalog: boolean;
  /** It has any right at all. */
  readonly hasAny: boolean;
}

const OF_CATALOG: readonly Resource[] = ["node", "service", "intention", "session", "query"];
/** The endpoints that show and change nothing for a token without a right to one of those resources. */
const CATALOG_ENDPOINTS = [
  /^(?:catalog|coordinate|health|session)\./,
  /^ui\.(?:node|service|gateway)/,
  /^(?:intention\.(?:list|match)|query\.list|mesh\.route-health|journal\.since|history\.availability)$/,
];
const KEY_ENDPOINTS = /^ui\.(?:locks|key-counts)$/;

const known = new WeakMap<Rights, RightsReach>();

/** The reach of some rights. */
export function reachOf(rights: Rights): RightsReach {
  let reach = known.get(rights);
  if (reach === undefined) {
    const seesAny = (resource: Resource): boolean => rights.meets({ ...toRead(resource), scope: "any" });
    reach = { keys: readableKeys(rights), hasCatalog: OF_CATALOG.some(seesAny), hasAny: RESOURCES.some(seesAny) };
    known.set(rights, reach);
  }
  return reach;
}

/** The ranges of readable keys. Access can change only where a rule begins or ends, so only those keys are tested. */
function readableKeys(rights: Rights): KeySpan[] {
  const borders = (rights.keyRules ?? []).flatMap(({ name, isPrefix }) => [
    name,
    (isPrefix ? prefixEnd(name) : `${name}\0`) ?? "",
  ]);
  const spans: [string, string | null][] = [];
  for (const border of [...new Set(["", ...borders])].sort()) {
    const last = spans.at(-1);
    if (last?.[1] === null) last[1] = seesKey(rights, border) ? null : border;
    else if (seesKey(rights, border)) spans.push([border, null]);
  }
  return spans;
}

/** True if these rights get the same from an endpoint as they would from an empty store. */
export function isOutOfReach(rights: Rights, name: string, args: unknown): boolean {
  const { keys, hasCatalog } = reachOf(rights);
  if (KEY_ENDPOINTS.test(name)) return keys.length === 0;
  if (hasCatalog) return false;
  if (name === "txn.read") return keys.length === 0;
  return (
    CATALOG_ENDPOINTS.some((each) => each.test(name)) ||
    (name === "config-entry.list" && String(Object(args).kind).startsWith("service-"))
  );
}

// Many parties describe one node. A stack owns only the metadata, tagged addresses and checks that its folder names.
import { hashOf, listIn, pruned } from "../bodies.ts";
import type { Present } from "../kinds/kind.ts";
import type { LedgerEntry } from "../ledger.ts";
import type { RecordBody } from "../types.ts";

const MAPS = ["NodeMeta", "TaggedAddresses"] as const;
const partOfCheck = ({ CheckID }: RecordBody): string => `Checks.${CheckID}`;

/** The values in a node's body, by the names of its parts, such as "NodeMeta.rack". */
export const valuesIn = (body: RecordBody): Map<string, unknown> =>
  new Map([
    ...MAPS.flatMap((field) =>
      Object.entries(body[field] ?? {}).map(([key, value]) => [`${field}.${key}`, value] as const),
    ),
    ...listIn(body, "Checks").map((check) => [partOfCheck(check), check] as const),
  ]);

/** The names of its parts. */
export const partsIn = (body: RecordBody): string[] => [...valuesIn(body).keys()];

/** The node with only the parts that the stack wants or has applied. The rest is in `others`. */
export function ownShareOf(node: Present, wanted: RecordBody | undefined, entry: LedgerEntry | undefined): Present {
  // Version 0.3.0 listed no parts, and wrote the whole node.
  const applied = entry?.Parts ?? (entry?.Hashes.includes(hashOf(node, node.body)) ? partsIn(node.body) : []);
  const own = new Set([...applied, ...partsIn(wanted ?? {})]);
  const checksOf = (body: RecordBody, isOwn: boolean): RecordBody[] =>
    listIn(body, "Checks").filter((check) => own.has(partOfCheck(check)) === isOwn);
  const share = (isOwn: boolean): RecordBody => {
    const maps = MAPS.map((field) => {
      const pairs = Object.entries(node.body[field] ?? {}).filter(([key]) => own.has(`${field}.${key}`) === isOwn);
      return [field, Object.fromEntries(pairs)];
    });
    return pruned({ ...Object.fromEntries(maps), Checks: checksOf(node.body, isOwn) });
  };
  return {
    ...node,
    body: pruned({ Address: node.body["Address"], ...share(true) }),
    stored: { ...node.stored, Checks: checksOf(node.stored, true) },
    others: share(false),
  };
}

// Decides whether a folder is the stack whose name it has.
import { quote } from "../../../util/quote.ts";
import { ID_FILE } from "../folder/marks.ts";
import type { Entries, Known } from "../ledger.ts";
import { idOf, type Stack, type Waivers } from "../types.ts";

/** The result. */
export interface Recognition {
  /** What the ledger will know the folder by. */
  readonly known: Known;
  readonly stop?: string;
  readonly note?: string;
}

const WAYS_OUT =
  "If this is another stack, give it a name of its own with -stack. If it is the same one, apply it once with -take-over.";

/** @param known what the ledger says of the folder that applied `owned`. */
export function recognize(stack: Stack, known: Known, owned: Entries, waivers: Waivers): Recognition {
  const { id, locations = [], spareId } = stack.marks ?? {};
  const Location = locations.find((each) => each === known.Location) ?? locations[0];
  const ID = id ?? (Location === undefined ? spareId : undefined);
  const own = { ...(ID && { ID }), ...(Location && { Location }) };
  const name = quote(stack.name);
  if (owned.size === 0) return { known: own };

  const source = known.Location === undefined ? "another folder" : quote(known.Location);
  const refused = (stop: string): Recognition =>
    waivers.takeOver
      ? { known: own, note: `This folder takes over the stack ${name} from ${source}.` }
      : { known, stop: `${stop} ${WAYS_OUT}` };
  // An ID goes with its folder, wherever that moves.
  if (id !== undefined && known.ID !== undefined)
    return id === known.ID
      ? { known: { ...known, ...own } }
      : refused(`The stack ${name} was applied from ${source}, with another ID in ${ID_FILE}.`);
  if (Location !== undefined && known.Location !== undefined)
    return Location === known.Location
      ? { known: { ...known, ...own } }
      : refused(`The stack ${name} was applied from ${source}, and this folder is ${quote(Location)}.`);

  // No mark can be compared, as for a stack of version 0.3.0, so the records decide.
  const kept = stack.records.filter((record) => owned.has(idOf(record))).length;
  const isMost = 2 * kept > owned.size || (2 * kept === owned.size && kept === stack.records.length);
  const isAlike = isMost || waivers.deleteAll || stack.records.length === 0;
  const part = kept === 0 ? "none of the records" : `only ${kept} of the ${owned.size} records`;
  const share = `${part} that the stack ${name} owns`;
  if (!isAlike) return refused(`The folder has ${share}, and nothing else shows that it is that stack.`);
  if (waivers.takeOver || (known.ID === undefined && known.Location === undefined)) return { known: own };
  const proof = known.ID === undefined ? `apply it from a clone of ${source}` : `write ${known.ID} into ${ID_FILE}`;
  return { known, note: `Only its records show that this folder is the stack ${name}. To prove it, ${proof}.` };
}

// Decides whether a folder is the one that the stack of its name was applied from, and not another folder with the same
// name. It compares the ID in .proconsul-stack, or else the git remote and path, or else the records.
import { quote } from "../../../util/quote.ts";
import { ID_FILE } from "../folder/marks.ts";
import { type Entries, isSecretEntry, type Known } from "../ledger.ts";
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
  const wanted = new Set(stack.records.map(idOf));
  const dropped = [...owned].filter(([each]) => !wanted.has(each));
  const kept = owned.size - dropped.length;
  const keepsMost = kept > dropped.length || (kept === dropped.length && kept === wanted.size);
  const part = kept === 0 ? "none of the records" : `only ${kept} of the ${owned.size} records`;
  const share = `The folder has ${part} that the stack ${name} owns`;
  const isElsewhere = Location !== undefined && known.Location !== undefined && Location !== known.Location;
  const proven = { known: { ...known, ...own } };
  if (id !== undefined && known.ID !== undefined) {
    if (id !== known.ID) return refused(`The stack ${name} was applied from ${source}, with another ID in ${ID_FILE}.`);
    // An ID goes with a folder that moves, but also with a copy that serves as a template.
    if (Location === known.Location) return proven;
    if (isElsewhere ? dropped.length > 0 : !keepsMost)
      return refused(`${share}, and its ${ID_FILE} may be a copy from ${source}.`);
    const note = `The stack ${name} was applied from ${source}, and only ${ID_FILE} shows that this is the same folder.`;
    return { known: isElsewhere && !waivers.takeOver ? known : proven.known, note };
  }
  if (isElsewhere)
    return refused(`The stack ${name} was applied from ${source}, and this folder is ${quote(Location)}.`);
  if (Location !== undefined && known.Location !== undefined) return proven;

  // No mark can be compared, so the records decide. A generated folder loses its ID, but a clone always has its remote.
  const isMarked = known.ID !== undefined || known.Location !== undefined;
  // A dump has all of a stack's records, except for some with secrets.
  const dropsSecret = isMarked && dropped.some(([, entry]) => isSecretEntry(entry));
  const isAlike =
    known.Location === undefined ? (keepsMost && !dropsSecret) || waivers.deleteAll : dropped.length === 0;
  const proof = known.ID === undefined ? `apply it from a clone of ${source}` : `write ${known.ID} into ${ID_FILE}`;
  const advice = isMarked ? ` To prove it, ${proof}.` : "";
  if (!isAlike && wanted.size > 0) return refused(`${share}, and nothing else shows that it is that stack.`);
  if (waivers.takeOver) return { known: own };
  return {
    known: isMarked ? known : own,
    note: `Only its records show that this folder is the stack ${name}.${advice}`,
  };
}

// Turns a running datacenter into the records of a folder.
import { toRead } from "../../acl/rights.ts";
import { count } from "../../causes/words.ts";
import type { Transport } from "../../client/transport.ts";
import type { KeyFields } from "../../types/key-fields.ts";
import { isUtf8 } from "../../util/bytes.ts";
import { quote } from "../../util/quote.ts";
import { listIn } from "./bodies.ts";
import { isExpiring } from "./kinds/keys.ts";
import { hidden, type Present } from "./kinds/kind.ts";
import { type LedgerEntry, Ledger } from "./ledger.ts";
import { federationOf, isGlobal } from "./ownership/datacenters.ts";
import { Owners } from "./ownership/owners.ts";
import { lackedRights, toReadAll } from "./rights.ts";
import { pathIn, secretPathsOf, valueOfKey } from "./secrets.ts";
import { readState, type Tick } from "./state.ts";
import { identifyDatacenter } from "./survey.ts";
import { type RecordBody, idOf, type Named, type SecretVariable, type StackRecord } from "./types.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out, and counted in a warning" }>;

const NAMED_MAX = 10;
/** Linux starts no program that has a variable of 128 KiB. */
const VARIABLE_BYTES_MAX = 120 * 1024;

/** The records, and what their user should know. */
export interface Dump {
  readonly records: readonly StackRecord[];
  /** The secret records of stacks that are left out. A folder that replaces such a stack must not delete them. */
  readonly released: readonly Named[];
  readonly warnings: readonly string[];
}

/** @param stack the name that the new folder will have. @throws CliError if anything is hidden. */
export async function dumpOf(api: Transport, stack: string, tick: Tick, takesUnchecked = false): Promise<Dump> {
  const named = (["key", "node", "service", "intention", "query"] as const).map(toReadAll);
  const lacked = await lackedRights(api, [...named, toRead("acl"), toRead("mesh")]);
  if (lacked !== "") throw hidden(lacked);
  const ledger = await Ledger.read(api);
  const { datacenter } = await identifyDatacenter(api);
  const federation = await federationOf(api, datacenter);
  const owners = new Owners({ stack, datacenter }, ledger, federation);
  const owned = ledger.all.filter(({ entry }) => !entry.Released);
  const seeds = new Set(owned.filter(({ entry }) => entry.Seed).map(({ id }) => id));
  const listed = new Set(owned.map(({ id }) => id));
  const isUnchecked = (each: Present): boolean =>
    federation.unasked.size > 0 &&
    !takesUnchecked &&
    isGlobal(each) &&
    !listed.has(idOf(each)) &&
    !owners.rivalFor(each);
  const found = [...(await readState(api, null, tick)).values()];
  const all = found.filter((each) => !isUnchecked(each)).map((each) => withSecrets(each, owners.secretIn(each)));
  const settings = all.filter(({ objection }) => objection === undefined);
  const variableFor = variableChooser();
  const records = settings.map((present) => recordOf(present, seeds.has(idOf(present)), variableFor));
  const released = all.filter((each) => each.isWithheld && listed.has(idOf(each)));
  const leftOut = all.filter((each) => each.objection !== undefined && !isExpiring(each));
  const warnings = leftOut.slice(0, NAMED_MAX).map((each) => `Left out ${idOf(each)}: ${each.objection}.`);
  if (leftOut.length > NAMED_MAX) warnings.push(`Left out ${leftOut.length - NAMED_MAX} more like these.`);
  // Expiring keys are only counted, because their names may be secrets.
  const expiring = all.filter(isExpiring).length;
  if (expiring > 0) warnings.push(`Left out ${count(expiring, "expiring key")}.`);
  for (const other of new Set(owned.map((owner) => owner.stack)))
    warnings.push(
      other === stack
        ? `A stack with this folder's name exists. Unless this folder replaces it, give it another name.`
        : `The stack ${quote(other)} owns some of these records. Remove their files, unless this folder replaces that stack.`,
    );
  for (const [name, why] of federation.unasked)
    warnings.push(`Not checked: which records hold secrets of the stacks in the datacenter ${quote(name)}. ${why}`);
  if (all.length < found.length)
    warnings.push(
      `Left out for that reason: ${count(found.length - all.length, "policy, role or config entry", "policies, roles and config entries")}. To write them anyway, add -unchecked.`,
    );
  const variables = new Set(records.flatMap(({ secrets = [] }) => secrets.map(({ variable }) => variable)));
  if (variables.size > 0)
    warnings.push(`Secrets are not in the files. Before a plan, set ${[...variables].join(", ")}.`);
  return { records, released, warnings };
}

type Found = Present & Pick<StackRecord, "secrets"> & { readonly isWithheld?: true };

/** A record is left out unless each of its secrets can be found, and so replaced. */
function withSecrets(present: Present, entry: LedgerEntry | undefined): Found {
  if (present.objection !== undefined) return present;
  const { kind, name, body } = present;
  const withheld = (objection: string): Found => ({ ...present, objection, isWithheld: true });
  if (entry?.Outside) return withheld("its stack took it from a link to a file that may be secret");
  const known = (entry?.Secrets ?? []).map((secret) => ({ ...secret, path: pathIn(body, secret.path) }));
  if (!known.every((each): each is SecretVariable => each.path !== null))
    return withheld("it holds a secret that cannot be told from the rest");
  const others = secretPathsOf(present, body).filter((path) => !known.some((each) => each.path.join() === path.join()));
  const variableAt = (path: SecretVariable["path"]): string =>
    [kind, name, ...(kind === "key" ? [] : [path.findLast((step) => typeof step === "string")])]
      .join("_")
      .replaceAll(/\W+/g, "_")
      .toUpperCase();
  const secrets = [...known, ...others.map((path) => ({ path, variable: variableAt(path) }))];
  if (kind === "key" && secrets.length > 0 && !fitsVariable(valueOfKey(body)))
    return withheld("it is a secret that no environment variable can hold");
  return { ...present, secrets };
}

const fitsVariable = (value: Uint8Array): boolean =>
  value.length <= VARIABLE_BYTES_MAX && !value.includes(0) && isUtf8(value);

type VariableChooser = (variable: string, value: unknown) => string;

/** Two secrets with one variable would overwrite each other, as `db/password` and `db-password` might. */
function variableChooser(): VariableChooser {
  const values = new Map<string, unknown>();
  return (variable, value) => {
    let free = variable;
    for (let n = 2; (values.get(free) ?? value) !== value; n++) free = `${variable}_${n}`;
    values.set(free, value);
    return free;
  };
}

function recordOf(found: Found, isSeed: boolean, variableFor: VariableChooser): StackRecord {
  const { kind, name, body, stored } = found;
  const secrets = (found.secrets ?? []).map(({ path, variable }) => {
    const value = path.reduce<unknown>((outer, step) => (outer as RecordBody)[step], body);
    return { path, variable: variableFor(variable, value) };
  });
  // Nobody may run these checks, so a new datacenter starts them with their present status.
  const statuses = new Map(listIn(stored, "Checks").map(({ CheckID, Status }) => [CheckID, Status]));
  const Checks = listIn(body, "Checks").map((check) => ({ ...check, Status: statuses.get(check["CheckID"]) }));
  return {
    kind,
    name,
    body: Checks.length > 0 ? { ...body, Checks } : body,
    ...(secrets.length > 0 && { secrets }),
    ...(isSeed && { isSeed }),
  };
}

// Turns a running datacenter into the records of a folder.
import { toRead } from "../../acl/rights.ts";
import { count } from "../../causes/words.ts";
import type { Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { listIn } from "./bodies.ts";
import { isExpiring } from "./kinds/keys.ts";
import { hidden, type Present } from "./kinds/kind.ts";
import { type Entry, Ledger } from "./ledger.ts";
import { lackedRights, toReadAll } from "./rights.ts";
import { secretPaths } from "./secrets.ts";
import { readState, type Tick } from "./state.ts";
import { idOf, type StackRecord } from "./types.ts";

const NAMED_MAX = 10;

/** The records, and what their user should know. */
export interface Dump {
  readonly records: readonly StackRecord[];
  readonly warnings: readonly string[];
}

/** @param stack the name that the new folder will have. @throws CliError if anything is hidden. */
export async function dumpOf(api: Transport, stack: string, tick: Tick): Promise<Dump> {
  const named = (["key", "node", "service", "intention", "query"] as const).map(toReadAll);
  const lacked = await lackedRights(api, [...named, toRead("acl"), toRead("mesh")]);
  if (lacked !== "") throw hidden(lacked);
  const { owners } = await Ledger.read(api);
  const all = [...(await readState(api, null, tick)).values()];
  const settings = all.filter(({ objection }) => objection === undefined);
  const records = settings.map((present) => recordOf(present, owners.get(idOf(present))?.entry));
  const leftOut = all.filter((each) => each.objection !== undefined && !isExpiring(each));
  const warnings = leftOut.slice(0, NAMED_MAX).map((each) => `Left out ${idOf(each)}: ${each.objection}.`);
  if (leftOut.length > NAMED_MAX) warnings.push(`Left out ${leftOut.length - NAMED_MAX} more like these.`);
  // Their names may be secrets.
  const expiring = all.filter(isExpiring).length;
  if (expiring > 0) warnings.push(`Left out ${count(expiring, "expiring key")}.`);
  for (const other of new Set(Array.from(owners.values(), (owner) => owner.stack)))
    if (other !== stack)
      warnings.push(
        `The stack ${quote(other)} owns some of these records, so a plan here needs -stack with that name, or those files removed.`,
      );
  const variables = new Set(records.flatMap(({ secrets = [] }) => secrets.map(({ variable }) => variable)));
  if (variables.size > 0)
    warnings.push(`Secrets are not in the files. Before a plan, set ${[...variables].join(", ")}.`);
  return { records, warnings };
}

function recordOf({ kind, name, body, stored }: Present, entry: Entry | undefined): StackRecord {
  const known = entry?.Secrets ?? [];
  const others = secretPaths(body).filter((path) => !known.some((secret) => secret.path.join() === path.join()));
  const variableFor = (field: unknown): string => `${kind}_${name}_${field}`.replaceAll(/\W+/g, "_").toUpperCase();
  const secrets = [...known, ...others.map((path) => ({ path, variable: variableFor(path.at(-1)) }))];
  // Nobody may run these checks, so a new datacenter starts them with their present status.
  const statuses = new Map(listIn(stored, "Checks").map(({ CheckID, Status }) => [CheckID, Status]));
  const Checks = listIn(body, "Checks").map((check) => ({ ...check, Status: statuses.get(check["CheckID"]) }));
  return {
    kind,
    name,
    body: Checks.length > 0 ? { ...body, Checks } : body,
    ...(secrets.length > 0 && { secrets }),
    ...(entry?.Seed && { isSeed: true }),
  };
}

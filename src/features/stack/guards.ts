// What keeps a plan from being applied, though a server would accept its writes.
import { ClientError, type Transport } from "../../client/transport.ts";
import { quote } from "../../util/quote.ts";
import { listIn } from "./bodies.ts";
import { isExpiring } from "./kinds/keys.ts";
import type { Step } from "./kinds/kind.ts";
import type { State } from "./state.ts";
import type { Survey } from "./survey.ts";
import { idOf, type Named, type Plan, type Problem, type Stack, type Wanted } from "./types.ts";

const NAMED_MAX = 5;
const VALUE_BYTES_DEFAULT = 512 * 1024;
/** A folder that shares nothing with a stack of this size is likely to be another one with the same name. */
const UNRELATED_MIN = 5;

/** The flags that lift stops. */
export interface Waivers {
  readonly overwrite: boolean;
  readonly deleteAll: boolean;
}

function some(all: readonly Named[]): string {
  const more = all.length - NAMED_MAX;
  const names = all.slice(0, NAMED_MAX).map(({ kind, name }) => `${kind} ${quote(name)}`);
  return names.join(", ") + (more > 0 ? `, and ${more} more` : "");
}

/** Each stop says what to do. */
export function stopsOf(
  stack: Stack,
  { plan, survey }: { readonly plan: Plan; readonly survey: Survey },
  { overwrite, deleteAll }: Waivers,
): string[] {
  const { ledger, owned, live } = survey;
  const stops: string[] = [];
  const { owners } = ledger;
  const ownerOf = (record: Named): string => owners.get(idOf(record))?.stack ?? stack.name;
  for (const other of new Set(stack.records.map(ownerOf).filter((owner) => owner !== stack.name))) {
    const theirs = some(stack.records.filter((record) => ownerOf(record) === other));
    stops.push(
      `The stack ${quote(other)} owns ${theirs}. Keep each record in one folder. If this folder is that stack, add -stack with that name.`,
    );
  }
  const deletions = plan.changes.filter(({ action }) => action === "delete").length;
  const isUnrelated = deletions >= UNRELATED_MIN && !stack.records.some((record) => owned.has(idOf(record)));
  if (!deleteAll && stack.records.length === 0 && owned.size > 0)
    stops.push(`The folder is empty. To delete all that the stack ${quote(stack.name)} owns, add -delete-all.`);
  else if (!deleteAll && isUnrelated)
    stops.push(
      `The folder has none of the records that the stack ${quote(stack.name)} owns. If another folder has that name too, give this one its own with -stack. To replace them all, add -delete-all.`,
    );
  if (overwrite) return stops;

  const env = ledger.envOf(stack.name) ?? stack.env;
  const flag = (name: string): string => (name === "" ? "no -env" : `-env ${quote(name)}`);
  if (env !== stack.env)
    stops.push(
      `This datacenter was applied with ${flag(env)}, and now has ${flag(stack.env)}. Check the address. To switch, add -overwrite.`,
    );
  const givenTtl = new Set(plan.changes.filter((each) => each.isChangedByHand && isExpiring(live.get(idOf(each)))));
  if (givenTtl.size > 0)
    stops.push(
      `Given a TTL by hand since the last apply: ${some([...givenTtl])}. A folder cannot give one. To undo that, add -overwrite.`,
    );
  const byHand = plan.changes.filter((each) => each.isChangedByHand && !givenTtl.has(each));
  if (byHand.length > 0)
    stops.push(
      `Changed by hand since the last apply: ${some(byHand)}. Put that into the folder, or undo it with -overwrite.`,
    );
  const objections = plan.changes.flatMap((change) => {
    const objection = live.get(idOf(change))?.objection;
    return objection === undefined || change.action === "keep" || givenTtl.has(change)
      ? []
      : `${some([change])} is not a setting: ${objection}.`;
  });
  if (objections.length > 0)
    stops.push(
      `${objections.slice(0, NAMED_MAX).join(" ")} Take it out of the folder. To write it anyway, or to delete it once it is out, add -overwrite.`,
    );
  return stops;
}

/** A server lets a policy, a role or an auth method go, and what names it silently stops working. */
export function danglingLinks(records: readonly Wanted[], goals: readonly Step[]): Problem[] {
  const deleted = new Set(goals.filter(({ body }) => body === null).map(idOf));
  return records.flatMap(({ kind, body, place }) => {
    const policies = kind === "role" ? listIn(body, "Policies").map(({ Name }) => `policy ${Name}`) : [];
    const links =
      kind === "binding-rule"
        ? [`auth-method ${body["AuthMethod"]}`, `${body["BindType"]} ${body["BindName"]}`]
        : policies;
    const message = (id: string): string => `it names ${id}, which is no longer in the folder and would be deleted`;
    return links.filter((id) => deleted.has(id)).map((id) => ({ ...place, message: message(id) }));
  });
}

/** Keys are not rehearsed, and their limit is the agent's own. */
export async function oversizedKeys(api: Transport, records: readonly Wanted[], live: State): Promise<Problem[]> {
  const bytesOf = ({ body }: Wanted): number => Math.floor((String(body["Value"]).replace(/=*$/, "").length * 3) / 4);
  const isNew = (record: Wanted): boolean => live.get(idOf(record))?.body["Value"] !== record.body["Value"];
  const large = records.filter((each) => each.kind === "key" && isNew(each) && bytesOf(each) > VALUE_BYTES_DEFAULT);
  if (large.length === 0) return [];
  const self = await api.read<{ DebugConfig?: { KVMaxValueSize?: number } }>("agent/self").catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.status !== 403) throw error;
  });
  const limit = self?.value.DebugConfig?.KVMaxValueSize;
  const why =
    limit === undefined
      ? "by default. The token needs agent read to learn of a higher limit"
      : "(limits.kv_max_value_size)";
  return large
    .filter((each) => bytesOf(each) > (limit ?? VALUE_BYTES_DEFAULT))
    .map((each) => ({
      ...each.place,
      message: `the value has ${bytesOf(each)} bytes, and the agent takes ${limit ?? VALUE_BYTES_DEFAULT} ${why}`,
    }));
}

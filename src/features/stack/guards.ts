// Finds the stops of a plan: what keeps it from being applied, though a server would accept its writes. Examples are an
// empty folder, a record that was changed by hand, and another -env than last time.
import { ClientError, type Transport } from "../../client/transport.ts";
import { foldSnake } from "../../util/decode-json.ts";
import { quote } from "../../util/quote.ts";
import { listIn } from "./bodies.ts";
import { isExpiring } from "./kinds/keys.ts";
import type { RecordWrite } from "./kinds/kind.ts";
import { storedSecrets } from "./secrets.ts";
import type { State } from "./state.ts";
import type { StackSurvey } from "./survey.ts";
import {
  idOf,
  type Named,
  type SecretVariable,
  type StackPlan,
  type FileProblem,
  type Stack,
  type Waivers,
  type WantedRecord,
} from "./types.ts";

const NAMED_MAX = 5;
const VALUE_BYTES_DEFAULT = 512 * 1024;
/** Replacing fewer records than this is an ordinary edit. */
const REPLACED_MIN = 5;

/** The first few records, for a message. */
export function some(all: readonly Named[]): string {
  const more = all.length - NAMED_MAX;
  const names = all.slice(0, NAMED_MAX).map(({ kind, name }) => `${kind} ${quote(name)}`);
  return names.join(", ") + (more > 0 ? `, and ${more} more` : "");
}

/** Each stop says what to do. */
export function addStops(stack: Stack, survey: StackSurvey, plan: StackPlan, waivers: Waivers): void {
  const deletions = plan.changes.filter(({ action }) => action === "delete").length;
  const keepsNone = !stack.records.some((record) => survey.owned.has(idOf(record)));
  const name = quote(stack.name);
  if (!waivers.deleteAll && stack.records.length === 0 && survey.owned.size > survey.leaving.size)
    plan.stops.push(`The folder is empty. To delete all that the stack ${name} owns, add -delete-all.`);
  else if (!waivers.deleteAll && keepsNone && deletions >= REPLACED_MIN && survey.recognition.stop === undefined)
    plan.stops.push(
      `The folder has none of the records that the stack ${name} owns. To replace them all, add -delete-all.`,
    );
  addEnvironment(stack, survey, plan, waivers);
  if (!waivers.overwrite) plan.stops.push(...handStops(plan, survey.live), ...secretStops(stack, survey, plan));
}

const placeOf = ({ path }: SecretVariable): string => foldSnake(path.filter((step) => typeof step === "string").join());

/** A plan cannot show that a new variable, as after a dump, has another value than the secret that it stands for. */
function secretStops({ records }: Stack, { owned }: StackSurvey, { changes }: StackPlan): string[] {
  const secretsOf = new Map(records.map((record) => [idOf(record), record.secrets ?? []]));
  const replaced = changes.filter((change) => {
    const { kind, name, action, before, after } = change;
    if (action !== "change" || change.isChangedByHand) return false;
    const applied = owned.get(idOf(change))?.Secrets?.map(placeOf) ?? [];
    const fresh = (secretsOf.get(idOf(change)) ?? []).filter((secret) => !applied.includes(placeOf(secret)));
    if (kind === "key") return fresh.length > 0 && before!["Value"] !== "" && before!["Value"] !== after!["Value"];
    const kept = storedSecrets({ kind, name, body: after! }, fresh);
    return storedSecrets({ kind, name, body: before! }, fresh).some((secret) => !kept.includes(secret));
  });
  if (replaced.length === 0) return [];
  return [
    `A new variable differs from the stored secret: ${some(replaced)}. Give it the stored value, with any final line break. To replace the secret, add -overwrite.`,
  ];
}

function addEnvironment(
  { name, env, records }: Stack,
  { ledger, owned }: StackSurvey,
  plan: StackPlan,
  waivers: Waivers,
): void {
  const last = ledger.headingOf(name)?.Env ?? env;
  if (last === env || owned.size === 0) return;
  const flag = (each: string): string => (each === "" ? "no -env" : `-env ${quote(each)}`);
  const change = `This datacenter was applied with ${flag(last)}, and now has ${flag(env)}.`;
  // An empty folder has no environment to name.
  const isEnded = waivers.overwrite && waivers.deleteAll && records.length === 0 && env === "";
  if (waivers.switchEnv || isEnded) plan.notes.push(`${change} It is switched.`);
  else plan.stops.push(`${change} Check the address. To switch, add -switch-env.`);
}

function handStops(plan: StackPlan, live: State): string[] {
  const stops: string[] = [];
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

/** The IDs of the records that a role or a binding rule names. */
export function linksOf({ kind, body }: Pick<WantedRecord, "kind" | "body">): string[] {
  if (kind === "binding-rule") return [`auth-method ${body["AuthMethod"]}`, `${body["BindType"]} ${body["BindName"]}`];
  return kind === "role" ? listIn(body, "Policies").map(({ Name }) => `policy ${Name}`) : [];
}

/**
 * Finds the records that name a policy, a role or an auth method which the plan deletes or renames. A server allows
 * that, and what names it silently stops working.
 */
export function danglingLinks(
  records: readonly WantedRecord[],
  goals: readonly RecordWrite[],
  live: State,
): FileProblem[] {
  const fates = new Map<string, string>();
  for (const goal of goals) {
    const old = live.get(idOf(goal))?.aliasOf;
    if (goal.body === null) fates.set(idOf(goal), "deleted");
    else if (old !== undefined) fates.set(idOf({ ...goal, name: old }), `renamed to ${quote(goal.name)}`);
  }
  const message = (id: string): string =>
    `it names ${id}, which is no longer in the folder and would be ${fates.get(id)}`;
  return records.flatMap((record) =>
    linksOf(record).flatMap((id) => (fates.has(id) ? { ...record.place, message: message(id) } : [])),
  );
}

/**
 * Finds the values that are too large for the agent. Other records are tried on an agent in memory, but keys are not,
 * and their limit is the real agent's own.
 */
export async function oversizedKeys(
  api: Transport,
  records: readonly WantedRecord[],
  live: State,
): Promise<FileProblem[]> {
  const bytesOf = ({ body }: WantedRecord): number =>
    Math.floor((String(body["Value"]).replace(/=*$/, "").length * 3) / 4);
  const isNew = (record: WantedRecord): boolean => live.get(idOf(record))?.body["Value"] !== record.body["Value"];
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

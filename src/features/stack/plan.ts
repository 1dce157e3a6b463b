// Makes a plan: what differs between a folder and a datacenter, the writes that end that, and what speaks against them.
import type { Transport } from "../../client/transport.ts";
import { stringifyJson } from "../../util/json.ts";
import { quote } from "../../util/quote.ts";
import { ABSENT, hashOf } from "./bodies.ts";
import { danglingLinks, oversizedKeys, stopsOf, type Waivers } from "./guards.ts";
import { addImpact } from "./impact/index.ts";
import type { Step } from "./kinds/kind.ts";
import { type Entries, type Entry, withIds } from "./ledger.ts";
import { carryOut, type Done } from "./order.ts";
import { isRehearsed, type Rehearsal, rehearsalOf, type StartAgent } from "./rehearsal.ts";
import { hasSecretField } from "./secrets.ts";
import { readState, type State, type Tick } from "./state.ts";
import { type Survey, surveyOf } from "./survey.ts";
import { type Body, type Change, idOf, KINDS, type MemoryAgent, type Named, type Plan, type Problem } from "./types.ts";
import type { Stack, Wanted } from "./types.ts";

const USERS_MAX = 5;

/** What planning needs. */
export interface Planner {
  readonly api: Transport;
  readonly startAgent: StartAgent;
  readonly tick: Tick;
}

/** A plan, and all that it takes to carry it out. */
export interface Planned {
  readonly plan: Plan;
  readonly survey: Survey;
  /** In their order. */
  readonly steps: readonly Step[];
  /** For each change, the hashes that its record passes through. The last is the goal. */
  readonly courses: ReadonlyMap<string, readonly string[]>;
  /** The stack's ledger afterwards. */
  readonly entries: Entries;
}

/** The folder has records that a server would refuse. Nothing was written. */
export class FolderError extends Error {
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    super(problems.map(({ path, line, message }) => `${path}${line > 0 ? `:${line}` : ""}: ${message}`).join("\n"));
    this.problems = problems;
  }
}

/** It only reads. @throws FolderError, CliError, ClientError */
export async function makePlan(planner: Planner, stack: Stack, waivers: Waivers): Promise<Planned> {
  const { api, startAgent, tick } = planner;
  const survey = await surveyOf(api, stack, tick);
  const { named, live, datacenter } = survey;
  const rehearse = (): Promise<Rehearsal> => rehearsalOf(live, named, () => startAgent(datacenter), tick);
  const rehearsal = await rehearse();
  try {
    const goals = goalsOf(stack, survey);
    const { transport } = rehearsal.agent;
    const isTried = (step: Step): boolean =>
      isRehearsed(step) && (step.body !== null || rehearsal.state.has(idOf(step)));
    const { done, refused } = await carryOut(transport, rehearsal.state, goals.filter(isTried), tick);
    const problems = [
      ...Array.from(refused, ([step, why]) => problemOf(step, why, stack)),
      ...danglingLinks(stack.records, goals),
      ...(await oversizedKeys(api, stack.records, live)),
    ];
    if (problems.length > 0) throw new FolderError(problems);
    const end = await readState(transport, named.filter(isRehearsed), tick);
    const untried = goals.filter((step) => !isTried(step));
    const planned = compare(stack, survey, rehearsal.state, end, [...untried, ...done]);
    const { plan } = planned;
    for (const [id, why] of rehearsal.leftOut)
      plan.notes.push(`The rehearsal is without ${id}, which it refused: ${why}`);
    plan.stops.push(...stopsOf(stack, planned, waivers));
    const startBefore = async (): Promise<MemoryAgent> => (await rehearse()).agent;
    await addImpact(plan, { live: api, after: rehearsal.agent, startBefore });
    return planned;
  } finally {
    await rehearsal.agent.close();
  }
}

/** A write for each wanted record, and a deletion for each that is owned and no longer wanted. */
function goalsOf({ records }: Stack, { named, live, owned }: Survey): Step[] {
  const wanted = new Set(records.map(idOf));
  const isSown = (record: Wanted): boolean =>
    live.has(idOf(record)) || owned.get(idOf(record))?.Hashes.includes(ABSENT) === false;
  // Deleting a node would take the services of others with it.
  const shared = new Set(
    [...live.values()]
      .filter((each) => each.kind === "service" && !owned.has(idOf(each)))
      .map(({ body }) => body["Node"]),
  );
  const unwanted = named.filter((each) => !wanted.has(idOf(each)) && live.has(idOf(each)));
  return [
    ...records.filter((record) => !(record.isSeed && isSown(record))),
    ...unwanted
      .filter(({ kind, name }) => kind !== "node" || !shared.has(name))
      .map((each) => ({ ...each, body: null })),
  ];
}

function problemOf(step: Step, why: string, { records, name }: Stack): Problem {
  const wanted = records.find((record) => record.kind === step.kind && record.name === step.name);
  if (wanted !== undefined) return { ...wanted.place, message: why + usersOfSubset(why, wanted, records) };
  return { path: name, line: 0, message: `${idOf(step)} is no longer in the folder, but cannot be deleted: ${why}` };
}

/** A server blames the resolver for a missing subset, though the fault may be in the entries that still use it. */
function usersOfSubset(why: string, resolver: Wanted, records: readonly Wanted[]): string {
  const [, service, subset] = /service "(.*?)" does not have a subset named (".*?")/.exec(why) ?? [];
  if (subset === undefined || resolver.name !== `service-resolver/${service}`) return "";
  const uses = ({ kind, body }: Wanted): boolean =>
    kind === "config" && [`"${service}"`, subset].every((word) => stringifyJson(body).includes(word));
  const paths = records.filter((each) => each !== resolver && uses(each)).map(({ place }) => place.path);
  return paths.length === 0 ? "" : `. It is named in ${paths.slice(0, USERS_MAX).join(", ")}`;
}

/** @param start and `end` are the rehearsal's records before and after the steps. */
function compare(stack: Stack, survey: Survey, start: State, end: State, steps: readonly Done[]): Planned {
  const { owned, live, datacenter } = survey;
  const wanted = new Map(stack.records.map((record) => [idOf(record), record]));
  const stepsOf = new Map<string, Done[]>();
  for (const step of steps) stepsOf.set(idOf(step), [...(stepsOf.get(idOf(step)) ?? []), step]);
  const [changes, courses, entries] = [[] as Change[], new Map<string, string[]>(), new Map<string, Entry>()];
  const written = new Set<string>();
  for (const { kind, name } of survey.named.toSorted(byKindAndName)) {
    const named = { kind, name };
    const id = idOf(named);
    const [record, entry, own = []] = [wanted.get(id), owned.get(id), stepsOf.get(id)];
    const before = (start.get(id) ?? live.get(id))?.body ?? null;
    let after: Body | null = before;
    if (own.length > 0) after = kind === "key" ? own[0]!.body : (end.get(id)?.body ?? null);
    const from = hashOf(named, before);
    const to = after === before || (kind === "key" && isSameKey(before, after)) ? from : hashOf(named, after);
    const interims = own.flatMap(({ interim }) => (interim ? hashOf(named, interim.body) : []));
    const isWritten = from !== to || interims.length > 0;
    const isAdopted = entry === undefined && before !== null;
    if (record !== undefined) entries.set(id, entryOf(record, record.isSeed && !isWritten ? sownHash(entry, to) : to));
    if (!isWritten && !isAdopted && (record !== undefined || before === null)) continue;
    if (isWritten) written.add(id);
    courses.set(id, [from, ...interims, to]);
    const action = !isWritten ? "keep" : before === null ? "add" : after === null ? "delete" : "change";
    const isSecret = Boolean(record?.secrets?.length || entry?.Secrets) || hasSecretField([before, after]);
    const isChangedByHand = isWritten && entry !== undefined && !entry.Hashes.includes(from);
    const notes = notesOf(named, action, record !== undefined, interims);
    changes.push({ kind, name, action, before, after, isSecret, isAdopted, isChangedByHand, notes });
  }
  const plan = { stack: stack.name, env: stack.env, datacenter, changes, notes: [], stops: [] };
  return {
    plan,
    survey,
    steps: steps.filter((step) => written.has(idOf(step))),
    courses,
    entries: withIds(entries, live),
  };
}

const isSameKey = (a: Body | null, b: Body | null): boolean =>
  ["Value", "Flags", "ExpiresAt"].every((field) => a?.[field] === b?.[field]);

/** A seed keeps the hash that it was created with. If it leaves the folder, what others wrote then counts as theirs. */
const sownHash = (entry: Entry | undefined, present: string): string =>
  entry?.Hashes.findLast((hash) => hash !== ABSENT) ?? present;

const entryOf = ({ kind, body, secrets, isSeed }: Wanted, hash: string): Entry => ({
  Hashes: [hash],
  ...(secrets?.length ? { Secrets: secrets } : {}),
  ...(isSeed ? { Seed: true } : {}),
  ...(kind === "url" ? { Service: String(body["Name"]) } : {}),
});

const byKindAndName = (a: Named, b: Named): number =>
  KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (a.name < b.name ? -1 : 1);

function notesOf({ kind, name }: Named, action: Change["action"], isWanted: boolean, interims: string[]): string[] {
  if (action === "keep" && !isWanted) return [`${quote(name)} leaves the stack, but stays: it has services of others`];
  if (action === "delete")
    return kind === "auth-method" ? ["its binding rules and the tokens of its logins are deleted with it"] : [];
  return interims.includes(ABSENT) ? ["it is removed for a moment, because no order of writes is valid with it"] : [];
}

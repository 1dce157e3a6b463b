// Makes a plan: what differs between a folder and a datacenter, the writes that remove the differences, and the
// "stops", which are reasons not to apply them. The writes are first tried on a "rehearsal", an agent in memory with a
// copy of the records. The "ledger" is the list, kept in keys, of the records that a stack owns.
import { count } from "../../causes/words.ts";
import type { Transport } from "../../client/transport.ts";
import { stringifyJson } from "../../util/json.ts";
import { ABSENT, isZero } from "./bodies.ts";
import { compare, type Compared } from "./changes.ts";
import { checkQueryHashes } from "./check-query.ts";
import { NOT_SHOWN, shownPlace } from "./folder/problems.ts";
import { addStops, danglingLinks, linksOf, oversizedKeys } from "./guards.ts";
import { addImpact } from "./impact/index.ts";
import type { RecordWrite } from "./kinds/kind.ts";
import { type Heading, namedBy } from "./ledger.ts";
import { carryOut } from "./order.ts";
import { addOwnership } from "./ownership/stops.ts";
import { isRehearsed, type Rehearsal, rehearsalOf, type StartAgent } from "./rehearsal.ts";
import { maskerOf, storedSecrets } from "./secrets.ts";
import { readState, type Tick } from "./state.ts";
import { type StackSurvey, surveyOf } from "./survey.ts";
import { idOf, type MemoryAgent, type FileProblem, type Stack, type Waivers, type WantedRecord } from "./types.ts";
import { unaskable } from "./unaskable.ts";

const USERS_MAX = 5;

/** What planning needs. */
export interface Planner {
  readonly api: Transport;
  readonly startAgent: StartAgent;
  readonly tick: Tick;
}

/** A plan, and all that it takes to carry it out. */
export interface Planned extends Compared {
  readonly survey: StackSurvey;
  /** That of the stack's ledger afterwards. */
  readonly heading: Heading;
}

/** The folder has records that a server would refuse. Nothing was written. */
export class FolderError extends Error {
  readonly problems: readonly FileProblem[];

  constructor(problems: readonly FileProblem[]) {
    super(problems.map(({ path, line, message }) => `${path}${line > 0 ? `:${line}` : ""}: ${message}`).join("\n"));
    this.problems = problems;
  }
}

/** True if `apply` would write anything, be it only the ledger. */
export const hasWork = ({ heading, survey, entries, steps }: Planned): boolean =>
  steps.length > 0 || survey.ledger.writesFor(heading, entries).length > 0;

/** It only reads. @throws FolderError, CliError, ClientError */
export async function makePlan(planner: Planner, stack: Stack, waivers: Waivers): Promise<Planned> {
  const { startAgent, tick } = planner;
  const odd = unaskable(stack.records);
  if (odd.length > 0) throw new FolderError(odd);
  const survey = await surveyOf(planner.api, stack, waivers, tick);
  const { api, named, live, datacenter, owners } = survey;
  // A server's words about one record may quote a secret of another.
  const mask = maskerOf([...live.values()].flatMap((each) => storedSecrets(each, owners.secretIn(each)?.Secrets)));
  const rehearse = (): Promise<Rehearsal> => rehearsalOf(live, named, () => startAgent(datacenter), tick);
  const rehearsal = await rehearse();
  try {
    const goals = goalsOf(stack, survey);
    const { transport } = rehearsal.agent;
    const isTried = (step: RecordWrite): boolean =>
      isRehearsed(step) && (step.body !== null || rehearsal.state.has(idOf(step)));
    const { done, refused } = await carryOut(transport, rehearsal.state, goals.filter(isTried), tick);
    const unknown = withDependents(survey.unknown, [...refused.keys()]);
    const problems = [
      ...[...refused].flatMap(([step, why]) => (unknown.has(idOf(step)) ? [] : problemOf(step, mask(why), stack))),
      ...danglingLinks(stack.records, goals, live),
      ...(await oversizedKeys(api, stack.records, live)),
    ];
    if (problems.length > 0) throw new FolderError(problems);
    const end = await readState(transport, named.filter(isRehearsed), tick);
    const steps = [...goals.filter((step) => !isTried(step)), ...done];
    const outcome = { start: rehearsal.state, end, steps, unknown, queries: await checkQueryHashes(stack) };
    const compared = compare(stack, survey, outcome, !!waivers.takeOver);
    const { plan } = compared;
    plan.notes.push(...notesOf(stack, survey, rehearsal));
    const { primary } = survey.federation;
    const heading = { Stack: stack.name, Env: stack.env, ...survey.recognition.known };
    const planned = {
      ...compared,
      survey,
      heading: primary === datacenter ? heading : { ...heading, Primary: primary },
    };
    addRecognition(planned);
    await addOwnership(stack, survey, compared, waivers);
    addStops(stack, survey, plan, waivers);
    const startBefore = async (): Promise<MemoryAgent> => (await rehearse()).agent;
    const changes = plan.changes.filter((change) => !unknown.has(idOf(change)));
    await addImpact({ ...plan, changes }, { live: api, after: rehearsal.agent, startBefore });
    for (const { notes } of [plan, ...changes]) notes.splice(0, notes.length, ...notes.map(mask));
    return planned;
  } finally {
    await rehearsal.agent.close();
  }
}

/** A folder that may be another team's is stopped only if it would write. */
function addRecognition(planned: Planned): void {
  const { plan, survey } = planned;
  const { stop, note } = survey.recognition;
  if (note !== undefined) plan.notes.push(note);
  if (stop === undefined) return;
  if (hasWork(planned)) plan.stops.push(stop);
  else plan.notes.push(`A change from this folder would be stopped. ${stop}`);
}

/** A write for each wanted record, and a deletion for each that is owned and no longer wanted. */
function goalsOf({ records }: Stack, { named, live, owned, leaving }: StackSurvey): RecordWrite[] {
  const wanted = new Set(records.map(idOf));
  const isSown = (record: WantedRecord): boolean =>
    live.has(idOf(record)) || owned.get(idOf(record))?.Hashes.includes(ABSENT) === false;
  const unwanted = named.filter((each) => !wanted.has(idOf(each)) && live.has(idOf(each)) && !leaving.has(idOf(each)));
  // Deleting a node would take with it all that others have there.
  const deleted = new Set(unwanted.map(idOf));
  const shared = new Set(
    [...live.values()].flatMap((each) => {
      if (each.kind === "service") return deleted.has(idOf(each)) ? [] : each.body["Node"];
      // A stack gives a node no ID.
      return each.kind === "node" && (!isZero(each.others) || each.stored["ID"]) ? each.name : [];
    }),
  );
  return [
    ...records.filter((record) => !(record.isSeed && isSown(record))),
    ...unwanted
      .filter(({ kind, name }) => kind !== "node" || !shared.has(name))
      .map((each) => ({ ...each, body: null })),
  ];
}

/** If the rehearsal refuses a record for lack of its secret, the records that name it cannot be compared either. */
function withDependents(unknown: ReadonlySet<string>, refused: readonly RecordWrite[]): ReadonlySet<string> {
  const missing = new Set(refused.map(idOf).filter((id) => unknown.has(id)));
  const dependents = refused.filter(({ kind, body }) => body && linksOf({ kind, body }).some((id) => missing.has(id)));
  return new Set([...unknown, ...dependents.map(idOf)]);
}

function notesOf({ warnings = [] }: Stack, { unknown, owners }: StackSurvey, { leftOut }: Rehearsal): string[] {
  const notes = warnings.map((warning) => `${shownPlace(warning)}: ${warning.message}`);
  for (const [id, why] of leftOut)
    notes.push(`The dry run leaves out ${id}, which it refused${owners.secretIn(namedBy(id)) ? "." : `: ${why}`}`);
  if (unknown.size > 0)
    notes.push(`Not compared: ${count(unknown.size, "record")} with secrets. They get the values that apply is given.`);
  return notes;
}

function problemOf(step: RecordWrite, why: string, { records, name }: Stack): FileProblem {
  const wanted = records.find((record) => record.kind === step.kind && record.name === step.name);
  if (wanted?.isOutside) return { ...wanted.place, message: NOT_SHOWN };
  if (wanted !== undefined) return { ...wanted.place, message: why + usersOfSubset(why, wanted, records) };
  return { path: name, line: 0, message: `${idOf(step)} is no longer in the folder, but cannot be deleted: ${why}` };
}

/** A server blames the resolver for a missing subset, though the fault may be in the entries that still use it. */
function usersOfSubset(why: string, resolver: WantedRecord, records: readonly WantedRecord[]): string {
  const [, service, subset] = /service "(.*?)" does not have a subset named (".*?")/.exec(why) ?? [];
  if (subset === undefined || resolver.name !== `service-resolver/${service}`) return "";
  const uses = ({ kind, body }: WantedRecord): boolean =>
    kind === "config" && [`"${service}"`, subset].every((word) => stringifyJson(body).includes(word));
  const paths = records.filter((each) => each !== resolver && uses(each)).map(({ place }) => place.path);
  return paths.length === 0 ? "" : `. It is named in ${paths.slice(0, USERS_MAX).join(", ")}`;
}

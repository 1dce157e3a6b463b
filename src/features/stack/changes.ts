// Finds the changes of a plan. The present records were written into an agent in memory, the rehearsal, and the folder
// was written over them. This compares what that agent held before and after the folder's writes.
import type { KeyFields } from "../../types/key-fields.ts";
import { quote } from "../../util/quote.ts";
import { ABSENT, hashOf, UNKNOWN } from "./bodies.ts";
import { linksOf } from "./guards.ts";
import type { RecordWrite } from "./kinds/kind.ts";
import { type Entries, type LedgerEntry, isSecretEntry, namedBy, withIds } from "./ledger.ts";
import type { Done } from "./order.ts";
import { isGlobal } from "./ownership/datacenters.ts";
import { partsIn } from "./ownership/node-parts.ts";
import { asPoliciesAreRenamed } from "./ownership/renames.ts";
import { bodyWith, isSecretRecord, secretPathsOf } from "./secrets.ts";
import type { State } from "./state.ts";
import type { StackSurvey } from "./survey.ts";
import {
  type RecordBody,
  type PlannedChange,
  idOf,
  KINDS,
  type Named,
  type StackPlan,
  type Stack,
  type WantedRecord,
} from "./types.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "compared" }>;

/** The changes. The plan's "stops", the reasons to refuse to apply it, are not filled in yet. */
export interface Compared {
  readonly plan: StackPlan;
  /** In their order. */
  readonly steps: readonly RecordWrite[];
  /** For each change, the hashes that its record passes through. The last is the goal. */
  readonly courses: ReadonlyMap<string, readonly string[]>;
  /** The stack's ledger afterwards: the list of its records, with their hashes. */
  readonly entries: Entries;
  /** The wanted records that another stack owns, or may own. They are in no change, so nothing of them is shown. */
  readonly borrowed: readonly { readonly record: WantedRecord; readonly isSame: boolean }[];
}

/** What a rehearsal has found. */
export interface RehearsalOutcome {
  readonly start: State;
  readonly end: State;
  readonly steps: readonly Done[];
  /** The records that cannot be compared without their secrets. */
  readonly unknown: ReadonlySet<string>;
  /** From `checkQueryHashes`. */
  readonly queries: ReadonlyMap<string, string>;
}

/** @param isTakingOver adopts a global record also if a datacenter could not be asked about it. */
export function compare(stack: Stack, survey: StackSurvey, outcome: RehearsalOutcome, isTakingOver: boolean): Compared {
  const { owned, live, datacenter, owners, federation } = survey;
  const wanted = new Map(stack.records.map((record) => [idOf(record), record]));
  const stepsOf = Map.groupBy(outcome.steps, idOf);
  const changes = [] as PlannedChange[];
  const courses = new Map<string, readonly string[]>();
  const entries = new Map(survey.released);
  const written = new Set<string>();
  const borrowed: Compared["borrowed"][number][] = [];
  const isSecretId = (id: string): boolean => isSecretRecord(wanted.get(id)) || !!owners.secretIn(namedBy(id));
  for (const { kind, name } of survey.named.toSorted(byKindAndName)) {
    const named = { kind, name };
    const id = idOf(named);
    const record = wanted.get(id);
    const entry = owned.get(id);
    const isUnknown = outcome.unknown.has(id);
    const found = isUnknown
      ? guess(record, entry, live.has(id), survey.leaving.has(id))
      : difference(named, survey, outcome, stepsOf.get(id) ?? []);
    const { action, before, after, course } = found;
    const isWritten = action !== "keep";
    const isAdopted = entry === undefined && action !== "add" && course[0] !== ABSENT;
    const isUnchecked = isAdopted && isGlobal(named) && federation.unasked.size > 0;
    if (record !== undefined && ((isUnchecked && !isTakingOver) || owners.ownerOf(named) !== undefined)) {
      borrowed.push({ record, isSame: !isWritten || isUnknown });
      continue;
    }
    const Query = outcome.queries.get(id);
    if (record !== undefined)
      entries.set(id, { ...entryOf(record, course.at(-1)!, isWritten ? undefined : entry), ...(Query && { Query }) });
    else if (!isWritten && course[0] !== ABSENT && isSecretEntry(entry) && !owners.rivalFor(named))
      entries.set(id, { ...entry!, Released: true });
    const isListed = isWritten || isAdopted || (record === undefined && course[0] !== ABSENT);
    if (isListed || isUnknown) courses.set(id, course);
    if (!isListed) continue;
    if (isWritten && !isUnknown) written.add(id);
    // What a role's tokens gain and lose would show the rules of its policies.
    const links = kind === "role" ? [before, after].flatMap((body) => linksOf({ kind, body: body ?? {} })) : [];
    const isSecret =
      isUnchecked ||
      [id, ...links].some(isSecretId) ||
      isSecretEntry(entry) ||
      [before, after].some((body) => secretPathsOf(named, body).length > 0);
    const isChangedByHand = isWritten && !isUnknown && entry !== undefined && !entry.Hashes.includes(course[0]!);
    const change = { kind, name, action, before, after, isSecret, isAdopted, isChangedByHand, notes: [] };
    // Nothing says whether the value of a key without an owner is a secret.
    const isBeforeHidden = stack.isWithoutSecrets && kind === "key" && isAdopted && isWritten;
    changes.push({
      ...change,
      ...(isBeforeHidden && { isBeforeHidden }),
      notes: notesOf(change, survey, record !== undefined, course),
    });
  }
  return {
    plan: { stack: stack.name, env: stack.env, datacenter, changes, notes: [], stops: [] },
    steps: outcome.steps.filter((step) => written.has(idOf(step))),
    courses,
    entries: withIds(entries, live),
    borrowed,
  };
}

interface Difference extends Pick<PlannedChange, "action" | "before" | "after"> {
  readonly course: readonly string[];
}

function difference(
  named: Named,
  { live, owned }: StackSurvey,
  outcome: RehearsalOutcome,
  steps: readonly Done[],
): Difference {
  const { start, end, queries } = outcome;
  const id = idOf(named);
  const isKey = named.kind === "key";
  const rehearsed = (start.get(id) ?? live.get(id))?.body ?? null;
  // Version 0.8.0 stored a check's whole query, which the rehearsal has hidden.
  const CheckPath = named.kind === "url" && live.get(id)?.body["CheckPath"];
  const before = CheckPath ? { ...rehearsed, CheckPath } : rehearsed;
  let after: RecordBody | null = before;
  if (steps.length > 0) after = isKey ? steps[0]!.body : (end.get(id)?.body ?? null);
  const from = hashOf(named, before);
  const to = after === before || (isKey && isSameKey(before, after)) ? from : hashOf(named, after);
  const interims = steps.flatMap(({ interim }) => (interim ? hashOf(named, interim.body) : []));
  const isWritten =
    from !== to || interims.length > 0 || (steps.length > 0 && queries.get(id) !== owned.get(id)?.Query);
  const action = !isWritten ? "keep" : before === null ? "add" : after === null ? "delete" : "change";
  const relinked =
    isWritten && named.kind === "role" && before ? asPoliciesAreRenamed(before, outcome.steps, live) : [];
  return { action, before, after, course: [from, ...relinked.map((body) => hashOf(named, body)), ...interims, to] };
}

/** What the ledger alone says about a record with a secret. */
function guess(
  record: WantedRecord | undefined,
  entry: LedgerEntry | undefined,
  isLive: boolean,
  isLeaving: boolean,
): Difference {
  if (record === undefined)
    return isLeaving
      ? { action: "keep", before: {}, after: {}, course: [UNKNOWN] }
      : { action: "delete", before: {}, after: null, course: [UNKNOWN, ABSENT] };
  const { body } = record;
  if (entry === undefined && !isLive) return { action: "add", before: null, after: body, course: [ABSENT, UNKNOWN] };
  const form = formOf(record);
  const isSame = entry !== undefined && record.secrets !== undefined && (entry.Form ?? form) === form;
  return { action: isSame ? "keep" : "change", before: body, after: body, course: [UNKNOWN] };
}

const formOf = (record: WantedRecord): string =>
  hashOf(
    record,
    bodyWith(record, ({ variable }) => variable),
  );

const isSameKey = (a: RecordBody | null, b: RecordBody | null): boolean =>
  ["Value", "Flags", "ExpiresAt"].every((field) => a?.[field] === b?.[field]);

/** @param unwritten the record's entry, if the plan does not write it. */
function entryOf(record: WantedRecord, hash: string, unwritten: LedgerEntry | undefined): LedgerEntry {
  const { kind, body, isSeed } = record;
  // A seed is a key that is created once, and then left alone. It keeps the hash that it was created with. If it leaves
  // the folder, what others wrote then counts as theirs.
  const sown = isSeed ? unwritten : undefined;
  const secrets = record.secrets?.length ? record.secrets : sown?.Secrets;
  return {
    Hashes: [sown?.Hashes.findLast((each) => each !== ABSENT) ?? hash],
    ...(secrets ? { Secrets: secrets } : {}),
    ...(record.secrets?.length ? { Form: formOf(record) } : {}),
    ...(record.isOutside || sown?.Outside ? { Outside: true } : {}),
    ...(isSeed ? { Seed: true } : {}),
    ...(kind === "url" ? { Service: String(body["Name"]) } : {}),
    ...(kind === "node" ? { Parts: partsIn(body) } : {}),
  };
}

const byKindAndName = (a: Named, b: Named): number =>
  KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (a.name < b.name ? -1 : 1);

function notesOf(
  change: PlannedChange,
  { live, leaving, owners }: StackSurvey,
  isWanted: boolean,
  course: readonly string[],
): string[] {
  const { kind, name, action, isChangedByHand } = change;
  if (action === "keep" && !isWanted) {
    const rival = owners.rivalFor(change);
    if (rival) return [`the stack ${quote(rival.stack)} in the datacenter ${quote(rival.datacenter)} has it too`];
    if (leaving.has(idOf(change))) return [];
    return [`${quote(name)} leaves the stack, but stays: others have something on it, or gave it its ID`];
  }
  if (action === "delete")
    return kind === "auth-method" ? ["its binding rules and the tokens of its logins are deleted with it"] : [];
  const old = live.get(idOf(change))?.aliasOf;
  if (old !== undefined && !isChangedByHand) return [`it is renamed from ${quote(old)}, and its tokens keep it`];
  const isRemoved = course.slice(1, -1).includes(ABSENT);
  return isRemoved ? ["it is removed for a moment, because no order of writes is valid with it"] : [];
}

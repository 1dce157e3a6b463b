// A plan in a file. It holds the folder's records and the hashes of what was reviewed, but no secret.
import { CliError } from "../../cli/cli-error.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { parseJson, stringifyJson } from "../../util/json.ts";
import { quote } from "../../util/quote.ts";
import { UNKNOWN } from "./bodies.ts";
import { type FolderFiles, readFolder } from "./folder/read.ts";
import type { Planned } from "./plan.ts";
import { bodyIn, bodyWith, type Variables } from "./secrets.ts";
import type { DatacenterIdentity } from "./survey.ts";
import { idOf, KINDS, type Stack, type Waivers, type WantedRecord } from "./types.ts";

const FORMAT = "proconsul plan 1";

/**
 * The plan that somebody has agreed to. A record's "course" is the hashes that it passes through, from its present
 * state to its goal.
 */
export interface Review extends DatacenterIdentity {
  readonly courses: readonly (readonly [id: string, hashes: readonly string[]])[];
}

/** The content of the file. */
export interface SavedPlan {
  readonly stack: Stack;
  /** The folder's path, as it was typed. Version 0.3.0 wrote none. */
  readonly dir?: string;
  readonly waivers: Waivers;
  readonly review: Review;
}

/** The review of a plan that was shown. */
export const reviewOf = ({ survey: { datacenter, servers }, courses }: Planned): Review => ({
  datacenter,
  servers,
  courses: [...courses],
});

/** The file's bytes. */
export function encodePlan({ stack, ...rest }: SavedPlan): Uint8Array {
  const records = stack.records.map((each) => ({ ...each, body: each.isOutside ? {} : bodyWith(each, () => "") }));
  return utf8(`${stringifyJson({ format: FORMAT, stack: { ...stack, records, isWithoutSecrets: false }, ...rest })}\n`);
}

/** @throws CliError if it is no plan, or a variable is not set. */
export function decodePlan(path: string, bytes: Uint8Array, variables: Variables): SavedPlan {
  let saved: (SavedPlan & { format?: string }) | null = null;
  try {
    saved = parseJson(text(bytes)) as SavedPlan;
  } catch {
    // It is refused below.
  }
  const records = saved?.stack?.records;
  const isWhole = Array.isArray(records) && Array.isArray(saved?.review?.courses) && saved.waivers !== undefined;
  if (
    saved?.format !== FORMAT ||
    !isWhole ||
    !saved.stack.records.every((each) => KINDS.includes(each?.kind) && each.body)
  )
    throw new CliError(`${quote(path)} is neither a folder, nor a file from "proconsul plan -out" of this version.`);
  const names = saved.stack.records.flatMap(({ secrets = [] }) => secrets.map(({ variable }) => variable));
  // A CI system passes a secret that it does not have as an empty variable.
  const unset = [...new Set(names)].filter((name) => !variables[name]);
  if (unset.length > 0) throw new CliError(`A saved plan holds no secrets. Set ${unset.join(", ")}.`);
  const filled = saved.stack.records.map((record) => ({ ...record, body: bodyIn(record, variables) }));
  return { ...saved, stack: { ...saved.stack, records: filled } };
}

/** The plan's stack, with what its links lead to now. @throws CliError if that cannot be read. */
export async function withLinkedFiles(
  { stack, dir = "" }: SavedPlan,
  files: FolderFiles,
  variables: Variables,
): Promise<Stack> {
  if (!stack.records.some(({ isOutside }) => isOutside)) return stack;
  const now = await readFolder(files, dir, { env: stack.env, variables });
  const found = new Map(now.stack.records.map((record) => [idOf(record), record]));
  const filled = (record: WantedRecord): WantedRecord => {
    const body = found.get(idOf(record))?.body;
    if (body !== undefined && !now.problems.some(({ path }) => path === record.place.path)) return { ...record, body };
    throw new CliError(
      `A saved plan holds no file from outside its folder. Apply it where ${quote(record.place.path)} can be read, as for the plan.`,
    );
  };
  return { ...stack, records: stack.records.map((record) => (record.isOutside ? filled(record) : record)) };
}

/**
 * A new plan may be the reviewed one, or what a run that was stopped has left of it.
 * @throws CliError otherwise.
 */
export function requireReviewed(review: Review, { survey, courses }: Planned): void {
  const isKnown = review.servers.length > 0 && survey.servers.length > 0;
  if (review.datacenter !== survey.datacenter || (isKnown && !survey.servers.some((id) => review.servers.includes(id))))
    throw new CliError(
      `Nothing was written. The plan was made for other servers, of the datacenter ${quote(review.datacenter)}. Check the address.`,
    );
  const reviewed = new Map(review.courses);
  for (const [id, course] of courses) {
    const allowed = reviewed.get(id) ?? [];
    const isAsFound = allowed.includes(course[0]!) || allowed[0] === UNKNOWN;
    if (isAsFound && [course.at(-1), UNKNOWN].includes(allowed.at(-1))) continue;
    if (!isAsFound && allowed.at(-1) === UNKNOWN) {
      if (course[0] === course.at(-1)) continue;
      throw new CliError(
        `Nothing was written. The plan adds ${id}, but that exists with another value. Make a plan with the secrets, or remove the record.`,
      );
    }
    const why = isAsFound
      ? "would get another value than it showed, as from a variable"
      : "has changed since it was made";
    throw new CliError(`Nothing was written. The plan is stale: ${id} ${why}. Make a new plan.`);
  }
}

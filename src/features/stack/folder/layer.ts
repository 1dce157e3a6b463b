// A layer holds the records of a folder's own files, or those of one environment in env/NAME, before the two are put
// together.
import { fold } from "../../../state/row-key.ts";
import { utf8 } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import type { Variables } from "../secrets.ts";
import {
  idOf,
  type RecordKindName,
  type Named,
  type FilePlace,
  type Release,
  type SecretVariable,
  type WantedRecord,
} from "../types.ts";
import { type Problems, shownPlace } from "./problems.ts";
import { type Data, FromEnv, isData } from "./source.ts";

/** A record whose body still has a `FromEnv` for each secret. */
export interface Draft extends Named {
  readonly body: Data;
  readonly place: FilePlace;
  readonly isSeed?: boolean;
}

/** The kinds whose names are case-sensitive. A server ignores the case of all other names. */
const EXACT: ReadonlySet<RecordKindName> = new Set(["key", "binding-rule"]);

/** The same for two records that a server would take for one. */
export const identityOf = ({ kind, name }: Named): string => idOf({ kind, name: EXACT.has(kind) ? name : fold(name) });

/** One set of files. Both maps are by `identityOf`. */
export class Layer {
  readonly drafts: Map<string, Draft> = new Map();
  /** What a block adds to a key or a policy, whose content may be in a file. */
  readonly marks: Map<string, Draft> = new Map();
  readonly releases: Release[] = [];
  readonly problems: Problems;
  readonly variables: Variables;

  constructor(problems: Problems, variables: Variables) {
    this.problems = problems;
    this.variables = variables;
  }

  /** Adds a record. False if it is there already, which is a problem. */
  add(draft: Draft, to: Map<string, Draft> = this.drafts): boolean {
    const first = to.get(identityOf(draft));
    if (first === undefined) to.set(identityOf(draft), draft);
    else {
      const what = `${draft.kind} ${quote(draft.name)}`;
      this.problems.add(draft.place, `${what} is also defined in ${shownPlace(first.place)}: keep only one`);
    }
    return first === undefined;
  }
}

/** The record with the values of its variables, all of those, and the ones that have no value. */
export function resolved(
  draft: Draft,
  variables: Variables,
): { record: WantedRecord; sources: FromEnv[]; unset: FromEnv[] } {
  const secrets: SecretVariable[] = [];
  const sources: FromEnv[] = [];
  const unset: FromEnv[] = [];
  const filled = (value: unknown, path: SecretVariable["path"]): unknown => {
    if (value instanceof FromEnv) {
      const given = variables[value.variable];
      const secret = typeof given === "string" ? given : "";
      // A CI system passes a secret that it does not have as an empty variable.
      if (secret === "") unset.push(value);
      secrets.push({ path, variable: value.variable });
      sources.push(value);
      return draft.kind === "key" ? utf8(secret).toBase64() : secret;
    }
    if (Array.isArray(value)) return value.map((item, index) => filled(item, [...path, index]));
    if (!isData(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, filled(inner, [...path, key])]));
  };
  const body = filled(draft.body, []) as Data;
  return { record: { ...draft, body, ...(secrets.length > 0 && { secrets }) }, sources, unset };
}

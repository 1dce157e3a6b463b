// Validation helpers shared by several kinds of configuration entries.
import type { UserMap } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";

/** An entry's decoded fields, as defined in kind-fields.ts. */
export type EntryFields = UserMap<unknown> & { Kind: string; Name: string };

/** Validates an entry of one kind and adds any problems to `faults`. */
export type EntryCheck = (entry: EntryFields, faults: string[]) => void;

/** Matches every service. */
export const WILDCARD = "*";

/** The items of a list field. Empty if the field is absent. */
export const items = <T>(entry: UserMap<unknown>, name: string): T[] => (entry[name] ?? []) as T[];

/** Matches a request by its path, headers and method. */
export interface HttpMatch {
  PathExact?: string;
  PathPrefix?: string;
  PathRegex?: string;
  Header?: ({ Name: string } & Record<string, unknown>)[];
  Methods?: string[];
}

const HEADER_MATCHES = ["Present", "Exact", "Prefix", "Suffix", "Contains", "Regex"] as const;

/** Validates an HTTP match in a router or an intention. */
export function checkHttpMatch(
  { PathExact = "", PathPrefix = "", PathRegex = "", Header = [], Methods = [] }: HttpMatch,
  where: string,
  faults: string[],
): void {
  if ([PathExact, PathPrefix, PathRegex].filter((path) => path !== "").length > 1)
    faults.push(`${where} should only contain at most one of PathExact, PathPrefix, or PathRegex`);
  if (PathExact !== "" && !PathExact.startsWith("/"))
    faults.push(`${where}.PathExact doesn't start with '/': ${quote(PathExact)}`);
  if (PathPrefix !== "" && !PathPrefix.startsWith("/"))
    faults.push(`${where}.PathPrefix doesn't start with '/': ${quote(PathPrefix)}`);
  for (const [at, header] of Header.entries()) {
    if (header.Name === "") faults.push(`${where}.Header[${at}] missing required Name field`);
    if (HEADER_MATCHES.filter((match) => header[match]).length !== 1)
      faults.push(
        `${where}.Header[${at}] should only contain one of Present, Exact, Prefix, Suffix, Contains, or Regex`,
      );
  }
  if (new Set(Methods).size < Methods.length) faults.push(`${where}.Methods contains a method more than once`);
}

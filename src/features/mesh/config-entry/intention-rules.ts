// Validation for `service-intentions`, which controls access between services.
import { quote } from "../../../util/quote.ts";
import { checkHttpMatch, type EntryFields, type HttpMatch, items, WILDCARD } from "./rule-helpers.ts";

/** The providers whose tokens an intention requires. */
export interface JwtRequirement {
  Providers?: { Name?: string }[];
}

/** One source of a `service-intentions` entry. */
export interface IntentionSource {
  Name: string;
  Action?: string;
  Permissions?: { Action: string; HTTP?: HttpMatch; JWT?: JwtRequirement }[];
  Precedence: number;
  Type: string;
  Peer?: string;
  Description?: string;
  LegacyID?: string;
  LegacyMeta?: Record<string, string>;
  LegacyCreateTime?: string;
  LegacyUpdateTime?: string;
}

/** An intention's precedence depends on whether its destination and source are wildcards. */
const precedence = (destination: string, source: string): number =>
  destination === WILDCARD ? (source === WILDCARD ? 5 : 6) : source === WILDCARD ? 8 : 9;

/** Fills in type and precedence, and puts wildcards last, as Consul does. Otherwise the sources keep their order. */
export function completeIntentions(entry: EntryFields): void {
  const sources = items<IntentionSource>(entry, "Sources");
  for (const source of sources) {
    if (source.Type === "") source.Type = "consul";
    source.Precedence = precedence(entry.Name, source.Name);
  }
  sources.sort((a, b) => b.Precedence - a.Precedence);
}

const partlyWild = (name: string): boolean => name !== WILDCARD && name.includes(WILDCARD);

/** Checks that each source appears once and has either an action or permissions. */
export function checkIntentions(entry: EntryFields, faults: string[]): void {
  if (partlyWild(entry.Name)) faults.push("Name: wildcard character '*' cannot be used with partial values");
  const sources = items<IntentionSource>(entry, "Sources");
  if (sources.length === 0) faults.push("At least one source is required");
  const seen = new Set<string>();
  for (const [at, source] of sources.entries()) {
    const where = `Sources[${at}]`;
    const { Name, Action = "", Permissions = [], Type, Peer = "" } = source;
    if (Name === "") faults.push(`${where}.Name is required`);
    if (partlyWild(Name)) faults.push(`${where}.Name: wildcard character '*' cannot be used with partial values`);
    if (Type !== "consul") faults.push(`${where}.Type must be set to 'consul'`);
    if (Permissions.length > 0) {
      if (Action !== "") faults.push(`${where}.Action must be omitted if Permissions are specified`);
      if (entry.Name === WILDCARD)
        faults.push(`${where}.Permissions cannot be specified with intentions with wildcarded destinations`);
    } else if (Action !== "allow" && Action !== "deny") faults.push(`${where}.Action must be set to 'allow' or 'deny'`);
    for (const [index, permission] of Permissions.entries()) {
      const place = `${where}.Permissions[${index}]`;
      if (permission.Action !== "allow" && permission.Action !== "deny")
        faults.push(`${place}.Action must be set to 'allow' or 'deny'`);
      if (permission.HTTP === undefined && permission.JWT === undefined)
        faults.push(`${place}.HTTP or ${place}.JWT is required`);
      if (permission.HTTP !== undefined) checkHttpMatch(permission.HTTP, `${place}.HTTP`, faults);
    }
    const id = `${Peer}/${Name}`;
    if (seen.has(id)) faults.push(`${where} defines ${quote(Name)} more than once`);
    seen.add(id);
  }
}

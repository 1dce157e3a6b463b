// The HTTP `Permissions` of one intention, as a rule of Envoy's RBAC filter:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/rbac/v3/rbac.proto
import type { HeaderMatch } from "../../../../../types/discovery-chain.ts";
import type { Work } from "../../../../../util/interruptible-work.ts";
import type { JwtRequirement } from "../../../config-entry/intention-rules.ts";
import { textSize } from "../../../config-entry/text-size.ts";
import type { PatternCheck } from "../envoy-patterns.ts";
import { isHeaderName } from "../envoy-values.ts";
import type { EnvoyJson } from "../source.ts";
import { itemPattern } from "./header-lists.ts";
import { anySpelling, HIDDEN_DOTS, ODD_SLASH } from "./path-spellings.ts";
import type { SidecarWarnings } from "./settings.ts";

/** One item of an intention's `Permissions`. */
export interface Permission {
  Action?: string;
  HTTP?: { PathExact?: string; PathPrefix?: string; PathRegex?: string; Header?: Header[]; Methods?: string[] };
  JWT?: JwtRequirement;
}

type Header = HeaderMatch & { Contains?: string; IgnoreCase?: boolean };

/** A permission as it is enforced. */
interface Step {
  readonly allows: boolean;
  readonly rule: EnvoyJson;
  readonly dependsOnPath?: boolean;
}

/** Says that a field cannot be enforced. */
type Refuse = (field: string, why: string) => void;

/** A longer value is looked for anywhere in its header, so that no pattern is too large for Envoy. */
const PATTERN_CHARS_MAX = 4096;
/** The same for a path, whose pattern grows with each slash. */
const PATH_CHARS_MAX = 512;
/** Building from this much of a permission takes about as long as handling a row. */
const ROW_CHARS = 32;

/** Matches everything, as a permission or as a principal. */
export const ANY: EnvoyJson = { any: true };

const allOf = (rules: EnvoyJson[]): EnvoyJson => (rules.length > 1 ? { and_rules: { rules } } : (rules[0] ?? ANY));
const anyOf = (rules: EnvoyJson[]): EnvoyJson => (rules.length > 1 ? { or_rules: { rules } } : rules[0]!);
const pathMatches = (regex: string): EnvoyJson => ({ url_path: { path: { safe_regex: { regex } } } });

/** True if a valid token is required. */
export const needsJwt = (jwt: unknown): boolean => Object.values(jwt ?? {}).some(isSet);

const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));

/** Matches the requests that are allowed, or is null if none is. The first permission that matches decides. */
export function* allowedRequests(
  permissions: readonly Permission[],
  otherwise: boolean,
  isUsable: PatternCheck,
  report: SidecarWarnings,
): Work<EnvoyJson | null> {
  const steps: Step[] = [];
  for (const [at, permission] of permissions.entries()) {
    const { PathRegex, Header } = permission.HTTP ?? {};
    yield* isUsable.prepare([PathRegex, ...(Header ?? []).map(({ Regex }) => Regex)]);
    steps.push(stepOf(permission, isUsable, report.at(`Permissions[${at}].`)));
    yield Math.ceil(textSize(permission) / ROW_CHARS);
  }
  steps.push({ allows: otherwise, rule: ANY });
  // A path with hidden dot segments, such as "/x%2F..%2Fadmin", may lead anywhere, so no rule on paths can judge it.
  if (steps.some(({ dependsOnPath }) => dependsOnPath) && steps.some(({ allows }) => !allows))
    steps.unshift({ allows: false, rule: pathMatches(HIDDEN_DOTS) });
  return firstAllows(steps);
}

/**
 * Builds a rule that matches if the first matching step allows. RBAC's rules have no order, so a later allow must
 * exclude the earlier denials. Halving the list keeps the result small, and within protobuf's limit on nesting.
 */
function firstAllows(steps: readonly Step[]): EnvoyJson | null {
  if (!steps.some(({ allows }) => allows)) return null;
  if (steps.every(({ allows }) => allows)) return anyOf(steps.map(({ rule }) => rule));
  const before = steps.slice(0, steps.length >> 1);
  const early = firstAllows(before);
  const late = firstAllows(steps.slice(before.length));
  if (late === null) return early;
  const denials = before.filter(({ allows }) => !allows).map(({ rule }) => rule);
  const reached = denials.length === 0 ? late : allOf([{ not_rule: anyOf(denials) }, late]);
  return early === null ? reached : anyOf([early, reached]);
}

/** A condition that cannot be enforced is left out, and the permission then denies all that the others match. */
function stepOf(
  { Action, HTTP = {}, JWT, ...unknown }: Permission,
  isUsable: PatternCheck,
  report: SidecarWarnings,
): Step {
  let allows = Action === "allow";
  const refuse: Refuse = (field, why) => {
    allows = false;
    report.deny(field, `${why}, so all requests that meet the permission's other conditions are denied`);
  };
  const { PathExact, PathPrefix, PathRegex, Header = [], Methods = [], ...unknownHttp } = HTTP ?? {};
  refuseAll(unknown, "", refuse);
  refuseAll(unknownHttp, "HTTP.", refuse);
  if (needsJwt(JWT)) refuse("JWT", "is not supported");

  const rules: EnvoyJson[] = [];
  const isRefused = !PathExact && !PathPrefix && PathRegex && !isUsable(PathRegex);
  if (isRefused) refuse("HTTP.PathRegex", "is too large, one too many, or not valid RE2");

  if (Methods.some((method) => !/^[A-Z][A-Z_-]*$/.test(method)))
    refuse("HTTP.Methods", "must be methods in upper case");
  else if (Methods.length > 0)
    rules.push(anyOf(Methods.map((exact) => ({ header: { name: ":method", string_match: { exact } } }))));

  const headers = Header.filter((header, at) => isEnforceable(header, `HTTP.Header[${at}].`, isUsable, refuse));
  const hasPath = !isRefused && Boolean(PathExact || PathPrefix || PathRegex);
  if (hasPath) rules.unshift(pathRule(HTTP, allows));
  const dependsOnPath = hasPath && (Boolean(PathExact) || PathPrefix !== "/");
  return { allows, dependsOnPath, rule: allOf([...rules, ...headers.map((header) => headerRule(header, allows))]) };
}

function pathRule({ PathExact, PathPrefix, PathRegex }: NonNullable<Permission["HTTP"]>, allows: boolean): EnvoyJson {
  const text = PathExact || PathPrefix;
  const written = text
    ? { url_path: { path: PathExact ? { exact: text } : { prefix: text } } }
    : pathMatches(PathRegex!);
  if (allows) return written;
  // This path keeps a request out, so "//admin" must count as "/admin".
  if (!text || text.length > PATH_CHARS_MAX) return anyOf([written, pathMatches(ODD_SLASH)]);
  return pathMatches(anySpelling(text) + (PathExact ? "" : ".*"));
}

/** Returns true if any field is set. Such a field comes from a later version, or from Consul. */
function refuseAll(fields: object, where: string, refuse: Refuse): boolean {
  const names = Object.entries(fields).flatMap(([name, value]) => (isSet(value) ? [name] : []));
  for (const name of names) refuse(where + name, "is unknown");
  return names.length > 0;
}

function isEnforceable(header: Header, where: string, isUsable: PatternCheck, refuse: Refuse): boolean {
  const {
    Name,
    Present,
    Exact,
    Prefix,
    Suffix,
    Contains,
    Regex,
    Invert: _invert,
    IgnoreCase: _case,
    ...unknown
  } = header;
  if (refuseAll(unknown, where, refuse)) return false;
  if (!isHeaderName((Name ?? "").replace(/^:/, ""))) refuse(`${where}Name`, "is not the name of a header");
  else if ([Present, Exact, Prefix, Suffix, Contains, Regex].filter(Boolean).length !== 1)
    refuse(`${where}Name`, "needs exactly one condition");
  else if (Regex && !isUsable(Regex)) refuse(`${where}Regex`, "is too large, one too many, or not valid RE2");
  else return true;
  return false;
}

function headerRule(header: Header, allows: boolean): EnvoyJson {
  const { Present, Exact, Prefix, Suffix, Contains, Regex, Invert = false, IgnoreCase = false } = header;
  const name = header.Name.toLowerCase();
  const rule = (match: EnvoyJson, invert_match: boolean): EnvoyJson => ({ header: { name, ...match, invert_match } });
  const pattern = (regex: string): EnvoyJson => ({ safe_regex: { regex: `${IgnoreCase ? "(?i)" : ""}${regex}` } });
  if (Present) return rule({ present_match: true }, Invert);
  if (allows !== Invert || name.startsWith(":")) {
    const text = Exact
      ? { exact: Exact }
      : Prefix
        ? { prefix: Prefix }
        : Suffix
          ? { suffix: Suffix }
          : { contains: Contains };
    return rule({ string_match: Regex ? pattern(Regex) : { ...text, ignore_case: IgnoreCase } }, Invert);
  }
  // This value keeps a request out. It must not hide in a list, or beside another header of the same name.
  const text = Exact || Prefix || Suffix || Contains || "";
  const isLong = text.length > PATTERN_CHARS_MAX;
  const found = rule(
    { string_match: isLong ? { contains: text, ignore_case: IgnoreCase } : pattern(itemPattern(header)) },
    false,
  );
  return Invert ? allOf([rule({ present_match: true }, false), { not_rule: found }]) : found;
}

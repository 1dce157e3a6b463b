// Which HTTP requests a route or an intention's permission matches, in words.
import type { HeaderMatch, RouteMatch } from "../../src/types/discovery-chain.ts";

const TESTS = { Exact: "equal", Prefix: "start with", Suffix: "end with", Contains: "contain", Regex: "match" };

/** "GET requests to paths that start with /v2". */
export function requestsText({ PathExact, PathPrefix, PathRegex, CaseInsensitive, Methods }: RouteMatch): string {
  const path =
    PathExact ?? (PathPrefix ? `paths that start with ${PathPrefix}` : PathRegex && `paths that match ${PathRegex}`);
  return `${Methods?.length ? `${Methods.join(", ")} ` : ""}requests to ${path || "any path"}${CaseInsensitive && !PathRegex ? " in any case" : ""}`;
}

function conditionText(what: string, condition: HeaderMatch & { IgnoreCase?: boolean }): string {
  const [field, verb] = Object.entries(TESTS).find(([name]) => condition[name as "Exact"]) ?? [];
  const test = field
    ? `${verb} “${condition[field as "Exact"]}”${condition.IgnoreCase ? " in any case" : ""}`
    : "be present";
  return `The ${what} ${condition.Name} must ${condition.Invert ? "not " : ""}${test}.`;
}

/** A sentence for each condition on a header or the query. */
export const conditionsOf = ({ Header, QueryParam }: RouteMatch): string[] => [
  ...(Header ?? []).map((each) => conditionText("header", each)),
  ...(QueryParam ?? []).map((each) => conditionText("query parameter", each)),
];

// The conditions of a route, for Envoy or gRPC:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/route/v3/route_components.proto
// https://github.com/grpc/proposal/blob/master/A28-xds-traffic-splitting-and-routing.md
import type { HeaderMatch, RouteMatch } from "../../../../types/discovery-chain.ts";
import { quote } from "../../../../util/quote.ts";
import type { PatternCheck } from "./envoy-patterns.ts";
import { type Flavour, grouped, isHeaderName, type Warn, wholeMatcher } from "./envoy-values.ts";
import type { EnvoyJson } from "./source.ts";

/** Every gRPC call has these headers. The libraries add them after they have chosen a route, so we decide instead. */
const OF_EVERY_CALL: ReadonlyMap<string, string> = new Map([
  [":method", "POST"],
  ["content-type", "application/grpc"],
  ["te", "trailers"],
]);
/** Other headers that a gRPC library cannot see when it chooses a route. */
const HIDDEN_FROM_GRPC = /^(:|grpc-|host$|user-agent$)|-bin$/;
const QUERY_NAME_MAX = 256;

/** Returns null if no request can meet the conditions. The route is then left out. */
export function routeMatch(match: RouteMatch, flavour: Flavour, isUsable: PatternCheck, warn: Warn): EnvoyJson | null {
  const { PathExact, PathPrefix = "/", PathRegex, CaseInsensitive, Header = [], QueryParam = [], Methods = [] } = match;
  const never = (field: string, why: string): null => {
    warn(field, `${why}, so the route never matches`);
    return null;
  };
  const patterns = { PathRegex: [{ Regex: PathRegex }], Header, QueryParam };
  for (const [field, list] of Object.entries(patterns))
    for (const { Regex } of list)
      // gRPC for Python has the same RE2 as Envoy, in an older version.
      if (Regex && !isUsable(Regex))
        return never(
          field,
          `has the pattern ${quote(Regex)}, which is too large, one too many, or not valid RE2 for this client`,
        );
  if (QueryParam.some(({ Name }) => Name.length > QUERY_NAME_MAX))
    return never("QueryParam", `has a name of more than ${QUERY_NAME_MAX} characters`);
  if (flavour === "grpc" && QueryParam.length > 0) return never("QueryParam", "needs a query, which gRPC calls lack");
  if (flavour === "grpc" && Methods.length > 0 && !Methods.includes("POST"))
    return never("Methods", "lacks POST, the method of all gRPC calls");

  const headers: EnvoyJson[] = [];
  for (const header of Header) {
    const name = header.Name.toLowerCase();
    const known = flavour === "grpc" ? OF_EVERY_CALL.get(name) : undefined;
    // The names of gRPC's metadata allow fewer characters than those of HTTP's headers.
    const canExist = flavour === "grpc" ? /^:?[\w.-]+$/.test(name) : isHeaderName(name.replace(/^:/, ""));
    if (known !== undefined || !canExist) {
      if (!holds(header, known)) return never("Header", `has a condition on ${quote(name)} that nothing can meet`);
    } else if (flavour === "grpc" && HIDDEN_FROM_GRPC.test(name))
      return never("Header", `names ${quote(name)}, which gRPC cannot route by`);
    else headers.push(...headerMatchers(name, header, flavour));
  }
  if (flavour === "envoy" && Methods.length > 0) {
    const methods = Methods.filter((method) => /^[\w-]+$/.test(method));
    if (methods.length === 0) return never("Methods", "has no valid method");
    headers.push({ name: ":method", string_match: { safe_regex: { regex: methods.join("|") } } });
  }
  const query = QueryParam.map((param) => ({
    name: param.Name,
    ...(param.Present ? { present_match: true } : { string_match: stringMatcher(param) }),
  }));
  return {
    ...(PathExact ? { path: PathExact } : PathRegex ? { safe_regex: regex(PathRegex) } : { prefix: PathPrefix }),
    // `case_sensitive` has no effect on a pattern. gRPC for Java ignores case unless it is told otherwise.
    ...(!PathRegex && (CaseInsensitive || flavour === "grpc") && { case_sensitive: !CaseInsensitive }),
    ...(headers.length > 0 && { headers }),
    ...(query.length > 0 && { query_parameters: query }),
  };
}

function headerMatchers(name: string, header: HeaderMatch, flavour: Flavour): EnvoyJson[] {
  const present = { name, present_match: true };
  const inverted = header.Invert && { invert_match: true };
  if (header.Present) return [{ ...present, ...inverted }];
  const matcher = { name, string_match: stringMatcher(header), ...inverted };
  // A missing header meets no condition on its value, even an inverted one. gRPC for Node alone would say it does.
  return header.Invert && flavour === "grpc" ? [present, matcher] : [matcher];
}

const stringMatcher = ({ Exact = "", Prefix, Suffix, Regex }: Omit<HeaderMatch, "Name">): EnvoyJson =>
  Regex ? { safe_regex: regex(Regex) } : Prefix ? { prefix: Prefix } : Suffix ? { suffix: Suffix } : { exact: Exact };

/** gRPC for Node only puts `^` and `$` around a pattern, which changes the meaning of `a|b`. */
const regex = (pattern: string): EnvoyJson => ({ regex: grouped(pattern) });

/** Whether a header with this value, or a missing one, meets the condition. */
function holds({ Present, Exact, Prefix, Suffix, Regex, Invert = false }: HeaderMatch, value?: string): boolean {
  if (Present) return (value !== undefined) !== Invert;
  if (value === undefined) return false;
  if (Regex) return wholeMatcher(Regex)?.(value) !== Invert;
  return (Prefix ? value.startsWith(Prefix) : Suffix ? value.endsWith(Suffix) : value === Exact) !== Invert;
}

// Decides whether a request meets a route's conditions, as Envoy does:
// https://www.envoyproxy.io/docs/envoy/latest/api-v3/config/route/v3/route_components.proto#config-route-v3-routematch
import type { HeaderMatch, RouteMatch } from "../../types/discovery-chain.ts";
import { checkPatterns } from "../../util/pattern-size.ts";
import type { RE2JS } from "./re2.ts";
import { messageOf, RoutingError } from "./routing-error.ts";

/** RE2 takes at most a pattern's size times the text's length in steps. A request may use this many in all. */
const STEPS_MAX = 4_000_000;

/** A request, as the rules see it. */
export interface MatchedRequest {
  readonly method: string;
  /** Encoded, and without the query. */
  readonly path: string;
  /** With its question mark, or "". */
  readonly search: string;
  /** The value of a header or a pseudo-header, by its name in lower case. */
  header(name: string): string | undefined;
  /** How many of the `STEPS_MAX` steps the regular expressions have used on this request. */
  steps: number;
}

/** Tests a request. @throws RoutingError if its texts are too long for the patterns. */
export type Matcher = (asked: MatchedRequest) => boolean;
type TextTest = (text: string, asked: MatchedRequest) => boolean;

let engine: typeof RE2JS | undefined;

/**
 * Loads RE2, which is large, so it is loaded only for routes with a regular expression. The module is cached and not
 * its promise, because workerd does not let requests share one.
 */
export async function loadEngine(): Promise<void> {
  engine ??= (await import("./re2.ts")).RE2JS;
}

/** The request that `fetch` will send: the path has no dot segments and no fragment, and is encoded. */
export function askedOf(service: string, path: string, method: string, headers: Headers): MatchedRequest {
  const { pathname, search } = new URL(`http://service${path}`);
  let all: Map<string, string> | undefined;
  const host = headers.get("host") ?? service;
  const pseudo = { ":method": method.toUpperCase(), ":path": pathname + search, ":authority": host, host };
  return {
    method: pseudo[":method"],
    path: pathname,
    search,
    header: (name) => (all ??= new Map([...headers, ...Object.entries(pseudo)])).get(name),
    steps: 0,
  };
}

/** The first value of a query parameter. Nothing is decoded. */
export function parameterOf({ search }: MatchedRequest, name: string): string | undefined {
  for (const pair of search.slice(1).split("&")) {
    if (pair === name) return "";
    if (pair.startsWith(`${name}=`)) return pair.slice(name.length + 1);
  }
  return undefined;
}

/** The patterns of a route. */
export function patternsOf({ PathRegex, Header = [], QueryParam = [] }: RouteMatch): string[] {
  return [PathRegex, ...[...Header, ...QueryParam].map(({ Regex }) => Regex)].filter((each) => !!each) as string[];
}

/** Call `loadEngine` before the matcher runs, if the route has patterns. A route with a bad one matches nothing. */
export function matcherOf(match: RouteMatch, warn: (message: string) => void): Matcher {
  const { PathExact, PathPrefix = "/", PathRegex, CaseInsensitive, Header = [], QueryParam = [], Methods = [] } = match;
  let compiled: Map<string, RE2JS> | null | undefined;
  const compile = (): typeof compiled => {
    try {
      const patterns = patternsOf(match);
      for (const pattern of patterns) checkPatterns([pattern]);
      return new Map(patterns.map((pattern) => [pattern, (engine as typeof RE2JS).compile(pattern)]));
    } catch (error) {
      warn(`matches nothing: ${messageOf(error)}`);
      return null;
    }
  };
  const textTest = ({ Exact, Regex, Prefix, Suffix }: Partial<HeaderMatch>): TextTest => {
    if (Exact) return (text) => text === Exact;
    if (Regex) return (text, asked) => isWholeMatch(compiled?.get(Regex) as RE2JS, text, asked);
    return (text) => text.startsWith(Prefix ?? "") && text.endsWith(Suffix ?? "");
  };
  const fold = (text: string): string => (CaseInsensitive && !PathRegex ? text.toLowerCase() : text);
  const pathTest = textTest({ Exact: PathExact && fold(PathExact), Regex: PathRegex, Prefix: fold(PathPrefix) });
  const tests: Matcher[] = [
    ({ method }) => !Methods.length || Methods.includes(method),
    (asked) => pathTest(fold(asked.path), asked),
    ...Header.map((header): Matcher => {
      const name = header.Name.toLowerCase();
      const test = textTest(header);
      const isInverted = !!header.Invert;
      return (asked) => {
        const value = asked.header(name);
        // An absent header meets no condition on its value, not even an inverted one.
        return value === undefined ? isInverted && !!header.Present : test(value, asked) !== isInverted;
      };
    }),
    ...QueryParam.map((parameter): Matcher => {
      const test = textTest(parameter);
      return (asked) => {
        const value = parameterOf(asked, parameter.Name);
        return value !== undefined && test(value, asked);
      };
    }),
  ];
  return (asked) => {
    if (compiled === undefined) compiled = compile();
    return !!compiled && tests.every((test) => test(asked));
  };
}

function isWholeMatch(pattern: RE2JS, text: string, asked: MatchedRequest): boolean {
  asked.steps += pattern.programSize() * text.length;
  if (asked.steps > STEPS_MAX)
    throw new RoutingError(`a text of ${text.length} characters is too long for the routes' regular expressions`);
  return pattern.testExact(text);
}

// A sample path for every route that accepts `?index=`. The list comes from the route table, so new routes are checked
// against the wire rules automatically.
import { routes } from "../../../scripts/whole-api.ts";
import type { TestAgent } from "../../support/agent.ts";

const NO_SUCH_ID = "00000000-0000-0000-0000-000000000000";

/** The value for `/*` in routes that do not accept an arbitrary name. */
const TAILS = new Map([
  ["/v1/health/state/*", "any"],
  ["/v1/session/info/*", NO_SUCH_ID],
  ["/v1/query/*", NO_SUCH_ID],
  ["/v1/config/*", "service-defaults"],
]);

/** The areas for which Consul documents blocking queries. Its web UI routes follow different rules. */
const AREAS = /^\/v1\/(?:kv|catalog|health|session|coordinate|query|config)(?:\/|$)/;

/** Paths that read replicated state. No test creates the names in them. */
export const blockingPaths: readonly string[] = [
  ...routes
    .filter(({ method, params, path }) => method === "GET" && params.includes("index") && AREAS.test(path))
    .map(({ path }) => (path.endsWith("/*") ? path.slice(0, -1) + (TAILS.get(path) ?? "absent") : path)),
  "/v1/kv/absent?recurse",
  "/v1/kv/absent?keys",
  "/v1/kv/?keys",
];

/** `path` with one more parameter. */
export const withParam = (path: string, param: string): string => `${path}${path.includes("?") ? "&" : "?"}${param}`;

/** The index of an answer to `path`, now. */
export async function indexOf(agent: TestAgent, path: string): Promise<number> {
  return Number((await agent.fetch("GET", path)).header("x-consul-index"));
}

// Finds each route's permissions by sending it a request and watching the gate. Routes declare no permissions: the
// endpoints that they call do, depending on their arguments.
import { mock } from "node:test";
import { ALL_RIGHTS, type Need, type Rights } from "../../src/acl/rights.ts";
import { type Guarded, noToken } from "../../src/endpoint/endpoint.ts";
import type { RouteRow } from "../../src/http/route-table.ts";
import { Gate } from "../../src/rpc/acl-gate.ts";
import { OperationalError } from "../../src/types/error.ts";
import { startTestAgent, type TestAgent, TestRequest } from "../../test/support/agent.ts";
import { code } from "./markdown.ts";
import { HEADERS, populate, type Sample, samplesOf, SETTINGS } from "./sample-requests.ts";

type Endpoint = Guarded<unknown, unknown, unknown>;

/** A use of a route that is not refused without a token, although ACLs deny by default. */
export interface OpenUse {
  route: RouteRow;
  /** Which use, if the route has several. */
  label: string | undefined;
  /** The reply has only what the token may see, and so nothing. */
  isFiltered: boolean;
}

/**
 * Describes the permissions of each route.
 * @param open is told of each use that needs no token
 * @throws Error if a sample request is refused before it is authorized.
 */
export async function observePermissions(
  routes: readonly RouteRow[],
  open: (use: OpenUse) => void = () => {},
): Promise<Map<RouteRow, string>> {
  const server = await startTestAgent({ settings: SETTINGS });
  try {
    const fixtures = await populate(server);
    const permissions = new Map<RouteRow, string>();
    for (const route of routes) {
      const texts: string[] = [];
      const samples = samplesOf(route, fixtures);
      for (const sample of samples) {
        const text = await observe(server, route, sample);
        const isAnswered = await confirm(server, route, sample, text);
        const isFree = text === "none" || text === "any token";
        // `bootstrap` needs no token, and is refused here only because a management token exists.
        if (isAnswered || text === "none")
          open({ route, label: samples.length > 1 ? sample.label : undefined, isFiltered: !isFree });
        texts.push(sample.label === undefined ? text : `${sample.label}: ${text}`);
      }
      permissions.set(route, texts.join("<br>"));
    }
    return permissions;
  } finally {
    await server.stop();
  }
}

/**
 * Repeats the request without a token, through the real gate. A permission that it is refused for must be listed.
 * @returns false if it was refused
 */
async function confirm(
  server: TestAgent,
  { method }: RouteRow,
  { target, body }: Sample,
  listed: string,
): Promise<boolean> {
  const request = new TestRequest(method, target, body, {});
  const reply = await server.running.handle(request);
  request.leave();
  const lacking = typeof reply.body === "string" ? /lacks permission '(.*?)'/.exec(reply.body)?.[1] : undefined;
  if (lacking !== undefined && !listed.includes(lacking))
    throw new Error(`${method} ${target} needs ${lacking}, but only this was observed: ${listed}`);
  return reply.status !== 403 && lacking === undefined;
}

async function observe(server: TestAgent, { method }: RouteRow, { target, body }: Sample): Promise<string> {
  const seen = new Observation();
  const read = mock.method(Gate.prototype, "read", (...[request, state, cache]: Parameters<Gate["read"]>) => {
    seen.request(request.endpoint, request.args, state);
    const shared = cache.run(state, request.endpoint, request.args);
    request.endpoint.visible(shared.read.value, seen.rights, request.args, state);
    return shared;
  });
  const run = mock.method(Gate.prototype, "run", async (...[request, subject, execute]: Parameters<Gate["run"]>) => {
    seen.request(request.endpoint, request.args, subject);
    // Writes stop at their first real check, so every route sees the same data.
    if (method !== "GET" && request.endpoint.needs !== noToken)
      throw new OperationalError("permission-denied", "Permission denied");
    const value = await execute(ALL_RIGHTS);
    request.endpoint.visible?.(value, seen.rights, request.args, subject);
    return value;
  });
  try {
    const request = new TestRequest(method, target, body, HEADERS);
    const { status } = await server.running.handle(request);
    request.leave();
    if (!seen.reachedGate && status !== 200)
      throw new Error(`${method} ${target} answered ${status}: add a sample to scripts/reference/sample-requests.ts`);
    return seen.describe();
  } finally {
    read.mock.restore();
    run.mock.restore();
    await server.settle();
  }
}

/** The permissions that the endpoints of one HTTP request asked about. */
class Observation {
  reachedGate = false;
  #needsToken = false;
  readonly #needs = new Set<string>();
  readonly #filters = new Set<string>();

  /** Records what a filter asks. It denies the broad rights with which a filter skips its checks of single rows. */
  readonly rights: Rights = {
    ...ALL_RIGHTS,
    allows: (resource, name, access) => this.rights.meets({ resource, name, access }),
    meets: (need) => {
      if (need.scope === "prefix") return false;
      this.#filters.add(needText(need));
      return need.resource !== "acl";
    },
  };

  request(endpoint: Endpoint, args: unknown, subject: unknown): void {
    this.reachedGate = true;
    this.#needsToken ||= endpoint.needs !== noToken;
    for (const need of endpoint.needs(args, subject)) this.#needs.add(needText(need));
  }

  describe(): string {
    const secrets = code("acl:write");
    const filters = [...this.#filters].filter((text) => !this.#needs.has(text) && text !== secrets);
    const parts = [...this.#needs, ...(filters.length === 0 ? [] : [`filtered by ${filters.sort().join(" and ")}`])];
    if (this.#filters.has(secrets)) parts.push(`secrets need ${secrets}`);
    return parts.join("; ") || (this.#needsToken ? "any token" : "none");
  }
}

function needText({ resource, name, access, scope, or }: Need): string {
  const scopes = { any: " on any name", prefix: name === "" ? " on all names" : " on the whole prefix" };
  const text = code(`${resource}:${access}`) + (scope === undefined ? "" : scopes[scope]);
  if (or === undefined) return text;
  return needText(or) === text ? `${text} on either name` : `${text} or ${needText(or)}`;
}

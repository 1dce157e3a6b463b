// The status of xDS clients, and endpoints for an Envoy that polls over HTTP. Consul has none of these routes.
// https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol#rest-json-polling-subscriptions
import { toRead } from "../../../acl/rights.ts";
import { authorize } from "../../../agent/actions/action.ts";
import { healthService } from "../../../endpoint/health.ts";
import { soon } from "../../../host/inline-or-in-turns.ts";
import { turnsOf } from "../../../host/long-work-turns.ts";
import { refuseBlocked } from "../../../http/access-guard.ts";
import type { Context } from "../../../http/handler-context.ts";
import { inParts, isHuge, jsonTexts } from "../../../http/large-value.ts";
import { type Reply, reply } from "../../../http/reply.ts";
import type { RouteRow } from "../../../http/route-table.ts";
import { failsIfGone, READ_NOW } from "../../../rpc/request.ts";
import { invalid, OperationalError } from "../../../types/error.ts";
import { utf8 } from "../../../util/bytes.ts";
import { list, object, string } from "../../../util/decode-json.ts";
import { fnv1a64 } from "../../../util/fnv.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { parseJsonBodyInSteps } from "../../../util/json.ts";
import { proxyRawJson } from "../actions/raw-json.ts";
import { unobeyedEntries, unobeyedProxies } from "../actions/unobeyed.ts";
import { xdsClient, xdsClients, xdsService } from "../actions/xds-status.ts";
import { assignmentOf, type InstanceGroup } from "../xds/resources/endpoints.ts";
import { type EnvoyJson, TYPE_URLS } from "../xds/resources/source.ts";

/** Envoy asks for one at a time. */
const NAMES_MAX = 64;
/** Resources with more text than this are parsed in steps, while the reply is sent. */
const AT_ONCE_CHARS = 256 * 1024;
/** How many JSON values one such step parses. */
const STEP_VALUES = 512;

/** The routes of xDS. */
export const xdsRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/xds/clients",
    params: [],
    summary: "Lists this agent's xDS clients, and what they have accepted; not in Consul",
    async handle(c) {
      const listing = await c.act(xdsClients, null);
      return c.reply(listing.rows, 200, c.filterHeaders(listing));
    },
  },
  {
    method: "GET",
    path: "/v1/agent/xds/client/*",
    tail: "client",
    params: [],
    summary: "Shows the resources that an xDS client was sent, without secrets; not in Consul",
    handle: showClient,
  },
  {
    method: "GET",
    path: "/v1/agent/xds/raw-json/*",
    tail: "proxy",
    params: [],
    summary: "Shows the raw Envoy JSON that applies to a proxy of this agent; not in Consul",
    async handle(c) {
      const { Config, Ignored } = await c.act(proxyRawJson, c.requireTail("Missing proxy ID"));
      return c.reply({ Config, Ignored });
    },
  },
  {
    method: "GET",
    path: "/v1/xds/service/*",
    tail: "service",
    params: ["node"],
    summary: "Lists a service's sidecars and the xDS clients that call it, at all agents; not in Consul",
    handle: (c) =>
      c.replyOf(xdsService, { service: c.requireTail("Missing service name"), node: c.query.get("node") ?? "" }),
  },
  {
    method: "GET",
    path: "/v1/xds/unobeyed",
    params: [],
    summary: "Lists the config entries, and this agent's proxies, that sidecars do not obey as written; not in Consul",
    handle: async (c) =>
      c.reply({ Proxies: await c.act(unobeyedProxies, null), Entries: await c.act(unobeyedEntries, null) }),
  },
  {
    method: "POST",
    path: "/v3/discovery:endpoints",
    params: [],
    summary: "Gives Envoy the healthy instances of services; not in Consul",
    handle: endpoints,
  },
];

async function showClient(c: Context): Promise<Reply> {
  const client = await c.act(xdsClient, c.requireTail("Missing client ID"));
  const shown = (parse: (json: string) => unknown): object => ({
    ...client,
    Sent: client.Sent.map((each) => ({ ...each, Body: parse(each.Body) })),
  });
  if (client.Sent.reduce((chars, { Body }) => chars + Body.length, 0) <= AT_ONCE_CHARS)
    return c.reply(shown((json) => JSON.parse(json)));
  // The rules for many permissions nest deeper than a request may.
  const lazy = shown((json) => () => parseJsonBodyInSteps(json, STEP_VALUES, Infinity));
  return inParts(c, lazy, []);
}

const discoveryRequest = object({ VersionInfo: string, ResourceNames: list(string) }, { snakeCase: true });

async function endpoints(c: Context): Promise<Reply> {
  const { VersionInfo, ResourceNames } = await c.json(discoveryRequest);
  const names = [...new Set(ResourceNames)].sort();
  if (names.length === 0 || names.length > NAMES_MAX || names[0] === "")
    throw invalid(`resource_names must name 1 to ${NAMES_MAX} services`);
  const groups: InstanceGroup[] = [];
  for (const service of names) {
    refuseBlocked(c.agent.config.httpConfig.blockEndpoints, `/v1/health/service/${service}`, false);
    // Without the right, the list would be empty, and Envoy would drop the instances that it has.
    await c.act(authorize, [toRead("service", service)]);
    const args = { service, filter: "", connect: false, tags: [], nodeMeta: [], near: "", passing: false };
    const { read, isFiltered } = (await c.ask(healthService, args, READ_NOW)).shared;
    if (isFiltered === true && read.value.length === 0)
      throw new OperationalError("permission-denied", "Permission denied: the token lacks node:read for the instances");
    groups.push({ id: service, instances: read.value });
  }
  const onGone = c.request.onGone.bind(c.request);
  const owner = { token: c.token, name: "polled endpoints", onGone };
  const response = await failsIfGone(soon(turnsOf(c.agent.timers), responseOf(groups), owner), onGone);
  if (response.version_info === VersionInfo) return reply(304, [], "");
  return isHuge(response) ? inParts(c, response, []) : c.reply(response);
}

function* responseOf(groups: readonly InstanceGroup[]): Work<EnvoyJson & { version_info: string }> {
  const resources: EnvoyJson[] = [];
  for (const group of groups) {
    const { body } = (yield* assignmentOf(group.id, [group])).resources[0]!;
    resources.push({ "@type": TYPE_URLS.endpoints, ...body });
  }
  let hash: bigint | undefined;
  for (const [text, rows] of jsonTexts(resources)) {
    hash = fnv1a64(utf8(text), hash);
    yield rows;
  }
  return { version_info: hash!.toString(16), type_url: TYPE_URLS.endpoints, resources };
}

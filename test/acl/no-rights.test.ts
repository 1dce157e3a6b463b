// A token without rules sees nothing and changes nothing. The requests are generated from the route table and from the
// endpoint registry, so a new route or endpoint fails here until it is refused, filtered or listed as public.
import { BODIES, endingsOf, ID } from "./route-requests.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RouteRow } from "../../src/http/route-table.ts";
import { callableEndpoints, routes } from "../../scripts/whole-api.ts";
import { notLeader } from "../../src/rpc/errors.ts";
import type { AnyRequest } from "../../src/rpc/request.ts";
import type { OperationalError } from "../../src/types/error.ts";
import { text } from "../../src/util/bytes.ts";
import { stringifyJson } from "../../src/util/json.ts";
import { URL_COMMANDS } from "../state/url-fixtures.ts";
import { alertsBlock, HOOK } from "../features/alerts/support.ts";
import { FilledDatacenter, NODE, ROOT } from "./filled-datacenter.ts";

/** They need no permission, and must still show nothing that is protected. */
const PUBLIC_ROUTES = new Set([
  "GET status/leader",
  "GET status/peers",
  "GET status/ready",
  "GET internal/ui/self",
  "GET agent/version",
  "GET openapi.json",
  "GET catalog/datacenters",
  "GET coordinate/datacenters",
  "GET connect/ca/roots",
  "GET agent/connect/ca/roots",
  "GET acl/replication",
  "GET acl/token/self",
  "POST acl/login",
  "POST acl/explain",
  "POST internal/acl/authorize",
  // These only say that a feature is missing.
  "GET internal/ui/exported-services",
  "GET operator/utilization",
]);
const PUBLIC_ENDPOINTS = new Set([
  "acl.authorize",
  "acl.explain",
  "acl.login",
  "acl.replication",
  "acl.resolve",
  "acl.token-self",
  "ca.ensure",
  // The roots show it too.
  "ca.first-trust-domain",
  // A signed JWT authorizes it, instead of a token.
  "ca.introduce",
  "ca.roots",
  "datacenter.list",
  "ready.write",
  "ready.stale",
  "federation.get",
  "federation.identify",
  "mesh.settings",
  // Consul checks the token of a relayed request.
  "migration.read",
  "migration.write",
  "migration.restoring",
  // It returns nothing, and counts only with a ticket from the leader.
  "xds.report",
  // It needs a ticket, which a server gives out only for a request that it has authorized.
  "maintenance.redeem",
]);

/** Arguments of the endpoints that no route above reaches. The default is `{}`. */
const ARGS: Record<string, unknown> = {
  "catalog.node-record": "hush",
  "catalog.node-by-address": NODE.Address,
  "catalog.service-by-address": "10.0.0.9",
  "ca.sign": { kind: "service", name: "hush" },
  "mesh.proxy-defaults": { service: "hush", upstreams: [] },
  "virtual-ip.get": "hush",
  "virtual-ip.ensure": "hush",
  "history.undo": { key: "hush", recurse: false, cas: 1, writes: [] },
  "url.register": URL_COMMANDS["url.register"],
  "url.register-app": URL_COMMANDS["url.register"],
  "url.lookup": { ids: ["hush-url"], mustSee: false },
  "kv.changes": { prefix: "" },
  "kv.range": { prefix: "" },
  "kv.touched": [{ key: "a", recurse: false, index: 1 }],
  "operator.raft-configuration": null,
  "txn.read": [{ kind: "kv", verb: "get-tree", key: "" }],
  "snapshot.restore": new Uint8Array(1),
  "snapshot.restore-access": { state: new Uint8Array(1), access: "", isDryRun: true },
};

/** Matches the protected records, and the agent's own node. */
const PROTECTED = /"(?:Keys|Locks)": ?[1-9]|hush|"n1"|10\.0\.0\./;
/** The names of servers are public in the WAN pool's coordinates, as in Consul. */
const leaks = (reply: string): boolean =>
  PROTECTED.test(reply.includes('"AreaID"') ? reply.replace('"n1"', "") : reply);
/** Anyone may execute a prepared query. The answer describes the query, and only its instances are protected. */
const instancesOf = (json: string): string => stringifyJson(JSON.parse(json).Nodes ?? JSON.parse(json).nodes);

/** Returns the status and the body, or a stream's first message. */
async function ask(
  { agent }: FilledDatacenter,
  token: string,
  { method, path }: RouteRow,
  ending: string,
): Promise<[number, string]> {
  const sent = method === "GET" ? undefined : (BODIES[path.slice(4)] ?? {});
  const { status, body } = await agent.running.handle(
    agent.request(method, path.replace("*", "") + ending, sent, { "X-Consul-Token": token }),
  );
  let first = body;
  if (body instanceof ReadableStream) {
    const reader = body.getReader();
    first = (await reader.read()).value ?? null;
    await reader.cancel();
  }
  const shown = first instanceof Uint8Array ? text(first) : String(first);
  return [status, ending.endsWith("/execute") ? instancesOf(shown) : shown];
}

async function routeFaults(dc: FilledDatacenter, token: string): Promise<string[]> {
  const faults: string[] = [];
  for (const row of routes) {
    const path = row.path.slice(4);
    const name = `${row.method} ${path}`;
    for (const pattern of endingsOf(row)) {
      const ending = pattern.replace("{id}", dc.ids[row.tail ?? ""] ?? "hush");
      const [status, body] = await ask(dc, token, row, ending);
      if (status === 403 || (status === 409 && body.includes("Permission denied"))) continue;
      const isFiltered = async (): Promise<boolean> =>
        row.method === "GET" && PROTECTED.test((await ask(dc, ROOT, row, ending))[1]);
      if (leaks(body) || !(PUBLIC_ROUTES.has(name) || (await isFiltered())))
        faults.push(`${name} ${ending}: ${status} ${body}`);
    }
  }
  return faults;
}

/** Collects the arguments that the routes give to each endpoint, so that the calls below are valid ones. */
function recordArguments({ agent }: FilledDatacenter): Map<string, unknown> {
  const seen = new Map(Object.entries(ARGS));
  const { route } = agent.agent;
  for (const verb of ["query", "command", "act"] as const) {
    const run = route[verb].bind(route) as (request: AnyRequest) => unknown;
    Object.assign(route, {
      [verb](request: AnyRequest) {
        // A watch that waits asks only for later changes, so its arguments would show nothing even to the root token.
        const isWaiting = (request.read?.index ?? 0) > 0;
        if (!isWaiting && !Object.hasOwn(ARGS, request.endpoint.name)) seen.set(request.endpoint.name, request.args);
        const key = { id: "a", request: "a", sequence: 0, startMs: agent.platform.wall() };
        seen.set(`${request.endpoint.name}.once`, { key, args: request.args });
        return run(request);
      },
    });
  }
  return seen;
}

const failure = (error: OperationalError): string =>
  error.code === "permission-denied" ? "Permission denied" : error.message;

async function callFaults(dc: FilledDatacenter, token: string, known: Map<string, unknown>): Promise<string[]> {
  const faults: string[] = [];
  for (const { name, kind } of callableEndpoints.values())
    for (const local of [false, true]) {
      const args = known.has(name) ? known.get(name) : {};
      const call = async (given: string): Promise<string> => {
        const reply = await dc.call({ name, args, local, token: given }).then((value) => stringifyJson(value), failure);
        return name === "query.execute" ? instancesOf(reply) : reply;
      };
      const reply = await call(token);
      if (reply.includes("Permission denied") || (local && reply === notLeader().message)) continue;
      const isFiltered = async (): Promise<boolean> => kind !== "command" && PROTECTED.test(await call(ROOT));
      if (leaks(reply) || !(PUBLIC_ENDPOINTS.has(name) || (await isFiltered()))) faults.push(`${name}: ${reply}`);
    }
  return [...new Set(faults)];
}

test("no route lets a token without permissions read protected data or change anything", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("");
    await dc.must("PUT catalog/register", { ...NODE, Check: { Name: "hush-failing", Status: "critical" } });
    const { ID: holder } = (await dc.must("PUT session/create", { Node: "hush", NodeChecks: [], TTL: "1h" })).json();
    await dc.must(`PUT kv/hush?acquire=${holder}`, "hush");
    for (const method of ["PUT", "DELETE"]) await dc.must(`${method} kv/hush-deleted`);
    await dc.must("PUT config", { Kind: "service-resolver", Name: "hush-old", Redirect: { Service: "hush-gone" } });
    await dc.must("PUT catalog/register-url", {
      ...(BODIES["catalog/register-url"] as object),
      ID: "hush-url",
      Name: "hush",
    });
    const { running } = dc.agent;
    running.reload({ ...running.agent.config, alerts: alertsBlock([HOOK], { after: "0s" }) });
    await dc.agent.advance(100);
    // The first request creates these, whoever sends it.
    await dc.call({ name: "federation.identify", args: null });
    await dc.ask(ROOT, "GET connect/ca/roots");
    const state = async (): Promise<unknown[]> => [
      dc.agent.agent.server.state.lastIndex,
      ...(await Promise.all(
        ["agent/services", "agent/checks", "event/list"].map(async (path) => (await dc.must(`GET ${path}`)).text),
      )),
    ];
    const before = await state();
    const known = recordArguments(dc);
    const [query] = (await dc.must("GET query")).json();
    for (const name of ["query.execute-elsewhere", "query.failover"])
      known.set(name, { query, idOrName: "hush", connect: false, stale: false });
    assert.deepEqual([...(await routeFaults(dc, token)), ...(await callFaults(dc, token, known))], []);
    assert.deepEqual(await state(), before);
  }));

test("DNS returns nothing to a token without permissions, even after answering another token's identical question", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("");
    for (const question of [
      "A hush.service.consul",
      "ANY hush.hush.service.dc1.consul",
      "SRV _hush._tcp.service.consul",
      "A hush.connect.consul",
      "A hush.ingress.consul",
      "A hush.node.consul",
      "TXT hush.node.consul",
      "SRV hush.query.consul",
      "PTR 1.0.0.10.in-addr.arpa",
      "PTR 9.0.0.10.in-addr.arpa",
      "NS consul",
      "SOA consul",
    ]) {
      const isZone = question.endsWith(" consul");
      const hidden = isZone ? "NOERROR" : /connect|ingress/.test(question) ? "SERVFAIL" : "NXDOMAIN";
      for (const [Token, expected] of [
        [ROOT, "NOERROR"],
        [token, hidden],
        [ROOT, "NOERROR"],
        [ID, "SERVFAIL"],
      ]) {
        await dc.must("PUT agent/token/dns", { Token });
        const { rcode, answers, authorities, additionals } = await dc.dns(question);
        assert.equal(/hush|n1/.test(JSON.stringify([answers, authorities, additionals])), Token === ROOT, question);
        if (!isZone) assert.equal(rcode, expected, question);
      }
    }
  }));

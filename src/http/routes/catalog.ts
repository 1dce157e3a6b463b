// /v1/catalog: https://developer.hashicorp.com/consul/api-docs/catalog.
import {
  catalogDeregister,
  catalogNodes,
  catalogNodeServices,
  catalogRegister,
  catalogServiceNodes,
  catalogServices,
  tagsByService,
} from "../../endpoint/catalog.ts";
import { nodeServiceShape, serviceNodeShape } from "../../endpoint/api-format.ts";
import type { NodeServices, ServiceInstance } from "../../state/reads/results.ts";
import { stringifyJson } from "../../util/json.ts";
import { mapInSteps } from "../../util/resumable.ts";
import { userMap } from "../../util/user-map.ts";
import { checkOf, deregisterBody, judgedServiceOf, registerBody } from "./catalog-body.ts";
import type { Context } from "../handler-context.ts";
import { knownDatacenters } from "./datacenters.ts";
import { asIs, jsonEncoding, shapeEncoding } from "../json-encoding.ts";
import { merging, narrowingOf, serviceArgs } from "../filter-params.ts";
import { type Reply, TRUE } from "../reply.ts";
import { LIST_PARAMS, READ_PARAMS, type RouteRow } from "../route-table.ts";
import { instancesSeenFrom, nodeServicesSeenFrom, nodesSeenFrom, withWanAddresses } from "../wan-addresses.ts";

export const catalogRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/catalog/register",
    params: [],
    summary: "Registers a node, optionally with a service and checks. A check of type heartbeat expires after its TTL",
    takesIdempotencyKey: true,
    handle: register,
  },
  {
    method: "PUT",
    path: "/v1/catalog/deregister",
    params: [],
    summary: "Removes a node, a service or a check",
    takesIdempotencyKey: true,
    handle: deregister,
  },
  {
    method: "GET",
    path: "/v1/catalog/datacenters",
    params: ["cached"],
    summary: "Lists the known datacenters, nearest first",
    handle: (c) => c.readSimple("datacenters", async () => (await knownDatacenters(c)).names),
  },
  {
    method: "GET",
    path: "/v1/catalog/nodes",
    params: LIST_PARAMS,
    summary: "Lists nodes",
    handle: (c) => c.read(catalogNodes, narrowingOf(c), withWanAddresses(c, asIs(c.pretty), nodesSeenFrom), CATALOG),
  },
  {
    method: "GET",
    path: "/v1/catalog/services",
    params: ["node-meta", "filter", ...READ_PARAMS],
    summary: "Lists service names with their tags",
    handle: (c) => c.read(catalogServices, narrowingOf(c), services(c.pretty), CATALOG),
  },
  {
    method: "GET",
    path: "/v1/catalog/service/*",
    tail: "service",
    params: ["tag", "peer", "merge-central-config", ...LIST_PARAMS],
    summary: "Lists the instances of a service",
    handle: (c) => serviceNodes(c, false),
  },
  {
    method: "GET",
    path: "/v1/catalog/connect/*",
    tail: "service",
    params: ["tag", "peer", "merge-central-config", ...LIST_PARAMS],
    summary: "Lists the mesh-capable instances of a service",
    handle: (c) => serviceNodes(c, true),
  },
  {
    method: "GET",
    path: "/v1/catalog/node/*",
    tail: "node",
    params: ["filter", ...READ_PARAMS],
    summary: "Reads a node and its services, by service ID",
    handle: (c) =>
      c.read(
        catalogNodeServices,
        { node: c.requireTail("Missing node name"), filter: filterOf(c), byId: true },
        withWanAddresses(c, byId(c.pretty), nodeServicesSeenFrom),
        CATALOG,
      ),
  },
  {
    method: "GET",
    path: "/v1/catalog/node-services/*",
    tail: "node",
    params: ["merge-central-config", "filter", ...READ_PARAMS],
    summary: "Reads a node and the list of its services",
    handle: nodeServiceList,
  },
];

const CATALOG = { effectiveConsistency: true };

const filterOf = (c: Context): string => (c.query.text === "" ? "" : (c.query.get("filter") ?? ""));

async function register(c: Context): Promise<Reply> {
  const body = await c.json(registerBody);
  const { Node: name } = body;
  const service = body.Service === null ? null : judgedServiceOf(body.Service, name);
  const given = body.Check === null ? body.Checks : [...body.Checks, body.Check];
  const checks = await c.converted(() => mapInSteps(given, (check) => checkOf(check, check.Node || name)));
  const written = c.commandIn(body.Datacenter, catalogRegister, {
    type: "catalog.register",
    node: {
      ID: body.ID,
      Node: name,
      Address: body.Address,
      Datacenter: "",
      TaggedAddresses: body.TaggedAddresses,
      Meta: body.NodeMeta,
    },
    service,
    checks,
    skipNodeUpdate: body.SkipNodeUpdate,
  });
  if (written instanceof Promise) await written;
  return TRUE;
}

async function deregister(c: Context): Promise<Reply> {
  const body = await c.json(deregisterBody);
  await c.commandIn(body.Datacenter, catalogDeregister, {
    type: "catalog.deregister",
    node: body.Node,
    serviceId: body.ServiceID,
    checkId: body.CheckID,
  });
  return TRUE;
}

function serviceNodes(c: Context, connect: boolean): Reply | Promise<Reply> {
  const args = serviceArgs(c, connect);
  const encoding = withWanAddresses(c, instances(c.pretty), instancesSeenFrom);
  return c.read(merging(c, catalogServiceNodes, args), args, encoding, CATALOG);
}

function nodeServiceList(c: Context): Reply | Promise<Reply> {
  const node = c.requireTail("Missing node name");
  const args = { node, filter: filterOf(c), isMerged: c.query.has("merge-central-config") };
  const encoding = withWanAddresses(c, asList(c.pretty), nodeServicesSeenFrom);
  return c.read(merging(c, catalogNodeServices, args), args, encoding, CATALOG);
}

const services = shapeEncoding("services", tagsByService);

const instances = jsonEncoding<readonly ServiceInstance[]>("instances", (value, pretty) =>
  stringifyJson(value.map(serviceNodeShape), pretty),
);

const byId = shapeEncoding<NodeServices | null>("node-by-id", (value, shaped) => {
  if (value === null) return null;
  const Services = userMap<unknown>();
  for (const service of value.Services) Services[service.ID] = shaped(service, nodeServiceShape);
  return { Node: value.Node, Services };
});

const asList = shapeEncoding<NodeServices | null>("node-as-list", (value, shaped) =>
  value === null
    ? { Node: null, Services: null }
    : { Node: value.Node, Services: value.Services.map((service) => shaped(service, nodeServiceShape)) },
);

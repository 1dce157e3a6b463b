// /v1/coordinate: https://developer.hashicorp.com/consul/api-docs/coordinate.
import { coordinateNode, coordinateNodes, coordinateUpdate } from "../../endpoint/coordinate.ts";
import { OperationalError } from "../../types/error.ts";
import type { NodeCoordinate } from "../../types/records.ts";
import { float, list, raw, string } from "../../util/decode-json.ts";
import { stringifyJson } from "../../util/json.ts";
import { record, tenancy } from "../body-decoders.ts";
import type { Context } from "../handler-context.ts";
import { knownDatacenters } from "./datacenters.ts";
import { jsonEncoding } from "../json-encoding.ts";
import { emptyReply, type Reply } from "../reply.ts";
import { PRESENT_PARAMS, type RouteRow } from "../route-table.ts";

export const coordinateRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/coordinate/datacenters",
    params: [],
    summary: "Lists the server coordinates in each known datacenter",
    handle: ifEnabled(async (c) => c.reply((await knownDatacenters(c)).coordinates)),
  },
  {
    method: "GET",
    path: "/v1/coordinate/nodes",
    params: ["segment", ...PRESENT_PARAMS],
    summary: "Lists the coordinates of all nodes",
    handle: ifEnabled((c) => c.readJson(coordinateNodes, c.query.get("segment") ?? "")),
  },
  {
    method: "GET",
    path: "/v1/coordinate/node/*",
    tail: "node",
    params: ["segment", ...PRESENT_PARAMS],
    summary: "Reads the coordinates of a node",
    handle: ifEnabled(readNode),
  },
  {
    method: "PUT",
    path: "/v1/coordinate/update",
    params: [],
    summary: "Sets a node's coordinate",
    handle: update,
  },
];

const ofNode = jsonEncoding<readonly NodeCoordinate[]>("coordinates", stringifyJson, (value) => value.length === 0);

function ifEnabled(handle: RouteRow["handle"]): RouteRow["handle"] {
  return (c) => {
    // A hub never measures its own coordinate, but it serves those that others have stored.
    if (c.agent.config.disableCoordinates && !c.agent.timers.traits.isHub)
      throw new OperationalError("refused", "Coordinate support disabled", { status: 401 });
    return handle(c);
  };
}

function readNode(c: Context): Reply | Promise<Reply> {
  const node = c.requireTail("Missing node name");
  const segment = c.query.get("segment");
  const all = ofNode(c.pretty);
  if (segment === null) return c.read(coordinateNode, node, all, { headersIfDenied: true });
  const encode: typeof all.encode = (rows, headers) =>
    all.encode(
      rows.filter(({ Segment }) => Segment === segment),
      headers,
    );
  return c.read(coordinateNode, node, { form: "", encode }, { headersIfDenied: true, shared: false });
}

const body = record(
  {
    Datacenter: string,
    Node: string,
    Segment: string,
    Coord: record({ Vec: list(float), Error: float, Adjustment: float, Height: float }),
  },
  { ...tenancy, Token: raw },
);

async function update(c: Context): Promise<Reply> {
  const { Datacenter, ...coordinate } = await c.json(body);
  await c.commandIn(Datacenter, coordinateUpdate, [coordinate]);
  return emptyReply();
}

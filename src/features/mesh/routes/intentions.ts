// /v1/connect/intentions and /v1/agent/connect/authorize:
// https://developer.hashicorp.com/consul/api-docs/connect/intentions
import type { CommandEndpoint } from "../../../endpoint/endpoint.ts";
import { indexes, noSamenessGroup, record } from "../../../http/body-decoders.ts";
import type { Context } from "../../../http/handler-context.ts";
import { shapeEncoding } from "../../../http/json-encoding.ts";
import { isHuge } from "../../../http/large-value.ts";
import { jsonReply, type Reply, textReply, TRUE } from "../../../http/reply.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { ANY_AGE } from "../../../rpc/answer.ts";
import { ERROR_HEADER, invalid, OperationalError, refused } from "../../../types/error.ts";
import type { Intention } from "../../../types/intention.ts";
import { isUuid, uuid } from "../../../util/bytes.ts";
import {
  type Decoded,
  DecodeError,
  type Decoder,
  madeOf,
  map,
  object,
  raw,
  string,
} from "../../../util/decode-json.ts";
import { stringifyJson } from "../../../util/json.ts";
import { quote } from "../../../util/quote.ts";
import { toUserMap } from "../../../util/user-map.ts";
import type { MeshSettings } from "../actions/settings.ts";
import { intentionDelete, type IntentionDraft, intentionSet } from "../endpoints/intention-write.ts";
import {
  describeIntention,
  intentionAuthorize,
  intentionCheck,
  intentionGet,
  intentionList,
  intentionMatch,
  type ServicePair,
} from "../endpoints/intention.ts";
import { meshSettingsOrLast, withMesh } from "./settings.ts";

const PATH = "/v1/connect/intentions";
const PAIR = ["source", "destination"];

/** The routes of intentions. */
export const intentionRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: PATH,
    params: ["filter", ...READ_PARAMS],
    summary: "Lists intentions",
    handle: withMesh((c) => c.readJson(intentionList, c.query.get("filter") ?? "")),
  },
  {
    method: "POST",
    path: PATH,
    params: [],
    summary: "Creates an intention with an ID",
    handle: withMesh((c) => setById(c, uuid(c.agent.platform.random(16)), true)),
  },
  {
    method: "GET",
    path: `${PATH}/match`,
    params: ["by", "name", ...READ_PARAMS],
    summary: "Lists the intentions that apply to a source or a destination",
    handle: withMesh(match),
  },
  {
    method: "GET",
    path: `${PATH}/check`,
    params: [...PAIR, "source-type", "at"],
    summary: "Tells whether a source may connect to a destination",
    handle: withMesh(check),
  },
  {
    method: "GET",
    path: `${PATH}/exact`,
    params: [...PAIR, ...READ_PARAMS],
    summary: "Reads an intention by source and destination",
    handle: withMesh((c) => get(c, pairOf(c))),
  },
  {
    method: "PUT",
    path: `${PATH}/exact`,
    params: PAIR,
    summary: "Creates or replaces an intention by source and destination",
    handle: withMesh(setExact),
  },
  {
    method: "DELETE",
    path: `${PATH}/exact`,
    params: PAIR,
    summary: "Deletes an intention by source and destination",
    handle: withMesh((c) => write(c, intentionDelete, { name: pairOf(c) })),
  },
  {
    method: "GET",
    path: `${PATH}/*`,
    tail: "intention",
    params: READ_PARAMS,
    summary: "Reads an intention by ID",
    handle: withMesh((c) => get(c, idOf(c))),
  },
  {
    method: "PUT",
    path: `${PATH}/*`,
    tail: "intention",
    params: [],
    summary: "Replaces an intention by ID",
    handle: withMesh((c) => setById(c, idOf(c), false)),
  },
  {
    method: "DELETE",
    path: `${PATH}/*`,
    tail: "intention",
    params: [],
    summary: "Deletes an intention by ID",
    handle: withMesh((c) => write(c, intentionDelete, { name: idOf(c) })),
  },
  {
    method: "POST",
    path: "/v1/agent/connect/authorize",
    params: [],
    summary: "Tells a service whether to accept a connection from a client",
    handle: withMesh(authorizeConnection, meshSettingsOrLast),
  },
];

function required(c: Context, name: string): string {
  const value = c.query.get(name);
  if (value === null || value === "") throw refused(`required query parameter '${name}' not set`);
  return value;
}

/** Reads `[[partition/]namespace/]service`. */
function serviceName(given: string): string {
  const name = /^(?:default\/){0,2}([^/]+)$/.exec(given)?.[1];
  if (name === undefined)
    throw refused(`name ${quote(given)} is invalid: give a service in the default namespace and partition`);
  return name;
}

function pairOf(c: Context): ServicePair {
  const [, peer, source = ""] = /^(?:peer:([^/]+)\/)?(.*)$/s.exec(required(c, "source"))!;
  const pair = { source: serviceName(source), destination: serviceName(required(c, "destination")) };
  return peer === undefined ? pair : { ...pair, peer };
}

function idOf({ tail }: Context): string {
  if (!isUuid(tail)) throw invalid("failed intention lookup: index error: UUID must be 36 characters");
  return tail;
}

function get(c: Context, name: string | ServicePair): Reply | Promise<Reply> {
  return c.read(intentionGet, name, {
    form: `intention:${c.pretty}`,
    encode: (found, headers) =>
      found === null
        ? textReply(404, "Intention not found", [...headers, ERROR_HEADER, "not-found"])
        : jsonReply(stringifyJson(found, c.pretty), headers),
  });
}

function match(c: Context): Reply | Promise<Reply> {
  const by = required(c, "by");
  if (by !== "source" && by !== "destination") throw refused("'by' parameter must be one of 'source' or 'destination'");
  required(c, "name");
  const given = c.query.all("name");
  const byName = shapeEncoding<Intention[][]>("match", (lists) =>
    toUserMap(given.map((name, at) => [name, lists[at]] as const)),
  );
  const encoding = { ...byName(c.pretty), isHuge };
  return c.read(intentionMatch, { by, names: given.map(serviceName) }, encoding, { shared: false });
}

async function check(c: Context, { defaultAllow }: MeshSettings): Promise<Reply> {
  const pair = pairOf(c);
  if (pair.peer !== undefined) throw refused("the source cannot be a peer's service: cluster peering is not supported");
  if ((c.query.get("source-type") || "consul") !== "consul") throw refused("source-type must be 'consul'");
  const { shared } = await c.ask(intentionCheck, pair);
  return c.reply({ Allowed: shared.read.value ?? defaultAllow });
}

/** Accepts only the default namespace or partition. Terraform's provider matches on the wording. */
const defaultOf = (what: string): Decoder<unknown> =>
  madeOf({ words: ["", "default"] }, (value, path) => {
    if (/^(?:default)?$/i.test(string(value, path))) return "";
    throw new DecodeError(`Invalid ${path}: ${what} is a Consul Enterprise feature`);
  });

const intentionBody = record(
  {
    ID: string,
    SourceName: string,
    SourcePeer: string,
    DestinationName: string,
    SourceType: string,
    Action: string,
    Description: string,
    Permissions: raw,
    Meta: map(string),
  },
  {
    ...indexes,
    SourceNS: defaultOf("Namespaces"),
    DestinationNS: defaultOf("Namespaces"),
    SourcePartition: defaultOf("Partitions"),
    DestinationPartition: defaultOf("Partitions"),
    SourceSamenessGroup: noSamenessGroup,
    Precedence: raw,
    CreatedAt: raw,
    UpdatedAt: raw,
    Hash: raw,
    DefaultAddr: raw,
    DefaultPort: raw,
  },
);

function contentOf({
  Action,
  Description,
  SourceType,
  Permissions,
  Meta,
}: Decoded<typeof intentionBody>): Pick<IntentionDraft, "fields" | "meta"> {
  return { fields: { Action, Description, Type: SourceType, Permissions: Permissions ?? null }, meta: Meta };
}

async function setExact(c: Context): Promise<Reply> {
  const pair = pairOf(c);
  const body = await c.json(intentionBody);
  if (body.SourcePeer !== "" && body.SourcePeer !== pair.peer)
    throw invalid("SourcePeer must also be in the query, as source=peer:<peer>/<service>");
  return write(c, intentionSet, { ...pair, ...contentOf(body), byId: null });
}

async function setById(c: Context, id: string, isNew: boolean): Promise<Reply> {
  const body = await c.json(intentionBody);
  if (isNew && body.ID !== "") throw refused("ID must be empty when creating a new intention");
  if (body.SourcePeer !== "") throw refused("SourcePeer cannot be set by ID: write a service-intentions entry");
  const pair = { source: body.SourceName, destination: body.DestinationName };
  await write(c, intentionSet, { ...pair, ...contentOf(body), byId: { id, isNew } });
  return c.reply({ ID: id });
}

/** One writer wins each round of check-and-set, so this many writers can change one destination at the same time. */
const ATTEMPTS_MAX = 256;

async function write<A>(c: Context, endpoint: CommandEndpoint<A, boolean>, args: A): Promise<Reply> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) if (await c.command(endpoint, args)) return TRUE;
  throw new OperationalError(
    "conflict",
    "Too many concurrent changes to the intentions of this destination: try again",
  );
}

const authorizeBody = object({ Target: string, ClientCertURI: string });
const SERVICE_ID = /^spiffe:\/\/[^/]+(?:\/ap\/default)?\/ns\/default\/dc\/[^/]+\/svc\/([^/?#]+)$/;

/** The service that a SPIFFE ID names. The caller's TLS handshake has already checked the trust domain. */
function serviceOfUri(uri: string): string {
  const name = SERVICE_ID.exec(uri)?.[1];
  try {
    if (name !== undefined) return decodeURIComponent(name);
  } catch {
    // A bad escape gets the same error as any other malformed ID.
  }
  throw invalid("ClientCertURI not a valid Connect identifier");
}

async function authorizeConnection(c: Context, { defaultAllow }: MeshSettings): Promise<Reply> {
  const { Target, ClientCertURI } = await c.json(authorizeBody);
  if (Target === "") throw invalid("Target service must be specified");
  const pair = { source: serviceOfUri(ClientCertURI), destination: Target };
  // Always cached, as in Consul, so that a service stays open while no server answers.
  const { shared } = await c.ask(intentionAuthorize, pair, { ...c.queryOptions(), cache: ANY_AGE });
  const found = shared.read.value;
  if (found === null && c.agent.config.defaultIntentionPolicy === "deny")
    return c.reply({ Authorized: false, Reason: "Default intention policy" });
  if (found === null) return c.reply({ Authorized: defaultAllow, Reason: "Default behavior configured by ACLs" });
  const layer = found.Permissions === undefined ? "L4" : "L7";
  return c.reply({
    Authorized: found.Action === "allow",
    Reason: `Matched ${layer} intention: ${describeIntention(found)}`,
  });
}

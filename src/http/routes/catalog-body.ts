// Decodes the nodes, services and checks in catalog and transaction requests, and converts them to stored records.
import { checkFields } from "../../config/definitions/check-definition.ts";
import { proxy, type ProxyDefinition, proxyRecord, typedUpstreams } from "../../config/definitions/proxy-definition.ts";
import { catalogServiceFault } from "../../config/definitions/service-definition.ts";
import { checkDefinition } from "../../endpoint/check-definition.ts";
import { OperationalError } from "../../types/error.ts";
import type {
  CheckStatus,
  HealthCheck,
  Node,
  NodeService,
  Uint64,
  Unindexed,
  UserMap,
  Weights,
} from "../../types/records.ts";
import {
  ADDRESS_FIELDS,
  CHECK_FIELDS,
  NODE_FIELDS,
  PORT_FIELDS,
  SERVICE_FIELDS,
  type ServiceContent,
  WEIGHT_FIELDS,
} from "../../util/catalog-fields.ts";
import {
  bool,
  type Decoder,
  durationText,
  list,
  map,
  mapped,
  nullable,
  object,
  raw,
  string,
  uint64,
} from "../../util/decode-json.ts";
import { toUserMap, userMap } from "../../util/user-map.ts";
import { indexes, noPeer, record, tenancy } from "../body-decoders.ts";

/** A node in a request. CAS operations compare against `ModifyIndex`. */
type NodeBody = Unindexed<Node> & { ModifyIndex: Uint64 };
export const nodeBody: Decoder<NodeBody> = record(
  { ...NODE_FIELDS, ModifyIndex: uint64 },
  { ...indexes, ...tenancy, Locality: raw, PeerName: noPeer },
);

type ServiceBody = Omit<ServiceContent, "Weights" | "Proxy" | "Connect"> & {
  Weights: Weights | null;
  Proxy: ProxyDefinition | null;
  Connect: UserMap<unknown> | null;
  ModifyIndex: Uint64;
};

/** Keeps only the fields that are set. Unknown fields are ignored, as in Consul. */
const connect: Decoder<UserMap<unknown>> = mapped(
  object({ Native: bool, SidecarService: raw, PeerMeta: raw }),
  (given) => toUserMap(Object.entries(given).filter(([, value]) => Boolean(value))),
);

export const serviceBody: Decoder<ServiceBody> = record(
  {
    ...SERVICE_FIELDS,
    // A request may not have unknown fields at any depth.
    TaggedAddresses: nullable(map(record(ADDRESS_FIELDS))),
    Ports: nullable(list(record(PORT_FIELDS))),
    Weights: nullable(record(WEIGHT_FIELDS)),
    Proxy: nullable(proxy),
    Connect: nullable(connect),
    Locality: nullable(mapped(record({ Region: string, Zone: string }), (given) => toUserMap(Object.entries(given)))),
    ModifyIndex: uint64,
  },
  { ...indexes, ...tenancy, ContentHash: raw, Datacenter: raw, PeerName: noPeer },
);

type CheckBody = Omit<HealthCheck, "Status" | "CreateIndex" | "ModifyIndex"> & {
  Status: string;
  ModifyIndex: Uint64;
};
export const checkBody: Decoder<CheckBody> = record(
  { ...CHECK_FIELDS, Interval: durationText, Timeout: durationText, Definition: checkDefinition, ModifyIndex: uint64 },
  { ...indexes, ...tenancy, PeerName: noPeer },
);

interface RegisterBody {
  Datacenter: string;
  ID: string;
  Node: string;
  Address: string;
  TaggedAddresses: UserMap | null;
  NodeMeta: UserMap | null;
  Service: ServiceBody | null;
  Check: CheckBody | null;
  Checks: CheckBody[];
  SkipNodeUpdate: boolean;
}
export const registerBody: Decoder<RegisterBody> = record(
  {
    Datacenter: string,
    ID: string,
    Node: string,
    Address: string,
    TaggedAddresses: nullable(map(string)),
    NodeMeta: nullable(map(string)),
    Service: nullable(serviceBody),
    Check: nullable(checkBody),
    Checks: list(checkBody),
    SkipNodeUpdate: bool,
  },
  { ...indexes, ...tenancy, Locality: raw, PeerName: noPeer, Token: raw },
);

interface DeregisterBody {
  Datacenter: string;
  Node: string;
  Address: string;
  ServiceID: string;
  CheckID: string;
}
export const deregisterBody: Decoder<DeregisterBody> = record(
  { Datacenter: string, Node: string, Address: string, ServiceID: string, CheckID: string },
  { ...tenancy, PeerName: noPeer, Token: raw },
);

export function nodeOf(body: NodeBody): Unindexed<Node> {
  const { ModifyIndex: _index, ...node } = body;
  return node;
}

/** Go clients send zeros for unset weights. Use the defaults then, because a zero weight would get no traffic. */
const weightsOf = ({ Weights: given }: ServiceBody): Weights => (given?.Passing ? given : { Passing: 1, Warning: 1 });

/** Returns Consul's error message for an invalid service, or null. Its name and address are validated later. */
export function serviceFault(body: ServiceBody, node: string, judge: typeof catalogServiceFault): string | null {
  const { Proxy, Connect, Locality } = body;
  return judge(node, {
    kind: body.Kind,
    id: body.ID === "" ? body.Service : body.ID,
    meta: body.Meta ?? userMap(),
    port: body.Port,
    ports: body.Ports ?? [],
    socketPath: body.SocketPath,
    taggedAddresses: body.TaggedAddresses,
    weights: weightsOf(body),
    locality: Locality === null ? null : { region: Locality["Region"] ?? "", zone: Locality["Zone"] ?? "" },
    proxy: Proxy === null ? null : typedUpstreams(Proxy),
    connect: Connect === null ? null : { native: Connect["Native"] === true, sidecarService: null },
  });
}

/** Converts a service to its stored form. */
export function serviceOf(body: ServiceBody, node: string): Unindexed<NodeService> {
  const { ModifyIndex: _index, ...given } = body;
  return {
    Node: node,
    ...given,
    Port: body.Ports?.find(({ Default }) => Default)?.Port ?? body.Port,
    Weights: weightsOf(body),
    Proxy: body.Proxy === null ? userMap() : proxyRecord(body.Proxy),
    Connect: body.Connect ?? userMap(),
    PeerName: "",
  };
}

/** Validates a service and converts it to its stored form. @throws OperationalError if it is invalid. */
export function judgedServiceOf(body: ServiceBody, node: string): Unindexed<NodeService> {
  const fault = serviceFault(body, node, catalogServiceFault);
  if (fault !== null) throw new OperationalError("refused", fault);
  return serviceOf(body, node);
}

/** Converts a check to its stored form. As in Consul, its status may be any word, such as "maintenance". */
export function checkOf(body: CheckBody, node: string): Unindexed<HealthCheck> {
  const { SessionName: _session, ...definition } = body.Definition;
  const { ModifyIndex: _index, ...given } = body;
  return {
    ...given,
    Node: node,
    CheckID: body.CheckID === "" ? body.Name : body.CheckID,
    Status: (body.Status === "" ? "critical" : body.Status) as CheckStatus,
    Type: body.Type || checkFields.http(definition, "Definition").type,
  };
}

// The record types that `?filter=` works on and their selectors, as
// https://developer.hashicorp.com/consul/api-docs/features/filtering and the pages of the endpoints list them. Raft
// indexes, localities, named ports, check definitions and free-form proxy configuration cannot be selected.

import { CHECK_FIELDS, NODE_FIELDS, SERVICE_FIELDS } from "../util/catalog-fields.ts";
import * as decode from "../util/decode-json.ts";
import {
  bool,
  type FilterField,
  fieldSet,
  type FieldSet,
  int,
  list,
  map,
  object,
  string,
  uint,
} from "./field-types.ts";

/** A proxy's `MeshGateway`. */
export const meshGateway: FilterField = object({ Mode: string });
/** A proxy's `TransparentProxy`. */
export const transparentProxy: FilterField = object({ OutboundListenerPort: int, DialedDirectly: bool });
/** A proxy's `Expose`. */
export const expose: FilterField = object({
  Checks: bool,
  Paths: list(object({ ListenerPort: int, Path: string, LocalPathPort: int, Protocol: string, ParsedFromCheck: bool })),
});
/** A proxy's `EnvoyExtensions`. */
export const envoyExtensions: FilterField = list(
  object({ Name: string, Required: bool, ConsulVersion: string, EnvoyVersion: string }),
);

const proxy: FilterField = object({
  EnvoyExtensions: envoyExtensions,
  DestinationServiceName: string,
  DestinationServiceID: string,
  LocalServiceAddress: string,
  LocalServicePort: int,
  LocalServiceSocketPath: string,
  Mode: string,
  Upstreams: list(
    object({
      DestinationType: string,
      DestinationNamespace: string,
      DestinationPartition: string,
      DestinationPeer: string,
      DestinationName: string,
      Datacenter: string,
      LocalBindAddress: string,
      LocalBindPort: int,
      LocalBindSocketPath: string,
      LocalBindSocketMode: string,
      MeshGateway: meshGateway,
    }),
  ),
  MeshGateway: meshGateway,
  Expose: expose,
  TransparentProxy: transparentProxy,
  AccessLogs: object({
    Enabled: bool,
    DisableListenerLogs: bool,
    Type: string,
    Path: string,
    JSONFormat: string,
    TextFormat: string,
  }),
});

/** The selectors of a list of fields, except those that are `leftOut`. */
function selectorsOf(
  fields: Readonly<Record<string, decode.Decoder<unknown>>>,
  ...leftOut: string[]
): Record<string, FilterField> {
  const selected = Object.entries(fields).filter(([name]) => !leftOut.includes(name));
  return Object.fromEntries(selected.map(([name, decoder]) => [name, selectorOf(decoder)]));
}

function selectorOf(decoder: decode.Decoder<unknown>): FilterField {
  if (decoder === decode.string) return string;
  if (decoder === decode.int) return int;
  if (decoder === decode.bool) return bool;
  const parts = decode.partsOf(decoder);
  if ("list" in parts) return list(selectorOf(parts.list));
  if ("map" in parts) return map(selectorOf(parts.map));
  if ("like" in parts) return selectorOf(parts.like);
  return "fields" in parts ? object(selectorsOf(parts.fields)) : string;
}

/** `/v1/catalog/nodes`. */
export const nodeFields: FieldSet = fieldSet({ ...selectorsOf(NODE_FIELDS), Partition: string, PeerName: string });

/** The fields of a service instance, besides its name. */
const instance: Readonly<Record<string, FilterField>> = {
  ...selectorsOf(SERVICE_FIELDS, "Service", "Ports", "Locality", "Proxy", "Connect"),
  Proxy: proxy,
  Connect: object({ Native: bool }),
};

/** The services of `/v1/catalog/node/:node`, `/v1/catalog/node-services/:node` and `/v1/agent/services`. */
export const nodeServiceFields: FieldSet = fieldSet({ ...instance, Service: string, PeerName: string });

/** `/v1/catalog/service/:name`, `/v1/catalog/connect/:name`, and the instances behind `/v1/catalog/services`. */
export const serviceNodeFields: FieldSet = fieldSet({
  ...selectorsOf(NODE_FIELDS, "Meta"),
  NodeMeta: map(string),
  ...Object.fromEntries(Object.entries(instance).map(([name, field]) => [`Service${name}`, field])),
  ServiceName: string,
  PeerName: string,
});

/** `/v1/health/node`, `/v1/health/checks`, `/v1/health/state` and `/v1/agent/checks`. */
export const checkFields: FieldSet = fieldSet({ ...selectorsOf(CHECK_FIELDS, "Definition"), PeerName: string });

/** An instance with its node and its checks, as in `/v1/health/service`. */
export const checkServiceNodeFields: FieldSet = fieldSet({
  Node: object(nodeFields),
  Service: object(nodeServiceFields),
  Checks: list(object(checkFields)),
});

/** `/v1/agent/members`, by its JSON field names. Consul stores the address as bytes and cannot filter on it. */
export const memberFields: FieldSet = fieldSet({
  Name: string,
  Addr: string,
  Port: uint(16),
  Tags: map(string),
  Status: int,
  ProtocolMin: uint(8),
  ProtocolMax: uint(8),
  ProtocolCur: uint(8),
  DelegateMin: uint(8),
  DelegateMax: uint(8),
  DelegateCur: uint(8),
});

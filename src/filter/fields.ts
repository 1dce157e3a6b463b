// The record types that `?filter=` works on and their selectors, as
// https://developer.hashicorp.com/consul/api-docs/features/filtering and the pages of the endpoints list them. Raft
// indexes, localities, named ports, check definitions and free-form proxy configuration cannot be selected.

import { bool, type Field, fieldSet, type FieldSet, int, list, map, object, string, uint } from "./field.ts";

const serviceAddress: Field = object(fieldSet({ Address: string, Port: int }));
const weights: Field = object(fieldSet({ Passing: int, Warning: int }));
const connect: Field = object(fieldSet({ Native: bool }));

/** A proxy's `MeshGateway`. */
export const meshGateway: Field = object(fieldSet({ Mode: string }));
/** A proxy's `TransparentProxy`. */
export const transparentProxy: Field = object(fieldSet({ OutboundListenerPort: int, DialedDirectly: bool }));
/** A proxy's `Expose`. */
export const expose: Field = object(
  fieldSet({
    Checks: bool,
    Paths: list(
      object(
        fieldSet({ ListenerPort: int, Path: string, LocalPathPort: int, Protocol: string, ParsedFromCheck: bool }),
      ),
    ),
  }),
);
/** A proxy's `EnvoyExtensions`. */
export const envoyExtensions: Field = list(
  object(fieldSet({ Name: string, Required: bool, ConsulVersion: string, EnvoyVersion: string })),
);

const proxy: Field = object(
  fieldSet({
    EnvoyExtensions: envoyExtensions,
    DestinationServiceName: string,
    DestinationServiceID: string,
    LocalServiceAddress: string,
    LocalServicePort: int,
    LocalServiceSocketPath: string,
    Mode: string,
    Upstreams: list(
      object(
        fieldSet({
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
    ),
    MeshGateway: meshGateway,
    Expose: expose,
    TransparentProxy: transparentProxy,
    AccessLogs: object(
      fieldSet({
        Enabled: bool,
        DisableListenerLogs: bool,
        Type: string,
        Path: string,
        JSONFormat: string,
        TextFormat: string,
      }),
    ),
  }),
);

/** `/v1/catalog/nodes`. */
export const nodeFields: FieldSet = fieldSet({
  ID: string,
  Node: string,
  Address: string,
  Datacenter: string,
  Partition: string,
  PeerName: string,
  TaggedAddresses: map(string),
  Meta: map(string),
});

/** `/v1/catalog/service/:name`, `/v1/catalog/connect/:name`, and the instances behind `/v1/catalog/services`. */
export const serviceNodeFields: FieldSet = fieldSet({
  ID: string,
  Node: string,
  Address: string,
  Datacenter: string,
  TaggedAddresses: map(string),
  NodeMeta: map(string),
  ServiceKind: string,
  ServiceID: string,
  ServiceName: string,
  ServiceTags: list(string),
  ServiceAddress: string,
  ServiceTaggedAddresses: map(serviceAddress),
  ServiceWeights: weights,
  ServiceMeta: map(string),
  ServicePort: int,
  ServiceSocketPath: string,
  ServiceEnableTagOverride: bool,
  ServiceProxy: proxy,
  ServiceConnect: connect,
  PeerName: string,
});

/** The services of `/v1/catalog/node/:node`, `/v1/catalog/node-services/:node` and `/v1/agent/services`. */
export const nodeServiceFields: FieldSet = fieldSet({
  Kind: string,
  ID: string,
  Service: string,
  Tags: list(string),
  Address: string,
  TaggedAddresses: map(serviceAddress),
  Meta: map(string),
  Port: int,
  SocketPath: string,
  Weights: weights,
  EnableTagOverride: bool,
  Proxy: proxy,
  Connect: connect,
  PeerName: string,
});

/** `/v1/health/node`, `/v1/health/checks`, `/v1/health/state` and `/v1/agent/checks`. */
export const checkFields: FieldSet = fieldSet({
  Node: string,
  CheckID: string,
  Name: string,
  Status: string,
  Notes: string,
  Output: string,
  ServiceID: string,
  ServiceName: string,
  ServiceTags: list(string),
  Type: string,
  Interval: string,
  Timeout: string,
  ExposedPort: int,
  PeerName: string,
});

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

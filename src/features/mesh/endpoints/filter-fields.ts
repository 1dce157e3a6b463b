// The selectors that `?filter=` takes for the records of the mesh.
import {
  type FilterField,
  fieldSet,
  type FieldSet,
  int,
  list,
  map,
  object,
  string,
  uint,
} from "../../../filter/field-types.ts";
import { envoyExtensions, expose, meshGateway, transparentProxy } from "../../../filter/record-fields.ts";

const upstream: FilterField = object({
  Name: string,
  Peer: string,
  EnvoyListenerJSON: string,
  EnvoyClusterJSON: string,
  Protocol: string,
  ConnectTimeoutMs: int,
  Limits: object({ MaxConnections: int, MaxPendingRequests: int, MaxConcurrentRequests: int }),
  PassiveHealthCheck: object({
    Interval: int,
    MaxFailures: uint(32),
    EnforcingConsecutive5xx: uint(32),
    MaxEjectionPercent: uint(32),
    BaseEjectionTime: int,
  }),
  MeshGateway: meshGateway,
  BalanceOutboundConnections: string,
});

/** `/v1/config/service-defaults`, the only kind of entry that can be filtered. */
export const serviceDefaultsFields: FieldSet = fieldSet({
  Kind: string,
  Name: string,
  Protocol: string,
  Mode: string,
  TransparentProxy: transparentProxy,
  MutualTLSMode: string,
  MeshGateway: meshGateway,
  Expose: expose,
  ExternalSNI: string,
  UpstreamConfig: object({ Overrides: list(upstream), Defaults: upstream }),
  Destination: object({ Addresses: list(string), Port: int }),
  MaxInboundConnections: int,
  LocalConnectTimeoutMs: int,
  LocalRequestTimeoutMs: int,
  BalanceInboundConnections: string,
  RateLimits: object({
    InstanceLevel: object({
      RequestsPerSecond: int,
      RequestsMaxBurst: int,
      Routes: list(
        object({
          PathExact: string,
          PathPrefix: string,
          PathRegex: string,
          RequestsPerSecond: int,
          RequestsMaxBurst: int,
        }),
      ),
    }),
  }),
  EnvoyExtensions: envoyExtensions,
  Meta: map(string),
  Hash: uint(64),
  MaxRequestHeadersKB: uint(32),
});

/** An intention in /v1/connect/intentions. */
export const intentionFields: FieldSet = fieldSet({
  ID: string,
  Description: string,
  SourceNS: string,
  SourceName: string,
  SourcePeer: string,
  DestinationNS: string,
  DestinationName: string,
  SourceType: string,
  Action: string,
  Meta: map(string),
  Precedence: int,
});

/** A row of /v1/exported-services. */
export const exportedServiceFields: FieldSet = fieldSet({
  Service: string,
  Consumers: object({ Peers: list(string) }),
});

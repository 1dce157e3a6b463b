// The fields of the entry kinds that configure service routing and access.
import {
  alias,
  count,
  decimal,
  duration,
  durationText,
  type NamedEntryFields,
  flag,
  list,
  lowerText,
  map,
  opaqueMap,
  optional,
  pointer,
  shown,
  struct,
  text,
  texts,
  whole,
} from "./field-types.ts";
import { natural, oneOf, protocol, required, tlsVersion, unchecked } from "./field-rules.ts";
import { headerModifiers, passiveHealthCheck, upstreamLimits, jwt, meta, named } from "./shared-fields.ts";

const transparentProxy = struct({ OutboundListenerPort: whole, DialedDirectly: flag });

const meshGateway = struct({ Mode: text });

const expose = struct({
  Checks: flag,
  Paths: list(
    struct({
      ListenerPort: whole,
      Path: text,
      LocalPathPort: whole,
      Protocol: text,
      ParsedFromCheck: flag,
    }),
  ),
});

const envoyExtensions = list(
  struct({
    Name: shown(required),
    Required: shown(flag),
    Arguments: shown(opaqueMap),
    ConsulVersion: shown(text),
    EnvoyVersion: shown(text),
  }),
);

const upstream: NamedEntryFields = {
  Name: text,
  Peer: shown(text),
  EnvoyListenerJSON: text,
  EnvoyClusterJSON: text,
  Protocol: lowerText,
  ConnectTimeoutMs: whole,
  Limits: upstreamLimits,
  PassiveHealthCheck: passiveHealthCheck,
  MeshGateway: meshGateway,
  BalanceOutboundConnections: text,
};

const prioritizeByLocality = optional({ Mode: oneOf(text, "none", "failover") });

const failoverPolicy = optional({ Mode: oneOf(text, "sequential", "order-by-locality"), Regions: texts });

const mutualTlsMode = oneOf(text, "strict", "permissive");

/** `service-defaults`: protocol, limits and upstreams of one service. */
export const serviceDefaults: NamedEntryFields = {
  ...named,
  Protocol: shown(protocol),
  Mode: text,
  TransparentProxy: transparentProxy,
  MutualTLSMode: mutualTlsMode,
  MeshGateway: meshGateway,
  Expose: expose,
  ExternalSNI: text,
  UpstreamConfig: optional({ Overrides: list(struct(upstream)), Defaults: optional(upstream) }),
  Destination: optional({ Addresses: texts, Port: whole }),
  MaxInboundConnections: whole,
  LocalConnectTimeoutMs: whole,
  LocalRequestTimeoutMs: whole,
  MaxRequestHeadersKB: pointer(count),
  BalanceInboundConnections: text,
  RateLimits: optional({
    InstanceLevel: struct({
      RequestsPerSecond: natural,
      RequestsMaxBurst: natural,
      Routes: list(
        struct({
          PathExact: text,
          PathPrefix: text,
          PathRegex: text,
          RequestsPerSecond: natural,
          RequestsMaxBurst: natural,
        }),
      ),
    }),
  }),
  EnvoyExtensions: envoyExtensions,
  ...meta,
};

/** `proxy-defaults`: defaults for all proxies. The only entry is named `global`. */
export const proxyDefaults: NamedEntryFields = {
  ...named,
  Config: shown(opaqueMap),
  Mode: text,
  TransparentProxy: transparentProxy,
  MutualTLSMode: mutualTlsMode,
  MeshGateway: meshGateway,
  Expose: expose,
  AccessLogs: struct({
    Enabled: flag,
    DisableListenerLogs: flag,
    Type: text,
    Path: text,
    JSONFormat: text,
    TextFormat: text,
  }),
  EnvoyExtensions: envoyExtensions,
  FailoverPolicy: failoverPolicy,
  PrioritizeByLocality: prioritizeByLocality,
  ...meta,
};

/** Stored without effect, as in Consul's community edition. */
const tenancy: NamedEntryFields = { Namespace: text, Partition: text };

const headerMatch: NamedEntryFields = {
  Name: shown(text),
  Present: flag,
  Exact: text,
  Prefix: text,
  Suffix: text,
  Regex: text,
  Invert: flag,
};

/** `service-router`: routes a service's requests by their HTTP attributes. */
export const serviceRouter: NamedEntryFields = {
  ...named,
  Routes: shown(
    list(
      struct({
        Match: optional({
          HTTP: optional({
            PathExact: text,
            PathPrefix: text,
            PathRegex: text,
            CaseInsensitive: flag,
            Header: list(struct(headerMatch)),
            QueryParam: list(struct({ Name: shown(text), Present: flag, Exact: text, Regex: text })),
            Methods: texts,
          }),
        }),
        Destination: optional({
          Service: text,
          ServiceSubset: text,
          ...tenancy,
          PrefixRewrite: text,
          RequestTimeout: unchecked(durationText),
          IdleTimeout: unchecked(durationText),
          NumRetries: count,
          RetryOnConnectFailure: flag,
          RetryOnStatusCodes: list(count),
          RetryOn: texts,
          RequestHeaders: headerModifiers,
          ResponseHeaders: headerModifiers,
        }),
      }),
    ),
  ),
  ...meta,
};

/** `service-splitter`: splits traffic by weight. */
export const serviceSplitter: NamedEntryFields = {
  ...named,
  Splits: shown(
    list(
      struct({
        Weight: shown(decimal),
        Service: text,
        ServiceSubset: text,
        ...tenancy,
        RequestHeaders: headerModifiers,
        ResponseHeaders: headerModifiers,
      }),
    ),
  ),
  ...meta,
};

/** `service-resolver`: subsets of a service, redirects and failover. */
export const serviceResolver: NamedEntryFields = {
  ...named,
  DefaultSubset: text,
  Subsets: map(struct({ Filter: text, OnlyPassing: flag })),
  Redirect: optional({ Service: text, ServiceSubset: text, Datacenter: text, Peer: text }),
  Failover: map(
    struct({
      Service: text,
      ServiceSubset: text,
      Datacenters: texts,
      Targets: list(struct({ Service: text, ServiceSubset: text, Datacenter: text, Peer: text })),
      Policy: failoverPolicy,
    }),
  ),
  ConnectTimeout: durationText,
  RequestTimeout: durationText,
  PrioritizeByLocality: prioritizeByLocality,
  LoadBalancer: optional({
    Policy: oneOf(text, "random", "round_robin", "least_request", "ring_hash", "maglev"),
    RingHashConfig: optional({ MinimumRingSize: natural, MaximumRingSize: natural }),
    LeastRequestConfig: optional({ ChoiceCount: count }),
    HashPolicies: list(
      struct({
        Field: oneOf(text, "header", "cookie", "query_parameter"),
        FieldValue: text,
        CookieConfig: optional({ Session: flag, TTL: unchecked(duration), Path: text }),
        SourceIP: flag,
        Terminal: flag,
      }),
    ),
  }),
  ...meta,
};

/** `service-intentions`: controls access to a service. */
export const serviceIntentions: NamedEntryFields = {
  ...named,
  Sources: shown(
    list(
      struct({
        Name: shown(text),
        Action: text,
        Permissions: list(
          struct({
            Action: shown(text),
            HTTP: optional({
              PathExact: text,
              PathPrefix: text,
              PathRegex: text,
              Header: list(struct({ ...headerMatch, Contains: text, IgnoreCase: flag })),
              Methods: texts,
            }),
            JWT: optional(jwt),
          }),
        ),
        Precedence: shown(whole),
        LegacyID: text,
        Type: shown(text),
        Description: text,
        LegacyMeta: map(text),
        LegacyCreateTime: text,
        LegacyUpdateTime: text,
        Peer: text,
      }),
    ),
  ),
  JWT: optional(jwt),
  ...meta,
};

const directionalTls = optional({ TLSMinVersion: tlsVersion, TLSMaxVersion: tlsVersion, CipherSuites: texts });

/** `mesh`: mesh-wide settings. The only entry is named `mesh`. */
export const mesh: NamedEntryFields = {
  ...named,
  TransparentProxy: struct({ MeshDestinationsOnly: shown(flag) }),
  AllowEnablingPermissiveMutualTLS: flag,
  ValidateClusters: flag,
  TLS: optional({ Incoming: directionalTls, Outgoing: directionalTls }),
  HTTP: optional({
    SanitizeXForwardedClientCert: shown(flag),
    Incoming: optional({
      RequestNormalization: optional({
        InsecureDisablePathNormalization: shown(flag),
        MergeSlashes: shown(flag),
        PathWithEscapedSlashesAction: shown(
          oneOf(
            text,
            "IMPLEMENTATION_SPECIFIC_DEFAULT",
            "KEEP_UNCHANGED",
            "REJECT_REQUEST",
            "UNESCAPE_AND_REDIRECT",
            "UNESCAPE_AND_FORWARD",
          ),
        ),
        HeadersWithUnderscoresAction: shown(oneOf(text, "ALLOW", "REJECT_REQUEST", "DROP_HEADER")),
      }),
    }),
  }),
  Peering: optional({ PeerThroughMeshGateways: shown(flag) }),
  ...meta,
};

/** `exported-services`: the services that peers may use. The only entry is named `default`. */
export const exportedServices: NamedEntryFields = {
  ...named,
  Services: list(
    struct({ Name: shown(text), Namespace: text, Consumers: list(struct({ Peer: alias(text, "PeerName") })) }),
  ),
  ...meta,
};

/** `jwt-provider`: a token issuer, and how to verify its tokens. */
export const jwtProvider: NamedEntryFields = {
  ...named,
  JSONWebKeySet: optional({
    Local: optional({ JWKS: text, Filename: text }),
    Remote: optional({
      URI: text,
      RequestTimeoutMs: whole,
      CacheDuration: unchecked(duration),
      FetchAsynchronously: flag,
      UseSNI: flag,
      RetryPolicy: optional({
        NumRetries: whole,
        RetryPolicyBackOff: unchecked(optional({ BaseInterval: duration, MaxInterval: duration })),
      }),
      JWKSCluster: optional({
        DiscoveryType: oneOf(text, "STRICT_DNS", "STATIC", "LOGICAL_DNS", "EDS", "ORIGINAL_DST"),
        ConnectTimeout: unchecked(duration),
        TLSCertificates: optional({
          CaCertificateProviderInstance: optional({ InstanceName: text, CertificateName: text }),
          TrustedCA: optional({
            Filename: text,
            EnvironmentVariable: text,
            InlineString: text,
            InlineBytes: text,
          }),
        }),
      }),
    }),
  }),
  Issuer: text,
  Audiences: texts,
  Locations: list(
    struct({
      Header: optional({ Name: text, ValuePrefix: text, Forward: flag }),
      QueryParam: optional({ Name: text }),
      Cookie: optional({ Name: text }),
    }),
  ),
  Forwarding: optional({ HeaderName: text, PadForwardPayloadHeader: shown(flag) }),
  ClockSkewSeconds: whole,
  CacheConfig: optional({ Size: whole }),
  ...meta,
};

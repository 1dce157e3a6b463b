// Written by `npm run generate` from the field tables in src/features/mesh/config-entry. Do not edit it.

/** The fields of each kind of configuration entry. */
export type EntryOfKind = {
  "service-defaults": ServiceDefaultsEntry;
  "proxy-defaults": ProxyDefaultsEntry;
  "service-router": ServiceRouterEntry;
  "service-splitter": ServiceSplitterEntry;
  "service-resolver": ServiceResolverEntry;
  "ingress-gateway": IngressGatewayEntry;
  "terminating-gateway": TerminatingGatewayEntry;
  "service-intentions": ServiceIntentionsEntry;
  mesh: MeshEntry;
  "exported-services": ExportedServicesEntry;
  "api-gateway": ApiGatewayEntry;
  "bound-api-gateway": BoundApiGatewayEntry;
  "http-route": HttpRouteEntry;
  "tcp-route": TcpRouteEntry;
  "inline-certificate": InlineCertificateEntry;
  "file-system-certificate": FileSystemCertificateEntry;
  "jwt-provider": JwtProviderEntry;
};
type ServiceDefaultsEntry = {
  Kind: "service-defaults";
  Name: string;
  Protocol?: "tcp" | "http" | "http2" | "grpc";
  Mode?: string;
  TransparentProxy?: TransparentProxyFields;
  MutualTLSMode?: "strict" | "permissive";
  MeshGateway?: MeshGatewayFields;
  Expose?: ExposeFields;
  ExternalSNI?: string;
  UpstreamConfig?: { Overrides?: readonly OverridesFields[]; Defaults?: OverridesFields };
  Destination?: { Addresses?: readonly string[]; Port?: number };
  MaxInboundConnections?: number;
  LocalConnectTimeoutMs?: number;
  LocalRequestTimeoutMs?: number;
  MaxRequestHeadersKB?: number;
  BalanceInboundConnections?: string;
  RateLimits?: {
    InstanceLevel?: {
      RequestsPerSecond?: number;
      RequestsMaxBurst?: number;
      Routes?: readonly {
        PathExact?: string;
        PathPrefix?: string;
        PathRegex?: string;
        RequestsPerSecond?: number;
        RequestsMaxBurst?: number;
      }[];
    };
  };
  EnvoyExtensions?: readonly EnvoyExtensionsFields[];
  Meta?: Record<string, string>;
};
type ProxyDefaultsEntry = {
  Kind: "proxy-defaults";
  Name?: string;
  Config?: Record<string, unknown>;
  Mode?: string;
  TransparentProxy?: TransparentProxyFields;
  MutualTLSMode?: "strict" | "permissive";
  MeshGateway?: MeshGatewayFields;
  Expose?: ExposeFields;
  AccessLogs?: {
    Enabled?: boolean;
    DisableListenerLogs?: boolean;
    Type?: string;
    Path?: string;
    JSONFormat?: string;
    TextFormat?: string;
  };
  EnvoyExtensions?: readonly EnvoyExtensionsFields[];
  FailoverPolicy?: FailoverPolicyFields;
  PrioritizeByLocality?: PrioritizeByLocalityFields;
  Meta?: Record<string, string>;
};
type ServiceRouterEntry = {
  Kind: "service-router";
  Name: string;
  Routes?: readonly {
    Match?: {
      HTTP?: {
        PathExact?: string;
        PathPrefix?: string;
        PathRegex?: string;
        CaseInsensitive?: boolean;
        Header?: readonly {
          Name?: string;
          Present?: boolean;
          Exact?: string;
          Prefix?: string;
          Suffix?: string;
          Regex?: string;
          Invert?: boolean;
        }[];
        QueryParam?: readonly { Name?: string; Present?: boolean; Exact?: string; Regex?: string }[];
        Methods?: readonly string[];
      };
    };
    Destination?: {
      Service?: string;
      ServiceSubset?: string;
      Namespace?: string;
      Partition?: string;
      PrefixRewrite?: string;
      RequestTimeout?: string | number;
      IdleTimeout?: string | number;
      NumRetries?: number;
      RetryOnConnectFailure?: boolean;
      RetryOnStatusCodes?: readonly number[];
      RetryOn?: readonly string[];
      RequestHeaders?: RequestHeadersFields;
      ResponseHeaders?: RequestHeadersFields;
    };
  }[];
  Meta?: Record<string, string>;
};
type ServiceSplitterEntry = {
  Kind: "service-splitter";
  Name: string;
  Splits?: readonly {
    Weight?: number;
    Service?: string;
    ServiceSubset?: string;
    Namespace?: string;
    Partition?: string;
    RequestHeaders?: RequestHeadersFields;
    ResponseHeaders?: RequestHeadersFields;
  }[];
  Meta?: Record<string, string>;
};
type ServiceResolverEntry = {
  Kind: "service-resolver";
  Name: string;
  DefaultSubset?: string;
  Subsets?: Record<string, { Filter?: string; OnlyPassing?: boolean }>;
  Redirect?: { Service?: string; ServiceSubset?: string; Datacenter?: string; Peer?: string };
  Failover?: Record<
    string,
    {
      Service?: string;
      ServiceSubset?: string;
      Datacenters?: readonly string[];
      Targets?: readonly { Service?: string; ServiceSubset?: string; Datacenter?: string; Peer?: string }[];
      Policy?: FailoverPolicyFields;
    }
  >;
  ConnectTimeout?: string | number;
  RequestTimeout?: string | number;
  PrioritizeByLocality?: PrioritizeByLocalityFields;
  LoadBalancer?: {
    Policy?: "random" | "round_robin" | "least_request" | "ring_hash" | "maglev";
    RingHashConfig?: { MinimumRingSize?: number; MaximumRingSize?: number };
    LeastRequestConfig?: { ChoiceCount?: number };
    HashPolicies?: readonly {
      Field?: "header" | "cookie" | "query_parameter";
      FieldValue?: string;
      CookieConfig?: { Session?: boolean; TTL?: string | number; Path?: string };
      SourceIP?: boolean;
      Terminal?: boolean;
    }[];
  };
  Meta?: Record<string, string>;
};
type IngressGatewayEntry = {
  Kind: "ingress-gateway";
  Name: string;
  TLS?: TLSFields;
  Listeners?: readonly {
    Port?: number;
    Protocol?: string;
    TLS?: TLSFields;
    Services?: readonly {
      Name?: string;
      Hosts?: readonly string[];
      TLS?: { SDS?: SDSFields };
      RequestHeaders?: RequestHeadersFields;
      ResponseHeaders?: RequestHeadersFields;
      MaxConnections?: number;
      MaxPendingRequests?: number;
      MaxConcurrentRequests?: number;
      PassiveHealthCheck?: PassiveHealthCheckFields;
      Meta?: Record<string, string>;
    }[];
  }[];
  Defaults?: {
    MaxConnections?: number;
    MaxPendingRequests?: number;
    MaxConcurrentRequests?: number;
    PassiveHealthCheck?: PassiveHealthCheckFields;
  };
  Meta?: Record<string, string>;
};
type TerminatingGatewayEntry = {
  Kind: "terminating-gateway";
  Name: string;
  Services?: readonly {
    Name?: string;
    CAFile?: string;
    CertFile?: string;
    KeyFile?: string;
    SNI?: string;
    DisableAutoHostRewrite?: boolean;
  }[];
  Meta?: Record<string, string>;
};
type ServiceIntentionsEntry = {
  Kind: "service-intentions";
  Name: string;
  Sources?: readonly {
    Name?: string;
    Action?: string;
    Permissions?: readonly {
      Action?: string;
      HTTP?: {
        PathExact?: string;
        PathPrefix?: string;
        PathRegex?: string;
        Header?: readonly {
          Name?: string;
          Present?: boolean;
          Exact?: string;
          Prefix?: string;
          Suffix?: string;
          Regex?: string;
          Invert?: boolean;
          Contains?: string;
          IgnoreCase?: boolean;
        }[];
        Methods?: readonly string[];
      };
      JWT?: JWTFields;
    }[];
    Precedence?: number;
    LegacyID?: string;
    Type?: string;
    Description?: string;
    LegacyMeta?: Record<string, string>;
    LegacyCreateTime?: string;
    LegacyUpdateTime?: string;
    Peer?: string;
  }[];
  JWT?: JWTFields;
  Meta?: Record<string, string>;
};
type MeshEntry = {
  Kind: "mesh";
  Name?: string;
  TransparentProxy?: { MeshDestinationsOnly?: boolean };
  AllowEnablingPermissiveMutualTLS?: boolean;
  ValidateClusters?: boolean;
  TLS?: { Incoming?: IncomingFields; Outgoing?: IncomingFields };
  HTTP?: {
    SanitizeXForwardedClientCert?: boolean;
    Incoming?: {
      RequestNormalization?: {
        InsecureDisablePathNormalization?: boolean;
        MergeSlashes?: boolean;
        PathWithEscapedSlashesAction?:
          | "IMPLEMENTATION_SPECIFIC_DEFAULT"
          | "KEEP_UNCHANGED"
          | "REJECT_REQUEST"
          | "UNESCAPE_AND_REDIRECT"
          | "UNESCAPE_AND_FORWARD";
        HeadersWithUnderscoresAction?: "ALLOW" | "REJECT_REQUEST" | "DROP_HEADER";
      };
    };
  };
  Peering?: { PeerThroughMeshGateways?: boolean };
  Meta?: Record<string, string>;
};
type ExportedServicesEntry = {
  Kind: "exported-services";
  Name: string;
  Services?: readonly { Name?: string; Namespace?: string; Consumers?: readonly { Peer?: string }[] }[];
  Meta?: Record<string, string>;
};
type ApiGatewayEntry = {
  Kind: "api-gateway";
  Name: string;
  TLS?: TLSFields;
  Listeners?: readonly {
    Name?: string;
    Hostname?: string;
    Port?: number;
    Protocol?: string;
    TLS?: {
      Certificates?: readonly CertificatesFields[];
      SDS?: SDSFields;
      MaxVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
      MinVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
      CipherSuites?: readonly string[];
    };
    Override?: OverrideFields;
    Default?: OverrideFields;
    MaxRequestHeadersKB?: number;
  }[];
  Defaults?: LimitsFields;
  ExtAuthz?: { Enabled?: boolean };
  Status?: StatusFields;
  Meta?: Record<string, string>;
};
type BoundApiGatewayEntry = {
  Kind: "bound-api-gateway";
  Name: string;
  Listeners?: readonly unknown[];
  Services?: unknown;
  Meta?: Record<string, string>;
};
type HttpRouteEntry = {
  Kind: "http-route";
  Name: string;
  Parents?: readonly CertificatesFields[];
  Rules?: readonly {
    Filters?: FiltersFields;
    ResponseFilters?: ResponseFiltersFields;
    Matches?: readonly {
      Headers?: readonly {
        Match?: "exact" | "prefix" | "suffix" | "present" | "regex";
        Name?: string;
        Value?: string;
        Invert?: boolean;
      }[];
      Method?: string;
      Path?: { Match?: string; Value?: string };
      Query?: readonly { Match?: "exact" | "present" | "regex"; Name?: string; Value?: string }[];
    }[];
    Services?: readonly {
      Name?: string;
      Weight?: number;
      Filters?: FiltersFields;
      ResponseFilters?: ResponseFiltersFields;
      TLS?: { SDS?: SDSFields };
      Limits?: LimitsFields;
    }[];
  }[];
  Hostnames?: readonly string[];
  Status?: StatusFields;
  Meta?: Record<string, string>;
};
type TcpRouteEntry = {
  Kind: "tcp-route";
  Name: string;
  Parents?: readonly CertificatesFields[];
  Services?: readonly { Name?: string; TLS?: { SDS?: SDSFields }; Limits?: LimitsFields }[];
  Status?: StatusFields;
  Meta?: Record<string, string>;
};
type InlineCertificateEntry = {
  Kind: "inline-certificate";
  Name: string;
  Certificate?: string;
  PrivateKey?: string;
  Meta?: Record<string, string>;
};
type FileSystemCertificateEntry = {
  Kind: "file-system-certificate";
  Name: string;
  Certificate?: string;
  PrivateKey?: string;
  Meta?: Record<string, string>;
};
type JwtProviderEntry = {
  Kind: "jwt-provider";
  Name: string;
  JSONWebKeySet?: {
    Local?: { JWKS?: string; Filename?: string };
    Remote?: {
      URI?: string;
      RequestTimeoutMs?: number;
      CacheDuration?: string | number;
      FetchAsynchronously?: boolean;
      UseSNI?: boolean;
      RetryPolicy?: {
        NumRetries?: number;
        RetryPolicyBackOff?: { BaseInterval?: string | number; MaxInterval?: string | number };
      };
      JWKSCluster?: {
        DiscoveryType?: "STRICT_DNS" | "STATIC" | "LOGICAL_DNS" | "EDS" | "ORIGINAL_DST";
        ConnectTimeout?: string | number;
        TLSCertificates?: {
          CaCertificateProviderInstance?: { InstanceName?: string; CertificateName?: string };
          TrustedCA?: { Filename?: string; EnvironmentVariable?: string; InlineString?: string; InlineBytes?: string };
        };
      };
    };
  };
  Issuer?: string;
  Audiences?: readonly string[];
  Locations?: readonly {
    Header?: { Name?: string; ValuePrefix?: string; Forward?: boolean };
    QueryParam?: { Name?: string };
    Cookie?: { Name?: string };
  }[];
  Forwarding?: { HeaderName?: string; PadForwardPayloadHeader?: boolean };
  ClockSkewSeconds?: number;
  CacheConfig?: { Size?: number };
  Meta?: Record<string, string>;
};
type PassiveHealthCheckFields = {
  Interval?: string | number;
  MaxFailures?: number;
  EnforcingConsecutive5xx?: number;
  EnforcingConsecutiveGatewayFailure?: number;
  Consecutive5xx?: number;
  ConsecutiveGatewayFailure?: number;
  MaxEjectionPercent?: number;
  BaseEjectionTime?: string | number;
};
type MeshGatewayFields = { Mode?: string };
type OverridesFields = {
  Name?: string;
  Peer?: string;
  EnvoyListenerJSON?: string;
  EnvoyClusterJSON?: string;
  Protocol?: string;
  ConnectTimeoutMs?: number;
  Limits?: LimitsFields;
  PassiveHealthCheck?: PassiveHealthCheckFields;
  MeshGateway?: MeshGatewayFields;
  BalanceOutboundConnections?: string;
};
type TransparentProxyFields = { OutboundListenerPort?: number; DialedDirectly?: boolean };
type ExposeFields = {
  Checks?: boolean;
  Paths?: readonly {
    ListenerPort?: number;
    Path?: string;
    LocalPathPort?: number;
    Protocol?: string;
    ParsedFromCheck?: boolean;
  }[];
};
type EnvoyExtensionsFields = {
  Name?: string;
  Required?: boolean;
  Arguments?: Record<string, unknown>;
  ConsulVersion?: string;
  EnvoyVersion?: string;
};
type RequestHeadersFields = { Add?: Record<string, string>; Set?: Record<string, string>; Remove?: readonly string[] };
type FailoverPolicyFields = { Mode?: "sequential" | "order-by-locality"; Regions?: readonly string[] };
type PrioritizeByLocalityFields = { Mode?: "none" | "failover" };
type TLSFields = {
  Enabled?: boolean;
  SDS?: SDSFields;
  TLSMinVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
  TLSMaxVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
  CipherSuites?: readonly string[];
};
type SDSFields = { ClusterName?: string; CertResource?: string };
type JWTFields = {
  Providers?: readonly { Name?: string; VerifyClaims?: readonly { Path?: readonly string[]; Value?: string }[] }[];
};
type IncomingFields = {
  TLSMinVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
  TLSMaxVersion?: "TLS_AUTO" | "TLSv1_0" | "TLSv1_1" | "TLSv1_2" | "TLSv1_3";
  CipherSuites?: readonly string[];
};
type OverrideFields = { JWT?: JWTFields };
type LimitsFields = {
  MaxConnections?: number;
  MaxPendingRequests?: number;
  MaxConcurrentRequests?: number;
  PassiveHealthCheck?: PassiveHealthCheckFields;
};
type CertificatesFields = { Kind?: string; Name?: string; SectionName?: string };
type HeadersFields = { Add?: Record<string, string>; Remove?: readonly string[]; Set?: Record<string, string> };
type FiltersFields = {
  Headers?: readonly HeadersFields[];
  URLRewrite?: { Path?: string };
  RetryFilter?: {
    NumRetries?: number;
    RetryOn?: readonly string[];
    RetryOnStatusCodes?: readonly number[];
    RetryOnConnectFailure?: boolean;
  };
  TimeoutFilter?: { RequestTimeout?: string | number; IdleTimeout?: string | number };
  JWT?: JWTFields;
  ExtProc?: readonly { StatPrefix?: string; Mode?: string; Overrides?: unknown }[];
  ExtAuthz?: { Enabled?: boolean };
};
type ResponseFiltersFields = { Headers?: readonly HeadersFields[] };
type StatusFields = { Conditions?: unknown };

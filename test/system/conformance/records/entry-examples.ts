// Valid config entries to grow random ones from. A kind that is not here starts from its name alone.
import type { Fields, Seeds } from "./random-records.ts";

const Header = ["Exact", "Prefix", "Suffix", "Regex"].map((match) => ({ Name: "X-B", [match]: "v" }));
const matches: Fields[] = [
  { PathPrefix: "/b", Methods: ["PUT", "GET"] },
  { PathExact: "/b" },
  { PathRegex: "/b.*" },
  ...[...Header, { Name: "X-A", Present: true }].map((each) => ({ Header: [each] })),
];
const queries = [{ Exact: "v" }, { Regex: "v" }, { Present: true }].map((each) => ({
  QueryParam: [{ Name: "q", ...each }],
}));
const lua = { Name: "builtin/lua", Arguments: { ProxyType: "connect-proxy", Listener: "inbound", Script: "-- none" } };
const Subsets = { v2: { Filter: "Service.Meta.v == 2" }, v1: {} };
const SDS = { ClusterName: "sds", CertResource: "cert" };
const Parents = [{ Kind: "api-gateway", Name: "edge" }];
const JWT = { Providers: [{ Name: "issuer" }] };
const Remote = { URI: "https://keys.invalid/jwks" };
const hashed = (policy: Fields): Fields => ({ LoadBalancer: { Policy: "maglev", HashPolicies: [policy] } });

/** The examples of each kind, without `Kind`. The default name is "web". */
export const entryExamples = (pem: { Certificate: string; PrivateKey: string }): Record<string, Fields[]> => ({
  "service-defaults": [
    { Protocol: "http", EnvoyExtensions: [lua], Expose: { Paths: [{ Protocol: "HTTP" }] } },
    { UpstreamConfig: { Overrides: [{ Name: "db" }, { Name: "api" }], Defaults: {} } },
    { Destination: { Addresses: ["b.invalid", "a.invalid"], Port: 443 } },
  ],
  "proxy-defaults": [
    { Name: "global", EnvoyExtensions: [lua] },
    { Name: "global", AccessLogs: { Type: "file", Path: "/log" } },
  ],
  "service-router": [...matches, ...queries].map((HTTP, at) => ({
    Routes: [{ Match: { HTTP }, ...(at < 2 && { Destination: { Service: "api" } }) }],
  })),
  "service-splitter": [
    { Splits: [{ Weight: 100 }] },
    {
      Splits: [
        { Weight: 66.67, Service: "db" },
        { Weight: 33.33, Service: "api" },
      ],
    },
  ],
  "service-resolver": [
    { Subsets, DefaultSubset: "v1" },
    { Redirect: { Service: "api", ServiceSubset: "v1" } },
    { Subsets, Failover: { "*": { Datacenters: ["dc3", "dc2"] } } },
    { Subsets, Failover: { v1: { Targets: [{ Service: "db" }, { Service: "api" }] } } },
    { LoadBalancer: { Policy: "ring_hash", RingHashConfig: {} } },
    { LoadBalancer: { Policy: "least_request", LeastRequestConfig: {} } },
    hashed({ Field: "cookie", FieldValue: "c", CookieConfig: {} }),
    hashed({ SourceIP: true }),
  ],
  "ingress-gateway": [
    {
      TLS: { SDS },
      Listeners: [
        { Port: 90, Protocol: "http", TLS: { SDS }, Services: [{ Name: "db", Hosts: ["b.invalid"], TLS: { SDS } }] },
      ],
    },
    { Listeners: [{ Port: 90, Protocol: "http", Services: [{ Name: "db" }, { Name: "api" }] }] },
  ],
  "terminating-gateway": [
    { Services: [{ Name: "db" }, { Name: "api" }] },
    { Services: [{ Name: "db", CAFile: "/ca", CertFile: "/cert", KeyFile: "/key" }] },
  ],
  "service-intentions": [
    {
      Sources: [
        { Name: "db", Action: "allow" },
        { Name: "api", Action: "deny" },
      ],
    },
    ...[...matches, { Header: [{ Name: "X-B", Contains: "v" }] }].map((HTTP) => ({
      Sources: [{ Name: "db", Permissions: [{ Action: "allow", HTTP }] }],
    })),
    { JWT, Sources: [{ Name: "db", Permissions: [{ Action: "allow", HTTP: matches[0], JWT }] }] },
  ],
  mesh: [{ Name: undefined }],
  "exported-services": [{ Name: "default", Services: [{ Name: "db", Consumers: [{ Peer: "b" }, { Peer: "a" }] }] }],
  "api-gateway": [
    { Listeners: [{ Name: "b", Port: 90, Protocol: "http" }] },
    { Listeners: [{ Name: "b", Port: 90, Protocol: "http", TLS: { Certificates: [{ Name: "cert" }] } }] },
  ],
  "http-route": [
    {
      Parents,
      Rules: [
        {
          Matches: [
            {
              Path: { Match: "prefix", Value: "/b" },
              Headers: [{ Match: "exact", Name: "X-B", Value: "v" }],
              Query: [{ Match: "exact", Name: "q", Value: "v" }],
            },
          ],
          Services: [{ Name: "db", Weight: 2 }],
        },
      ],
    },
  ],
  "tcp-route": [{ Parents, Services: [{ Name: "db" }] }],
  "inline-certificate": [pem],
  "jwt-provider": [
    { JSONWebKeySet: { Local: { JWKS: "e30=" } } },
    { JSONWebKeySet: { Local: { Filename: "/keys" } } },
    ...[
      { CaCertificateProviderInstance: { InstanceName: "ca" } },
      ...["Filename", "EnvironmentVariable", "InlineString"].map((from) => ({ TrustedCA: { [from]: "ca" } })),
    ].map((TLSCertificates) => ({
      JSONWebKeySet: { Remote: { ...Remote, JWKSCluster: { TLSCertificates } } },
      Forwarding: { HeaderName: "X-JWT" },
    })),
    ...["Header", "QueryParam", "Cookie"].map((where) => ({
      JSONWebKeySet: { Remote },
      Locations: [{ [where]: { Name: "jwt" } }],
    })),
    { JSONWebKeySet: { Remote: { URI: "*" } } },
  ],
});

/** Valid values of config entries that the OpenAPI document does not name. */
export const ENTRY_HINTS: NonNullable<Seeds["hints"]> = [
  [/Protocol$/, ["http", "grpc", "tcp"]],
  [/MeshGateway.Mode$/, ["local", "none"]],
  [/^Mode$/, ["transparent", "direct"]],
  [/^MutualTLSMode$/, ["strict"]],
  [/Balance\w+Connections$/, ["exact_balance"]],
  [/(?:JSON|JSONFormat)$/, ['{ "b": 1, "a": 2 }']],
  [/AccessLogs.Type$/, ["file", "stderr"]],
  [/Path(?:Exact|Prefix|.Value)$/, ["/Path"]],
  [/Path.Match$/, ["exact", "regex"]],
  [/Method(?:s...)?$/, ["POST", "delete"]],
  [/(?:Service|Default)Subset$/, ["v2"]],
  [/\.Filter$/, ['"a" in Service.Tags']],
  [/\.Action$/, ["allow", "deny"]],
  [/^Sources....Type$/, ["consul"]],
  [/Parents....Kind$/, ["api-gateway"]],
  [/Certificates....Kind$/, ["file-system-certificate"]],
  [/RetryOn...$/, ["reset", "5xx"]],
  [/CipherSuites...$/, ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"]],
  [/JWT.Providers....Name$/, ["issuer"]],
  [/\.URI$/, ["https://Keys.invalid/Other"]],
  [/(?:JWKS|InlineBytes)$/, ["eyJrZXlzIjpbXX0="]],
];

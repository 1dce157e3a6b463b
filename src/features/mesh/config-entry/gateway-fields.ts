// The fields of gateways, and of the routes and certificates of API gateways.
import {
  alias,
  count,
  duration,
  type NamedEntryFields,
  flag,
  list,
  lowerText,
  map,
  opaque,
  optional,
  pointer,
  shown,
  struct,
  text,
  texts,
  whole,
} from "./field-types.ts";
import { oneOf, tlsVersion, unchecked } from "./field-rules.ts";
import { headerModifiers, passiveHealthCheck, upstreamLimits, jwt, meta, named } from "./shared-fields.ts";

const sds = optional({ ClusterName: text, CertResource: text });

const serviceTls = optional({ SDS: sds });

const tls: NamedEntryFields = {
  Enabled: shown(flag),
  SDS: sds,
  TLSMinVersion: tlsVersion,
  TLSMaxVersion: tlsVersion,
  CipherSuites: texts,
};

const reference: NamedEntryFields = { Kind: shown(text), Name: shown(text), SectionName: shown(text) };

/** Always empty. In Consul the gateway controller writes it, and Proconsul has no such controller. */
const status = struct({ Conditions: shown({ ...opaque, read: () => null }) });

const limits: NamedEntryFields = { MaxConnections: count, MaxPendingRequests: count, MaxConcurrentRequests: count };

/** `ingress-gateway`: exposes mesh services to outside traffic. */
export const ingressGateway: NamedEntryFields = {
  ...named,
  TLS: struct(tls),
  Listeners: shown(
    list(
      struct({
        Port: shown(whole),
        Protocol: shown(lowerText),
        TLS: optional(tls),
        Services: shown(
          list(
            struct({
              Name: shown(text),
              Hosts: shown(texts),
              TLS: serviceTls,
              RequestHeaders: headerModifiers,
              ResponseHeaders: headerModifiers,
              ...limits,
              PassiveHealthCheck: unchecked(passiveHealthCheck),
              ...meta,
            }),
          ),
        ),
      }),
    ),
  ),
  Defaults: optional({
    MaxConnections: shown(count),
    MaxPendingRequests: shown(count),
    MaxConcurrentRequests: shown(count),
    PassiveHealthCheck: unchecked(passiveHealthCheck),
  }),
  ...meta,
};

/** `terminating-gateway`: connects the mesh to external services. */
export const terminatingGateway: NamedEntryFields = {
  ...named,
  Services: shown(
    list(struct({ Name: text, CAFile: text, CertFile: text, KeyFile: text, SNI: text, DisableAutoHostRewrite: flag })),
  ),
  ...meta,
};

const policy = optional({ JWT: optional(jwt) });

/** `api-gateway`: the listeners that routes are bound to. */
export const apiGateway: NamedEntryFields = {
  ...named,
  TLS: struct(tls),
  Listeners: shown(
    list(
      struct({
        Name: shown(text),
        Hostname: shown(text),
        Port: shown(whole),
        Protocol: shown(lowerText),
        TLS: struct({
          Certificates: shown(list(struct(reference))),
          SDS: sds,
          MaxVersion: alias(shown(tlsVersion), "TLSMaxVersion"),
          MinVersion: alias(shown(tlsVersion), "TLSMinVersion"),
          CipherSuites: shown(texts),
        }),
        Override: policy,
        Default: policy,
        MaxRequestHeadersKB: pointer(count),
      }),
    ),
  ),
  Defaults: upstreamLimits,
  ExtAuthz: optional({ Enabled: shown(flag) }),
  Status: status,
  ...meta,
};

const httpHeaders = shown(list(struct({ Add: shown(map(text)), Remove: shown(texts), Set: shown(map(text)) })));

const httpFilters = struct({
  Headers: httpHeaders,
  URLRewrite: shown(optional({ Path: shown(text) })),
  RetryFilter: shown(
    optional({
      NumRetries: shown(count),
      RetryOn: shown(texts),
      RetryOnStatusCodes: shown(list(count)),
      RetryOnConnectFailure: shown(flag),
    }),
  ),
  TimeoutFilter: shown(unchecked(optional({ RequestTimeout: shown(duration), IdleTimeout: shown(duration) }))),
  JWT: shown(optional(jwt)),
  ExtProc: list(struct({ StatPrefix: text, Mode: text, Overrides: opaque })),
  ExtAuthz: optional({ Enabled: shown(flag) }),
});

const httpResponseFilters = struct({ Headers: httpHeaders });

const headerMatch = oneOf(text, "exact", "prefix", "suffix", "present", "regex");
const queryMatch = oneOf(text, "exact", "present", "regex");

/** `http-route`: routes an API gateway's requests to services. */
export const httpRoute: NamedEntryFields = {
  ...named,
  Parents: shown(list(struct(reference))),
  Rules: shown(
    list(
      struct({
        Filters: httpFilters,
        ResponseFilters: httpResponseFilters,
        Matches: shown(
          list(
            struct({
              Headers: shown(
                list(struct({ Match: shown(headerMatch), Name: shown(text), Value: shown(text), Invert: flag })),
              ),
              Method: shown(text),
              Path: struct({ Match: shown(text), Value: shown(text) }),
              Query: shown(list(struct({ Match: shown(queryMatch), Name: shown(text), Value: shown(text) }))),
            }),
          ),
        ),
        Services: shown(
          list(
            struct({
              Name: shown(text),
              Weight: shown(whole),
              Filters: httpFilters,
              ResponseFilters: httpResponseFilters,
              TLS: serviceTls,
              Limits: upstreamLimits,
            }),
          ),
        ),
      }),
    ),
  ),
  Hostnames: shown(texts),
  Status: status,
  ...meta,
};

/** `tcp-route`: connects an API gateway's listener to a service. */
export const tcpRoute: NamedEntryFields = {
  ...named,
  Parents: shown(list(struct(reference))),
  Services: shown(list(struct({ Name: shown(text), TLS: serviceTls, Limits: upstreamLimits }))),
  Status: status,
  ...meta,
};

/** `inline-certificate` and `file-system-certificate`: a certificate that an API gateway presents. */
export const certificate: NamedEntryFields = { ...named, Certificate: shown(text), PrivateKey: shown(text), ...meta };

// Fields shared by several kinds of configuration entries.
import {
  type EntryField,
  count,
  duration,
  type NamedEntryFields,
  list,
  map,
  optional,
  pointer,
  shown,
  struct,
  text,
  texts,
} from "./field-types.ts";
import { natural, percentage } from "./field-rules.ts";

/** The first fields of every entry. */
export const named: NamedEntryFields = { Kind: shown(text), Name: shown(text) };
/** The last field of every entry. */
export const meta: NamedEntryFields = { Meta: map(text) };

/** Changes to the headers of requests or responses. */
export const headerModifiers: EntryField = optional({ Add: map(text), Set: map(text), Remove: texts });

/** Envoy's outlier detection, which temporarily ejects failing instances. */
export const passiveHealthCheck: EntryField = optional({
  Interval: duration,
  MaxFailures: count,
  EnforcingConsecutive5xx: pointer(percentage),
  EnforcingConsecutiveGatewayFailure: pointer(percentage),
  Consecutive5xx: pointer(count),
  ConsecutiveGatewayFailure: pointer(count),
  MaxEjectionPercent: pointer(percentage),
  BaseEjectionTime: pointer(duration),
});

/** Limits on concurrent connections and requests to a service. */
export const upstreamLimits: EntryField = optional({
  MaxConnections: pointer(natural),
  MaxPendingRequests: pointer(natural),
  MaxConcurrentRequests: pointer(natural),
  PassiveHealthCheck: passiveHealthCheck,
});

/** The required JWT providers and claims. */
export const jwt: NamedEntryFields = {
  Providers: list(struct({ Name: text, VerifyClaims: list(struct({ Path: texts, Value: text })) })),
};

// The kinds of mesh instances in the usage report and its gauges.

/** The kinds that are listed even when their count is zero. */
export const CONNECT_KINDS: readonly string[] = [
  "api-gateway",
  "connect-native",
  "connect-proxy",
  "ingress-gateway",
  "mesh-gateway",
  "terminating-gateway",
];

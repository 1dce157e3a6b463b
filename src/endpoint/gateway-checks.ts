// What an endpoint declares so that a datacenter gateway refuses what the HTTP port refuses. `http/gateway-guard.ts`
// enforces it, before anything has checked the arguments. So the functions here must accept any value.

/** The fields of a call's arguments. Any of them may hold anything. */
export type CallArgs = Partial<Record<string, unknown>>;

/** How `block_endpoints` applies to a call. */
export interface GatewayRoute {
  /** The path of the HTTP route that serves it, such as `/v1/kv/*`. Null if only agents use it among themselves. */
  readonly route: `/v1/${string}` | ((args: CallArgs) => string) | null;
  /**
   * What the route's `*` stands for: a field of the arguments, or a function of them. It must be what the endpoint acts
   * on, or a caller could name something harmless. If it is absent or gives no string, any blocked path below the
   * route refuses the call.
   */
  readonly subject?: string | ((args: unknown) => unknown);
  /** The path of another route whose records it shows. */
  readonly alsoBlockedBy?: `/v1/${string}`;
}

interface GatewayValues {
  /** Lists each `{ key, value }` that the call writes, for the limits on sizes. Null if they do not apply. */
  readonly values: ((args: unknown) => readonly unknown[]) | null;
  /** The most bytes that a write's route takes or makes. The default is that of a JSON body or a transaction. */
  readonly bytesMax?: number;
}

/**
 * What a command declares. `isWrite` is for `allow_write_http_from`. It is false if the command changes nothing, or
 * only what the datacenters know about each other.
 */
export type CommandChecks = GatewayRoute & ({ readonly isWrite: false } | ({ readonly isWrite: true } & GatewayValues));

/** What an action declares. Its own `isWrite` says whether it writes. */
export interface ActionChecks extends GatewayRoute, GatewayValues {
  /** For writes that are safe to repeat, and whose action therefore does not have `isWrite`. */
  readonly writesIf?: (args: CallArgs) => boolean;
}

/** The `subject` of an endpoint whose whole argument is the name. */
export const itself = (args: unknown): unknown => args;

/** The `values` of an endpoint whose arguments have one `key` and its `value`. */
export const oneValue = (args: unknown): readonly unknown[] => [args];

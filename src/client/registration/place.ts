// What the two kinds of registration share: the service, and the IDs that keep its instances apart.
import type { CheckDefinition, CheckStatus, ServiceRegistration } from "../types.ts";

/** The service to register, with Consul's field names. */
export interface RegisteredService extends Pick<
  ServiceRegistration,
  "Tags" | "Meta" | "TaggedAddresses" | "Weights" | "EnableTagOverride"
> {
  Name: string;
  /**
   * Defaults to `Name`. If another instance has that ID, the address and port are added. Give each instance its own ID,
   * or leave it out.
   */
  ID?: string;
  /**
   * Where callers reach the service. A `Port` needs it, unless the agent is on this machine or `node` is set.
   * `""` means the agent's or node's address, and on a Worker the sender's. Several `addresses` always require one.
   */
  Address?: string;
  Port?: number;
  /**
   * A check that the agent runs beside the heartbeats. One with a `TTL` and no `CheckID` gives the defaults of `ttlMs`
   * and `forgetMs` instead. With `node`, any other check throws, because no agent would run it.
   */
  Check?: CheckDefinition;
  /** Several such checks. */
  Checks?: CheckDefinition[];
}

/** Where a service is registered. */
export interface RegistrationTarget {
  /** The instance's present ID. */
  readonly id: string;
  /** Registers the instance if necessary, and gives its status. */
  report(status: CheckStatus, output: string, signal: AbortSignal): Promise<unknown>;
  /** Sleeps between heartbeats. It ends early if one is needed at once. */
  pause?(ms: number, signal: AbortSignal): Promise<void>;
  /** Deregisters it, unless another instance has its ID by now. */
  leave(signal: AbortSignal): Promise<unknown>;
}

type Located = Pick<RegisteredService, "Address" | "Port">;

/** Such as "10.0.0.1:80", ":80" or "". */
export function addressOf({ Address = "", Port }: Located): string {
  return Port ? `${Address}:${Port}` : Address;
}

/** An ID for an instance that cannot have the service's name. */
export function idWith(name: string, suffix: string): string {
  return `${name}-${suffix}`.replace(/-?[[\]:/]+/g, "-");
}

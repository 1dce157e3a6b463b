// Where the status routes find an agent's streams. They must not load the rest of xDS to learn that there are none.
import type { XdsAgentStatus, XdsClient, XdsClientDetail } from "../../../types/xds.ts";
import type { ProxyDefaults } from "../config-entry/proxy-merge.ts";

/** An agent's clients that concern one service. */
export type ServiceReport = Pick<XdsAgentStatus, "Clients" | "Omitted">;

/** A client's detail, with each body as JSON text. Parsing all of them at once could take seconds. */
export type UnparsedDetail = XdsClient & {
  readonly Sent: readonly (Omit<XdsClientDetail["Sent"][number], "Body"> & { readonly Body: string })[];
};

/** The open streams of one agent. */
export interface RunningStreams {
  list(): Promise<XdsClient[]>;
  /** The service's sidecars, and the clients that follow its chain. */
  report(service: string): Promise<ServiceReport>;
  /** Finds a stream by its ID, or else the newest one with this name. */
  find(idOrName: string): UnparsedDetail | null;
  /** The central defaults for these `proxyNames`, if they are followed for a sidecar. */
  defaultsOf(names: object): ProxyDefaults | undefined;
}

/** An agent has an entry from its first stream on. */
export const runningStreams: WeakMap<object, RunningStreams> = new WeakMap();

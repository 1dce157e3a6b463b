// Where the status routes find an agent's streams. They must not load the rest of xDS to learn that there are none.
import type { XdsAgentStatus, XdsClient, XdsClientDetail } from "../../../types/xds.ts";

/** An agent's clients that concern one service. */
export type ServiceReport = Pick<XdsAgentStatus, "Clients" | "Omitted">;

/** The open streams of one agent. */
export interface RunningStreams {
  list(): Promise<XdsClient[]>;
  /** The service's sidecars, and the clients that follow its chain. */
  report(service: string): Promise<ServiceReport>;
  /** Finds a stream by its ID, or else the newest one with this name. */
  find(idOrName: string): XdsClientDetail | null;
}

/** An agent has an entry from its first stream on. */
export const runningStreams: WeakMap<object, RunningStreams> = new WeakMap();
